package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/e2e"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/disk"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
)

// process is a node of the cluster. Its methods must not be called concurrently, except
// tell.
type process struct {
	*e2e.Client
	config nodeConfig
	log    *os.File

	cmd  *exec.Cmd
	done chan struct{} // closed when cmd has ended
	err  error         // how; read after done

	mu          sync.Mutex // guards what follows
	environment environment
	orders      io.WriteCloser
}

// cluster is the nodes of one run.
type cluster struct {
	dir       string
	nodes     []*process
	authority *authority.Authority  // of their certificates
	disks     map[string]*disk.Disk // by id; empty where there can be none
	history   *check.History        // of the clients
	epochs    []epoch               // that restores have ended
	id        string                // of the cluster that the last restore made; empty = there was none
	origin    uint64                // of the current one: its first event is behind this offset
	refounded time.Time             // when the last restore ended; zero = there was none
	refounds  time.Duration         // how long the slowest restore took
}

// found starts n nodes that found a cluster, with their data and logs in dir.
func found(dir string, n int) (*cluster, error) {
	first, _, err := ports.Claim(2 * n) // until we end
	if err != nil {
		return nil, err
	}
	addresses := ports.List(first, 2*n)
	var peers []node.Peer
	for i := range n {
		peers = append(peers, node.Peer{ID: fmt.Sprintf("n%d", i+1), Address: addresses[i]})
	}
	c := &cluster{dir: dir, disks: map[string]*disk.Disk{}}
	if c.authority, _, err = authority.Open(dir); err != nil {
		return nil, err
	}
	if err := c.begin(peers, addresses[n:]); err != nil {
		return nil, errors.Join(err, c.close(false))
	}
	return c, nil
}

// begin starts the nodes that found the cluster, and waits until they are ready.
func (c *cluster) begin(peers []node.Peer, listen []string) error {
	for i, peer := range peers {
		data, err := c.mount(peer.ID)
		if err != nil {
			return err
		}
		p, err := c.add(nodeConfig{
			ID: peer.ID, Dir: data, RealDisk: c.disks[peer.ID] != nil,
			Address: peer.Address, Listen: listen[i], Peers: peers, SnapshotEntries: 100 << i,
		})
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, p)
	}
	return c.waitReady()
}

// add starts a process with a folder, a certificate and a log of its own.
func (c *cluster) add(config nodeConfig) (*process, error) {
	own := filepath.Join(c.dir, config.ID)
	config.Certs, config.Backup = own+".certs", c.backup()
	if _, _, err := c.authority.Provide(config.Certs, config.ID, nil, 24*time.Hour, false); err != nil {
		return nil, err
	}
	log, err := os.Create(own + ".log")
	if err != nil {
		return nil, err
	}
	p := &process{Client: e2e.NewClient("http://" + config.Listen), config: config, log: log, environment: environment{Links: map[string]link{}, Room: plenty}}
	p.Key = apiKey
	return p, p.start()
}

// start starts the process, with the clock and the world that it is to have.
func (p *process) start() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	config, err := json.Marshal(p.config)
	if err != nil {
		return err
	}
	cmd := exec.Command(program)
	// As in the product's image, there is no folder for temporary files.
	cmd.Env = append(os.Environ(), nodeEnv+"="+string(config), "TMPDIR=/nonexistent", "SQLITE_TMPDIR=/nonexistent")
	cmd.Stdout, cmd.Stderr = p.log, p.log
	orders, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		p.err = cmd.Wait()
		close(done)
	}()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.orders = orders
	p.send()
	return nil
}

// tell changes the environment of the process. A paused process receives this later, a
// stopped one when it starts.
func (p *process) tell(change func(*environment)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.environment)
	p.send()
}

// link changes the connections from the process to another one.
func (p *process) link(to *process, change func(*link)) {
	p.tell(func(o *environment) {
		l := o.Links[to.config.ID]
		change(&l)
		o.Links[to.config.ID] = l
	})
}

func (p *process) send() {
	line, err := json.Marshal(p.environment)
	if err != nil {
		panic(err) // it is ours
	}
	_, _ = p.orders.Write(append(line, '\n')) // it may be down
}

func (p *process) up() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// kill ends the process at once and waits for its end.
func (p *process) kill() error {
	if !p.up() {
		return fmt.Errorf("%s had ended by itself: %w", p.config.ID, p.err)
	}
	err := p.cmd.Process.Signal(syscall.SIGKILL)
	<-p.done
	return err
}

// stop asks the process to end and waits for its end.
func (p *process) stop() error {
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.done:
		if early := p.cmd.ProcessState.Sys().(syscall.WaitStatus); p.err == nil || early.Signaled() && early.Signal() == syscall.SIGTERM {
			return nil // when it had only begun, the system has ended it
		}
		return fmt.Errorf("%s was asked to end: %w", p.config.ID, p.err)
	case <-time.After(patience):
		return errors.Join(fmt.Errorf("%s did not end within %s", p.config.ID, patience), p.kill())
	}
}

func (p *process) signal(s syscall.Signal) error {
	if !p.up() {
		return fmt.Errorf("%s has ended by itself: %w", p.config.ID, p.err)
	}
	return p.cmd.Process.Signal(s)
}

// close ends all nodes. With tell, they first write the stacks of all goroutines to
// their logs.
func (c *cluster) close(tell bool) error {
	for _, p := range c.nodes {
		if p.cmd != nil && p.up() {
			if tell && p.signal(syscall.SIGQUIT) == nil {
				<-p.done
				continue
			}
			_ = p.kill() // it may end at this moment
		}
	}
	for _, p := range c.nodes {
		p.Client.Close()
		p.log.Close()
	}
	return c.unmount()
}

// ended returns an error if a node has exited unexpectedly.
func (c *cluster) ended() error {
	for _, p := range c.nodes {
		if !p.up() {
			return fmt.Errorf("%s %w: %w", p.config.ID, errEnded, p.err)
		}
	}
	return nil
}

var errEnded = errors.New("has ended by itself")

// patience is how long a cluster may take to recover after a fault.
const patience = 60 * time.Second

// eventually calls check until it returns nil.
func eventually(limit time.Duration, what string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var last error
	for {
		err := check(ctx)
		if err == nil || errors.Is(err, errEnded) {
			return err
		}
		if last == nil || ctx.Err() == nil { // otherwise it only says that the time is up
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waited %s for %s: %w", limit, what, last)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// waitReady waits until every node is up, ready and a voter.
func (c *cluster) waitReady() error {
	for _, p := range c.nodes {
		err := eventually(patience, p.config.ID+" to be ready", func(ctx context.Context) error {
			return errors.Join(c.ended(), p.settled(ctx))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// settled returns why the node is not ready, or sees members that are not.
func (p *process) settled(ctx context.Context) error {
	if ok, why := p.Ready(ctx); !ok {
		return errors.New(why)
	}
	view, err := p.Cluster(ctx)
	if err != nil {
		return err
	}
	for _, m := range view.Members {
		if !m.Voter || !m.Reachable {
			return fmt.Errorf("%+v", m)
		}
	}
	return nil
}

// leader returns the node that most nodes follow, nil when nobody answers.
func (c *cluster) leader() *process {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	for _, p := range c.nodes {
		view, err := p.Cluster(ctx)
		if err != nil || view.Leader == nil {
			continue
		}
		for _, l := range c.nodes {
			if l.config.ID == *view.Leader {
				return l
			}
		}
	}
	return nil
}
