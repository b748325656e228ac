// Drives hashicorp/raft 1.1 with its default settings, on the simulated clock of testing/synctest.
//
//go:debug asynctimerchan=0
package main

import (
	"errors"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// The mean interval between the library's append requests.
const intervalMs = 75

var errDown = errors.New("the server is down")

// A clock runs its events one at a time. The library's goroutines take the same lock.
type clock struct {
	sync.Mutex
	zero time.Time
}

func duration(ms float64) time.Duration { return time.Duration(ms * 1e6) }

func (c *clock) now() float64 { return float64(time.Since(c.zero)) / 1e6 }

func (c *clock) after(ms float64, do func()) {
	time.AfterFunc(duration(ms), func() { c.locked(do) })
}

func (c *clock) locked(do func()) {
	c.Lock()
	defer c.Unlock()
	do()
}

type cluster struct {
	*World
	clock   *clock
	disks   []*raft.InmemStore
	servers []*server
}

// A server lasts from one start to the next crash. It is the library's transport and stable store.
type server struct {
	*cluster
	*raft.InmemTransport // only for the encoding of addresses
	*raft.InmemStore
	id        int
	node      *raft.Raft
	inbox     chan raft.RPC
	down      chan struct{}
	term      uint64
	role      raft.RaftState
	responses []chan any  // from each follower, if replication is switched off
	heardAt   []time.Time // when the last response of each follower arrived
}

func address(id int) raft.ServerAddress { return raft.ServerAddress(strconv.Itoa(id)) }

func number(id raft.ServerID) int {
	n, err := strconv.Atoi(string(id))
	check(err)
	return n
}

var header = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

func (c *cluster) start(id int) {
	s := &server{cluster: c, InmemStore: c.disks[id], id: id}
	s.inbox, s.down = make(chan raft.RPC, 16), make(chan struct{})
	s.heardAt = make([]time.Time, job.Nodes)
	_, s.InmemTransport = raft.NewInmemTransport(address(id))
	config, snapshots := raft.DefaultConfig(), raft.NewDiscardSnapshotStore()
	config.LocalID, config.Logger = raft.ServerID(address(id)), hclog.NewNullLogger()
	if job.Without["replication"] {
		config.CommitTimeout = time.Millisecond // The library must always wait for a response.
	}
	if job.Without["lease-timer"] {
		// Use the longest valid lease, so that the check in startHeartbeats always fails first.
		config.LeaderLeaseTimeout = config.HeartbeatTimeout
	}
	if c.servers[id] == nil {
		var members raft.Configuration
		for i := 0; i < job.Nodes; i++ {
			members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(address(i)), Address: address(i)})
		}
		check(raft.BootstrapCluster(config, s, s.InmemStore, snapshots, s, members))
	}
	c.clock.Unlock() // NewRaft calls SetUint64.
	node, err := raft.NewRaft(config, &raft.MockFSM{}, s, s, snapshots, s)
	c.clock.Lock()
	check(err)
	node.RegisterObserver(raft.NewObserver(nil, false, s.observe))
	s.node, c.servers[id] = node, s
}

func (s *server) crash() {
	if s.role != raft.Shutdown {
		s.role = raft.Shutdown
		s.node.Shutdown()
		close(s.down)
	}
}

var roleNotes = map[raft.RaftState]string{raft.Follower: "follow", raft.Candidate: "campaign", raft.Leader: "lead"}

// observe records a new role. A candidate is recorded only when it enters its term.
func (s *server) observe(o *raft.Observation) bool {
	if role, ok := o.Data.(raft.RaftState); ok && role != raft.Shutdown {
		s.clock.Lock()
		defer s.clock.Unlock()
		s.role = role
		if role != raft.Candidate {
			s.note(roleNotes[role], s.id, s.term)
		}
		if role == raft.Leader && job.Without["replication"] {
			s.startHeartbeats()
		}
	}
	return false
}

// SetUint64 records a new term.
func (s *server) SetUint64(key []byte, value uint64) error {
	if string(key) == "CurrentTerm" {
		s.clock.locked(func() {
			s.term = value
			s.note(roleNotes[s.role], s.id, s.term)
		})
	}
	return s.InmemStore.SetUint64(key, value)
}

func (s *server) leads(term uint64) bool { return s.role == raft.Leader && s.term == term }

// handle passes a request to the library, and returns its response or errDown.
func (s *server) handle(request any) any {
	if s.role == raft.Shutdown {
		return errDown
	}
	s.clock.Unlock()
	defer s.clock.Lock()
	done := make(chan raft.RPCResponse, 1)
	s.inbox <- raft.RPC{Command: request, RespChan: done}
	select {
	case result := <-done:
		return result.Response
	case <-s.down:
		return errDown
	}
}

// post sends a request once, and puts the response into responses unless either message is lost.
func (s *server) post(to int, request any, responses chan any) {
	s.send(s.id, to, func() {
		peer := s.servers[to]
		response := peer.handle(request)
		if response == errDown && (job.Without["backoff"] || job.Without["replication"]) {
			return
		}
		arrives := s.send(to, s.id, func() {
			if r, ok := response.(*raft.AppendEntriesResponse); ok && r.Success && s.leads(r.Term) {
				s.heardAt[to] = time.Now()
			}
			if len(responses) == 0 {
				responses <- response
			}
		})
		switch r := response.(type) {
		case *raft.RequestVoteResponse:
			if r.Granted {
				s.note("vote", to, r.Term)
			}
		case *raft.AppendEntriesResponse:
			if r.Term == request.(*raft.AppendEntriesRequest).Term {
				s.noteResponse(to, r.Term, arrives)
			}
		}
	})
}

