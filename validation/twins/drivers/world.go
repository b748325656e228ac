// The network and the faults that the Go drivers share. A driver reads a job from the standard
// input (libraries.py), and prints the history of each trial (history.py).
package main

import (
	"encoding/json"
	"math/rand"
	"os"
	"runtime"
	"runtime/debug"
	"syscall"
)

type Action struct {
	AtMs         float64 `json:"at_ms"`
	Do           string
	Server, Peer int
}

var job struct {
	Seed          int64
	Trials, Nodes int
	Cold          bool
	UntilCommit   bool       `json:"until_commit"`
	PreVote       bool       `json:"pre_vote"`
	LatencyMs     [2]float64 `json:"latency_ms"`
	Loss          float64
	DurationMs    float64 `json:"duration_ms"`
	Actions       []Action
	Without       map[string]bool
}

// A Clock is simulated, and counts milliseconds. The script begins at 0.
type Clock interface {
	now() float64
	after(ms float64, do func())
}

type History [][4]any

type World struct {
	Clock
	history  History
	cuts     map[[2]int]int
	lastNote map[int]string
}

// newWorld schedules the actions of the script, and passes the actions on servers to act.
func newWorld(clock Clock, act func(do string, server int)) *World {
	w := &World{Clock: clock, cuts: map[[2]int]int{}, lastNote: map[int]string{}}
	for _, action := range job.Actions {
		action := action
		w.after(action.AtMs-w.now(), func() {
			switch link := [2]int{action.Server, action.Peer}; action.Do {
			case "cut":
				w.cuts[link]++
			case "reconnect":
				w.cuts[link]--
			default:
				act(action.Do, action.Server)
			}
		})
	}
	return w
}

// send calls arrive after a random latency, or returns false if the message is lost.
func (w *World) send(from, to int, arrive func()) bool {
	if w.cuts[[2]int{from, to}] > 0 || w.now() >= 0 && rand.Float64() < job.Loss {
		return false
	}
	w.after(uniform(job.LatencyMs[0], job.LatencyMs[1]), arrive)
	return true
}

func (w *World) note(what string, server int, term uint64) {
	if w.now() < job.DurationMs {
		w.history = append(w.history, [4]any{w.now(), what, server, term})
		w.lastNote[server] = what
	}
}

// noteResponse records whether the response to a heartbeat will arrive.
func (w *World) noteResponse(server int, term uint64, arrives bool) {
	what := "unheard"
	if arrives {
		what = "heard"
	}
	if what != w.lastNote[server] {
		w.note(what, server, term)
	}
}

func uniform(low, high float64) float64 { return low + rand.Float64()*(high-low) }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func runJob(trial func() History) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)
	check(json.NewDecoder(os.Stdin).Decode(&job))
	rand.Seed(job.Seed)
	histories := make([]History, job.Trials)
	for i := range histories {
		histories[i] = trial()
	}
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	seconds := float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"histories": histories, "cpu_s": seconds}))
}
