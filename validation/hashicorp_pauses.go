// Counts how often a pause of 600 to 900 ms deposes the leader of three hashicorp/raft servers.
// The servers have default settings, and run on loopback behind relays that delay each direction.
//
//	sudo apt-get install golang-go golang-github-hashicorp-raft-dev
//	GO111MODULE=off GOPATH=/usr/share/gocode go run validation/hashicorp_pauses.go -latency 40ms
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

const servers = 3
const settled = 1500 * time.Millisecond // A leader is paused only after it has lasted this long.

var latency = flag.Duration("latency", time.Millisecond, "the one-way latency")
var pauses = flag.Int("pauses", 100, "the number of pauses")
var firstPort = flag.Int("port", 23100, "the first of six ports")
var serverID = flag.Int("server", -1, "run one server instead of the experiment")

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func serverAddress(id int) string { return fmt.Sprintf("127.0.0.1:%d", *firstPort+id) }
func relayAddress(id int) string  { return serverAddress(servers + id) }

func sleepBetween(lowMs, highMs int) {
	time.Sleep(time.Duration(lowMs+rand.Intn(highMs-lowMs)) * time.Millisecond)
}

type emptyState struct{}

func (emptyState) Apply(*raft.Log) interface{}         { return nil }
func (emptyState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }
func (emptyState) Restore(io.ReadCloser) error         { return nil }

// serve prints "true" when the server becomes leader, and "false" when it steps down.
func serve(id int) {
	leadership := make(chan bool, 10)
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(strconv.Itoa(id))
	config.LogOutput = io.Discard
	config.NotifyCh = leadership
	advertised, err := net.ResolveTCPAddr("tcp", relayAddress(id))
	must(err)
	transport, err := raft.NewTCPTransport(serverAddress(id), advertised, 3, 10*time.Second, io.Discard)
	must(err)
	store := raft.NewInmemStore()
	server, err := raft.NewRaft(config, emptyState{}, store, store, raft.NewDiscardSnapshotStore(), transport)
	must(err)
	var members raft.Configuration
	for peer := 0; peer < servers; peer++ {
		address := raft.ServerAddress(relayAddress(peer))
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(strconv.Itoa(peer)), Address: address})
	}
	server.BootstrapCluster(members)
	go func() { // End together with the experiment, which holds the other end of stdin.
		io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	for isLeader := range leadership {
		fmt.Println(isLeader)
	}
}

func copyWithDelay(from, to net.Conn) {
	type chunk struct {
		due  time.Time
		data []byte
	}
	inFlight := make(chan chunk, 1000)
	defer close(inFlight)
	go func() {
		for next := range inFlight {
			time.Sleep(time.Until(next.due))
			to.Write(next.data)
		}
		to.Close()
	}()
	for {
		data := make([]byte, 4096)
		size, err := from.Read(data)
		if err != nil {
			return
		}
		inFlight <- chunk{time.Now().Add(*latency), data[:size]}
	}
}

func relay(listener net.Listener, id int) {
	for {
		client, err := listener.Accept()
		must(err)
		server, err := net.Dial("tcp", serverAddress(id))
		if err != nil {
			client.Close()
			continue
		}
		go copyWithDelay(client, server)
		go copyWithDelay(server, client)
	}
}

type cluster struct {
	sync.Mutex
	leader    *os.Process
	changedAt time.Time
	stepDowns int
}

func (c *cluster) start(id int) {
	listener, err := net.Listen("tcp", relayAddress(id))
	must(err)
	go relay(listener, id)
	command := exec.Command(os.Args[0], "-server", strconv.Itoa(id), "-port", strconv.Itoa(*firstPort))
	command.Stderr = os.Stderr
	_, err = command.StdinPipe()
	must(err)
	output, err := command.StdoutPipe()
	must(err)
	must(command.Start())
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			c.record(command.Process, lines.Text() == "true")
		}
		command.Wait()
	}()
}

func (c *cluster) record(server *os.Process, isLeader bool) {
	c.Lock()
	defer c.Unlock()
	c.changedAt = time.Now()
	if isLeader {
		c.leader = server
		return
	}
	c.stepDowns++
	if c.leader == server {
		c.leader = nil
	}
}

// state returns the leader, or nil unless it has settled, and the number of step-downs so far.
func (c *cluster) state() (*os.Process, int) {
	c.Lock()
	defer c.Unlock()
	if time.Since(c.changedAt) < settled {
		return nil, c.stepDowns
	}
	return c.leader, c.stepDowns
}

func main() {
	flag.Parse()
	if *serverID >= 0 {
		serve(*serverID)
		return
	}
	var c cluster
	for id := 0; id < servers; id++ {
		c.start(id)
	}
	deposed := 0
	for done := 0; done < *pauses; {
		sleepBetween(100, 300)
		leader, before := c.state()
		if leader == nil {
			continue
		}
		must(leader.Signal(syscall.SIGSTOP))
		sleepBetween(600, 900)
		must(leader.Signal(syscall.SIGCONT))
		time.Sleep(time.Second)
		done++
		if _, after := c.state(); after > before {
			deposed++
		}
	}
	_, stepDowns := c.state()
	fmt.Printf("%v: %d of %d pauses deposed the leader; %d step-downs in all\n", *latency, deposed, *pauses, stepDowns)
}