func await[T any](s *server, responses chan any, response *T) error {
	select {
	case result := <-responses:
		if result != errDown {
			*response = *result.(*T)
			return nil
		}
	case <-s.down:
	}
	return errDown
}

func call[T any](s *server, to raft.ServerID, request any, response *T) error {
	responses := make(chan any, 1)
	s.clock.locked(func() { s.post(number(to), request, responses) })
	return await(s, responses, response)
}

func (s *server) Consumer() <-chan raft.RPC { return s.inbox }

func (s *server) RequestVote(to raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	return call(s, to, request, response)
}

func (s *server) TimeoutNow(to raft.ServerID, _ raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	return call(s, to, request, response)
}

func (s *server) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries repeats an unanswered request, because the library relies on TCP to do so. The call
// fails only if the follower is down, whose host would refuse the connection.
func (s *server) AppendEntries(to raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	responses, waits, copied := make(chan any, 1), true, *request
	var repeat func()
	repeat = func() {
		if waits && s.leads(copied.Term) {
			s.post(number(to), &copied, responses)
			s.after(intervalMs, repeat)
		}
	}
	if !job.Without["replication"] {
		s.clock.locked(repeat)
	} else if isHeartbeat := request.PrevLogEntry == 0; !isHeartbeat {
		s.clock.locked(func() { responses = s.responses[number(to)] })
	}
	defer s.clock.locked(func() { waits = false })
	return await(s, responses, response)
}

// startHeartbeats sends the whole log to all followers at a fixed interval, as the model does.
func (s *server) startHeartbeats() {
	term := s.term
	s.responses = make([]chan any, job.Nodes)
	for to := range s.responses {
		s.responses[to], s.heardAt[to] = make(chan any, 1), time.Now()
	}
	var beat func()
	beat = func() {
		if s.leads(term) && job.Without["lease-timer"] && !s.hasLease() {
			// A request of the leader's own term makes the leader step down.
			s.handle(&raft.AppendEntriesRequest{RPCHeader: header, Term: term})
		} else if s.leads(term) {
			request := s.wholeLog()
			for to, responses := range s.responses {
				if to != s.id {
					s.post(to, request, responses)
				}
			}
			s.after(intervalMs, beat)
		}
	}
	s.after(1e-6, beat) // The new leader first appends its entry.
}

// hasLease returns whether a majority, counting the leader, has responded within the default lease.
func (s *server) hasLease() bool {
	count := 0
	for id, at := range s.heardAt {
		if id == s.id || time.Since(at) <= raft.DefaultConfig().LeaderLeaseTimeout {
			count++
		}
	}
	return count > job.Nodes/2
}

func (s *server) wholeLog() *raft.AppendEntriesRequest {
	request := &raft.AppendEntriesRequest{RPCHeader: header, Term: s.term, Leader: []byte(address(s.id))}
	for index := uint64(2); index <= s.node.LastIndex(); index++ {
		entry := &raft.Log{}
		check(s.GetLog(index, entry))
		request.Entries = append(request.Entries, entry)
	}
	return request
}

func (c *cluster) transfer(to int) {
	var leader *server
	for _, s := range c.servers {
		if s.role == raft.Leader && (leader == nil || s.term > leader.term) {
			leader = s
		}
	}
	if leader == nil || leader.id == to {
		return
	}
	c.note("transfer", leader.id, leader.term)
	if !job.Without["handover"] {
		leader.node.LeadershipTransferToServer(raft.ServerID(address(to)), address(to))
		return
	}
	request := leader.wholeLog()
	c.send(leader.id, to, func() {
		if s := c.servers[to]; s.term < request.Term || s.term == request.Term && s.role == raft.Follower {
			s.handle(request)
			s.handle(&raft.TimeoutNowRequest{RPCHeader: header})
		}
	})
}

func (c *cluster) act(do string, id int) {
	switch do {
	case "crash":
		c.servers[id].crash()
	case "restart":
		c.start(id)
	case "transfer":
		c.transfer(id)
	default:
		panic("this driver cannot " + do + " a server")
	}
}

// warmUp elects server 0. Before that, heartbeats keep all servers from campaigning until their
// timers, which no message restarts, have random phases.
func (c *cluster) warmUp() {
	electedAt := -uniform(750, 750+2*intervalMs)
	for at := electedAt - 1; at > c.now(); at -= 900 {
		c.after(at-c.now(), func() {
			for _, s := range c.servers {
				s.handle(&raft.AppendEntriesRequest{RPCHeader: header, Term: 1})
			}
		})
	}
	c.after(electedAt-c.now(), func() { c.servers[0].handle(&raft.TimeoutNowRequest{RPCHeader: header}) })
}

func trial() History {
	c := &cluster{clock: &clock{zero: time.Now()}, servers: make([]*server, job.Nodes)}
	if !job.Cold {
		c.clock.zero = time.Now().Add(12 * time.Second)
	}
	c.clock.locked(func() {
		c.World = newWorld(c.clock, c.act)
		for id := range c.servers {
			c.disks = append(c.disks, raft.NewInmemStore())
			c.start(id)
		}
		if !job.Cold {
			c.warmUp()
		}
	})
	time.Sleep(duration(job.DurationMs - c.now()))
	for _, s := range c.servers {
		c.clock.locked(s.crash)
	}
	time.Sleep(time.Minute) // All goroutines must have ended when the trial returns.
	return c.history
}

// main poses as a test, because only tests can use synctest.
func main() {
	run := func(t *testing.T) {
		runJob(func() (history History) {
			synctest.Test(t, func(*testing.T) { history = trial() })
			return history
		})
		os.Exit(0)
	}
	testing.Main(nil, []testing.InternalTest{{Name: "Job", F: run}}, nil, nil)
}
