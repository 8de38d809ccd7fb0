package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/disk"
	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// simulator is the platform that runs all nodes in one synctest bubble, on one processor, with
// real files and a network in memory.
type simulator struct {
	network simnet.Network
	// outside is the host on which the clients and the link proxies run.
	outside   *simnet.Host
	delays    delays
	geography geography
	// wires maps a pair of node ids to a *wire.
	wires      sync.Map
	invariants *invariants
	// crashing ensures that only one goroutine at a time calls quiesce.
	crashing   sync.Mutex
	compacting sync.Mutex // held by compactDuringStall
	orphaning  sync.Mutex // held by orphanEntry

	mu       sync.Mutex
	ports    int
	machines map[string]*machine // the machines, keyed by nodeConfig.host
}

// delays holds the maximum delays of a message, a failpoint and a snapshot when no fault is active.
type delays struct {
	Link     time.Duration
	Step     time.Duration
	Snapshot time.Duration
}

func newSimulator(d delays, violated func(error)) *simulator {
	s := &simulator{delays: d, invariants: newInvariants(violated), machines: map[string]*machine{}}
	s.outside = s.network.NewHost()
	return s
}

func (s *simulator) addresses(n int) (list []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range n {
		s.ports++
		list = append(list, fmt.Sprintf("127.0.0.1:%d", 10_000+s.ports))
	}
	return list, nil
}

func (s *simulator) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return s.outside.Dial(ctx, network, address)
}

func (*simulator) mount(string) (*disk.Disk, error) { return nil, disk.ErrUnavailable }

func (s *simulator) restored() { s.invariants.reset() }

// machine returns the machine of a node that has been started.
func (s *simulator) machine(id string) *machine {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machines[id]
}

// provision creates the machine of a node, unless it has one.
func (s *simulator) provision(c nodeConfig) *machine {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.machines[c.host()]
	if m == nil {
		m = &machine{links: newLinks(c.Peers, s.dial), booted: time.Now()}
		m.links.dial = s.dialFrom(c.ID, m.links.names)
		m.links.latency = s.delays.Link
		s.machines[c.host()] = m
	}
	return m
}

func (s *simulator) start(c nodeConfig, env environment, log *os.File) (instance, error) {
	m := s.provision(c)
	n := &simNode{simulator: s, machine: m, config: c, log: log, host: s.network.NewHost(), done: make(chan struct{})}
	server, err := newServer(c, n, m.capacity)
	if err != nil {
		return nil, err
	}
	n.alive, n.die = context.WithCancel(context.Background())
	serving, stop := context.WithCancel(n.alive)
	n.stop = stop
	n.configure(env)

	booted := m.booted
	hooks := &server.hooks
	hooks.Boot, hooks.Steady = booted.String(), func() time.Duration { return time.Since(booted) }
	hooks.Memory = func() (live, limit uint64) { return 0, 0 }
	if !c.Foreign {
		hooks.Failpoint = n.failpoint
	}
	hooks.Dial = m.links.dialer(func() (near, far net.Conn, err error) { return n.host.Pipe(s.outside) })
	hooks.Listen = func(network, address string) (net.Listener, error) {
		if !c.Foreign {
			// Tell the invariant checker that the node is starting. That must happen before Raft restores a
			// snapshot, and a node opens its peer port before then.
			s.invariants.opening(c.ID)
		}
		l, err := n.host.Listen(network, address)
		if err != nil {
			return nil, err
		}
		return peerListener{l, m}, nil
	}
	inherited := m.cache.dirtyFiles()
	server.listen = n.host.Listen
	server.provider, server.dial = "http://"+providerAddress, n.host.Dial
	server.opened = func() {
		if path := m.cache.stillDirty(inherited); path != "" && n.running() {
			s.invariants.violate("%s has started with entries in %s that are not on its disk", c.ID, path)
		}
	}
	go func() { n.exit(server.run(serving, n.alive)) }()
	return n, nil
}

// simNode is a node instance in a simulation. Goroutines cannot be killed, so a crash is simulated by
// copying the data directory and disconnecting the node. When the node's goroutines have ended, the copy
// replaces the data directory.
type simNode struct {
	simulator *simulator
	machine   *machine
	config    nodeConfig
	log       *os.File
	host      *simnet.Host
	// stop begins a graceful shutdown.
	stop func()
	// alive is canceled when the node crashes or exits.
	alive   context.Context
	die     func()
	done    chan struct{} // closed after the exit
	crashed bool          // guarded by simulator.crashing
	err     error         // the exit error, valid once done is closed
}

func (n *simNode) configure(env environment) {
	n.machine.links.set(env.Links)
	n.machine.diskSize.Store(env.Capacity)
}

// signal implements instance. A paused node neither sends nor receives, but its timers run.
func (n *simNode) signal(s syscall.Signal) error {
	switch s {
	case syscall.SIGTERM:
		n.stop()
	case syscall.SIGSTOP, syscall.SIGCONT:
		n.host.Pause(s == syscall.SIGSTOP)
	default:
		n.crash()
	}
	return nil
}

func (n *simNode) wait() error {
	<-n.done
	return n.err
}

// Write writes to the node's log, unless it has crashed.
func (n *simNode) Write(b []byte) (int, error) {
	if !n.running() {
		return len(b), nil
	}
	return n.log.Write(b)
}

func (n *simNode) running() bool { return n.alive.Err() == nil }

func (n *simNode) image() string { return n.config.Dir + ".image" }

// crash ends the node as SIGKILL would. It may be called from any of the node's own failpoints.
func (n *simNode) crash() {
	n.simulator.crashing.Lock()
	defer n.simulator.crashing.Unlock()
	if !n.running() {
		return
	}
	quiesce()
	fmt.Fprintf(n.log, "time=%s killed %s\n", time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), n.config.ID)
	if err := copyDir(n.image(), n.config.Dir); err != nil {
		n.simulator.invariants.violate("the simulation has failed to copy the files of %s: %w", n.config.ID, err)
	}
	n.crashed, n.err = true, errors.New("killed")
	n.die()
	n.host.Kill()
}

// exit is called when the node's goroutines have ended.
func (n *simNode) exit(err error) {
	n.simulator.crashing.Lock()
	defer n.simulator.crashing.Unlock()
	defer close(n.done)
	n.die()
	n.host.Kill()
	if !n.crashed {
		n.err = err
	} else if err := replaceDir(n.config.Dir, n.image()); err != nil {
		n.simulator.invariants.violate("crash of %s: %w", n.config.ID, err)
	}
}

// failpoint is called whenever the node passes a failpoint. It checks Raft's invariants, and runs the
// actions that faults have registered for the failpoint p.
func (n *simNode) failpoint(p failpoint.Point) (err error) {
	if n.running() {
		n.simulator.invariants.observe(n.config.ID, p)
		if path := n.machine.cache.observe(p); path != "" {
			n.simulator.invariants.violate("%s has stored entries in %s that are not on its disk", n.config.ID, path)
		}
		err = n.machine.traps.spring(n, p.Name)
	}
	switch {
	case p.Key == "CurrentTerm" && err != nil:
		// Crash instead of returning the error. Raft would panic, which would end all nodes in this
		// process.
		n.crash()
		err = nil
	case p.Name == failpoint.BeforeSync && err == nil:
		// Fail the sync if the node has crashed, so that it cannot commit anything.
		return n.alive.Err()
	}
	return err
}
