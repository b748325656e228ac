// Drives the Raft library of etcd 3.4, with the settings of the etcd server.
package main

import (
	"container/heap"
	"io"
	"log"
	"math"
	"math/rand"
	"reflect"
	"sync"
	_ "unsafe" // for go:linkname

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

const tickMs, electionTicks = 100, 10

// The library seeds its timeouts with the time of day. Replacing its source makes runs repeatable.
//
//go:linkname timeouts go.etcd.io/etcd/raft.globalRand
var timeouts *struct {
	sync.Mutex
	source *rand.Rand
}

type event struct {
	at float64
	do func()
}

// A queue is a heap of events that serves as a Clock.
type queue struct {
	events []event
	time   float64
}

func (q *queue) now() float64                { return q.time }
func (q *queue) after(ms float64, do func()) { heap.Push(q, event{q.time + ms, do}) }
func (q *queue) Len() int                    { return len(q.events) }
func (q *queue) Less(i, j int) bool          { return q.events[i].at < q.events[j].at }
func (q *queue) Swap(i, j int)               { q.events[i], q.events[j] = q.events[j], q.events[i] }
func (q *queue) Push(x any)                  { q.events = append(q.events, x.(event)) }
func (q *queue) Pop() any {
	last := q.events[q.Len()-1]
	q.events = q.events[:q.Len()-1]
	return last
}

type cluster struct {
	*World
	servers  []*server
	hasEnded bool
}

type server struct {
	*cluster
	id                 int // The library's id is one higher.
	disk               *raft.MemoryStorage
	node               *raft.RawNode // nil while the server is down
	role               raft.StateType
	term               uint64
	paused, missedTick bool
	transferTicks      int // until the library abandons a transfer (tickHeartbeat)
	inbox              []pb.Message
}

func (s *server) start() {
	node, err := raft.NewRawNode(&raft.Config{
		ID: uint64(s.id + 1), ElectionTick: electionTicks, HeartbeatTick: 1, CheckQuorum: true,
		PreVote: job.PreVote, Storage: s.disk, Applied: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 512,
	})
	check(err)
	s.node = node
	s.note("follow", s.id, s.term)
	var ticker func()
	ticker = func() {
		if s.node == node {
			s.tick()
			s.after(tickMs, ticker)
		}
	}
	s.after(uniform(0, tickMs), ticker)
}

// tick keeps one of the ticks that a paused server misses, as a time.Ticker does.
func (s *server) tick() {
	s.missedTick = s.paused
	if !s.paused {
		s.node.Tick()
		s.flush()
		if s.transferTicks--; s.transferTicks == 0 && s.role == raft.StateLeader {
			s.note("abandon", s.id, s.term)
		}
	}
}

func (s *server) receive(m pb.Message) {
	if s.paused {
		s.inbox = append(s.inbox, m)
	} else if s.node != nil {
		if m.Type == pb.MsgApp && m.LogTerm == 0 {
			m = s.afterCommitted(m)
		}
		s.node.Step(m)
		s.flush()
	}
}

// resume handles a missed tick before the waiting messages, which a server must first read from its
// sockets. The model handles that tick last, and only if no message has restarted the timer.
func (s *server) resume() {
	s.paused = false
	if s.missedTick && (!job.Without["late-tick"] || len(s.inbox) == 0) {
		s.tick()
	}
	for _, m := range s.inbox {
		s.receive(m)
	}
	s.inbox = nil
	elapsed := reflect.ValueOf(s.node).Elem().FieldByName("raft").Elem().FieldByName("electionElapsed")
	if s.missedTick && (elapsed.Int() > 0 || s.role == raft.StateLeader) {
		s.tick()
	}
}

// flush stores the library's new state, and sends its messages.
func (s *server) flush() {
	for s.node.HasReady() {
		ready := s.node.Ready()
		if !raft.IsEmptyHardState(ready.HardState) {
			check(s.disk.SetHardState(ready.HardState))
		}
		check(s.disk.Append(ready.Entries))
		changed := s.noteState()
		if job.UntilCommit {
			s.noteCommit()
		}
		for _, m := range ready.Messages {
			if !job.Without["replication"] || m.Type != pb.MsgApp && m.Type != pb.MsgHeartbeat {
				s.post(m)
			} else if m.Type == pb.MsgHeartbeat || changed {
				s.post(s.wholeLog(m.To))
			}
		}
		s.node.Advance(ready)
	}
}

var roleNotes = map[raft.StateType]string{
	raft.StateFollower: "follow", raft.StateCandidate: "campaign", raft.StateLeader: "lead",
}

// noteState records a new role or term, and returns whether there is one.
func (s *server) noteState() bool {
	status := s.node.BasicStatus()
	changed := status.RaftState != s.role || status.Term != s.term
	s.role, s.term = status.RaftState, status.Term
	if what, ok := roleNotes[s.role]; ok && changed {
		s.note(what, s.id, s.term)
	}
	return changed
}

// noteCommit ends the trial if the server leads, and has committed an entry of its own term.
func (s *server) noteCommit() {
	term, _ := s.disk.Term(s.node.BasicStatus().Commit)
	if s.role == raft.StateLeader && term == s.term && s.now() >= 0 {
		s.note("commit", s.id, s.term)
		s.hasEnded = true
	}
}

func (s *server) post(m pb.Message) {
	to := s.servers[m.To-1]
	arrives := s.send(s.id, to.id, func() { to.receive(m) })
	switch m.Type {
	case pb.MsgPreVote:
		if to.id == (s.id+1)%job.Nodes { // Count a broadcast once.
			s.note("pre-campaign", s.id, s.term)
		}
	case pb.MsgVoteResp:
		if !m.Reject {
			s.note("vote", s.id, s.term)
		}
	case pb.MsgAppResp, pb.MsgHeartbeatResp:
		if s.node.BasicStatus().Lead == m.To {
			s.noteResponse(s.id, s.term, arrives)
		}
	}
}

// wholeLog returns a heartbeat like the model's, which brings any follower up to date. The receiver
// fills in Index and LogTerm with afterCommitted.
func (s *server) wholeLog(to uint64) pb.Message {
	last, _ := s.disk.LastIndex()
	entries, err := s.disk.Entries(2, last+1, math.MaxUint64)
	check(err)
	return pb.Message{Type: pb.MsgApp, From: uint64(s.id + 1), To: to, Term: s.term, Entries: entries}
}

// afterCommitted removes the committed entries from a request, which the library would ignore otherwise.
func (s *server) afterCommitted(m pb.Message) pb.Message {
	m.Index = s.node.BasicStatus().Commit
	m.LogTerm, _ = s.disk.Term(m.Index)
	for len(m.Entries) > 0 && m.Entries[0].Index <= m.Index {
		m.Entries = m.Entries[1:]
	}
	return m
}

func (c *cluster) transfer(to *server) {
	var leader *server
	for _, s := range c.servers {
		if s.role == raft.StateLeader && (leader == nil || s.term > leader.term) {
			leader = s
		}
	}
	if leader == nil || leader == to || leader.paused {
		return
	}
	c.note("transfer", leader.id, leader.term)
	if leader.transferTicks <= 0 {
		leader.transferTicks = electionTicks
	}
	if !job.Without["handover"] {
		leader.node.TransferLeader(uint64(to.id + 1))
		leader.flush()
		return
	}
	m := leader.wholeLog(uint64(to.id + 1))
	c.send(leader.id, to.id, func() {
		if to.role == raft.StateFollower || to.term < m.Term {
			to.receive(m)
		}
		to.receive(pb.Message{Type: pb.MsgTimeoutNow, From: m.From, To: m.To, Term: m.Term})
	})
}

func (c *cluster) act(do string, id int) {
	switch s := c.servers[id]; do {
	case "crash":
		s.node, s.role = nil, raft.StateFollower
	case "restart":
		s.start()
	case "pause":
		s.paused = true
	case "resume":
		s.resume()
	case "transfer":
		c.transfer(s)
	}
}

func trial() History {
	timeouts.source.Seed(rand.Int63())
	clock, c := &queue{}, &cluster{}
	if !job.Cold {
		clock.time = -uniform(1200, 2200) // The leader's quorum checks get a random phase.
	}
	c.World = newWorld(clock, c.act)
	first := pb.SnapshotMetadata{Index: 1, Term: 1}
	for id := 0; id < job.Nodes; id++ {
		first.ConfState.Voters = append(first.ConfState.Voters, uint64(id+1))
		c.servers = append(c.servers, &server{cluster: c, id: id, disk: raft.NewMemoryStorage(), term: 1})
	}
	for _, s := range c.servers {
		check(s.disk.ApplySnapshot(pb.Snapshot{Metadata: first}))
		check(s.disk.SetHardState(pb.HardState{Term: 1, Commit: 1}))
		s.start()
	}
	if !job.Cold {
		check(c.servers[0].node.Campaign())
		c.servers[0].flush()
	}
	for clock.Len() > 0 && clock.events[0].at < job.DurationMs && !c.hasEnded {
		next := heap.Pop(clock).(event)
		clock.time = next.at
		next.do()
	}
	return c.history
}

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	runJob(trial)
}
