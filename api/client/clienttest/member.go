package clienttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/node"
)

// Member is one node with its API in front.
type Member struct {
	ID     string
	URL    string      // of its API; it stays the same over restarts
	Config node.Config // what it is opened with; a change holds from the next start
	Node   *node.Node  // the one that runs, or ran last

	cluster *Cluster
	listen  string
	running bool
	gate    *gate
	api     *api.Server
	served  chan error // what Serve returned
}

// start opens the node and serves its API.
func (m *Member) start() error {
	cfg := m.Config
	if set := m.cluster.options.Node; set != nil {
		set(&cfg)
	}
	hooks := node.Hooks{Heartbeat: 300 * time.Millisecond, Dial: m.cluster.net.dialer(m.ID)}
	if set := m.cluster.options.Hooks; set != nil {
		set(m.ID, &hooks)
	}
	l, err := net.Listen("tcp", m.listen)
	if err != nil {
		return err
	}
	n, err := node.OpenWithHooks(cfg, hooks)
	if err != nil {
		return fmt.Errorf("open %s: %w", m.ID, errors.Join(err, l.Close()))
	}
	ac := apiConfig()
	ac.Logger = cfg.Logger
	if set := m.cluster.options.API; set != nil {
		set(&ac)
	}
	m.Node, m.api, m.gate, m.served, m.running = n, api.New(ac, n), newGate(l), make(chan error, 1), true
	go func(s *api.Server, l net.Listener, served chan<- error) { served <- s.Serve(l) }(m.api, m.gate, m.served)
	return nil
}

// Running tells whether the node has been started and not been ended.
func (m *Member) Running() bool { return m.running }

// Stop ends the node in good order, as SIGTERM does.
func (m *Member) Stop() {
	m.cluster.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := m.stop(ctx); err != nil && ctx.Err() == nil {
		m.cluster.t.Errorf("stop %s: %v", m.ID, err)
	}
}

// Kill ends the node as kill -9 does: without a word to anybody, with every
// connection reset and its ports closed.
func (m *Member) Kill() {
	if !m.running {
		return
	}
	m.cluster.net.kill(m.ID)
	m.gate.cut()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = m.stop(ctx) // nobody hears what went wrong with a process that is dead
}

func (m *Member) stop(ctx context.Context) error {
	if !m.running {
		return nil
	}
	m.running = false
	err := m.api.Shutdown(ctx)
	return errors.Join(err, <-m.served, m.Node.Close(ctx))
}

// Restart starts a node that was ended again, with the same addresses and
// data.
func (m *Member) Restart() {
	m.cluster.t.Helper()
	m.cluster.net.revive(m.ID)
	m.cluster.must(m.start())
}

// Pause makes a running node stand still for everybody else, as SIGSTOP does:
// nothing that is sent to it is answered, and nothing is refused.
func (m *Member) Pause() {
	m.cluster.net.set(m.ID, true)
	m.gate.freeze()
}

// Resume ends a Pause.
func (m *Member) Resume() {
	m.cluster.net.set(m.ID, false)
	m.gate.thaw()
}
