package clienttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/node"
)

// Member is a node with its API server.
type Member struct {
	ID string
	// URL is the address of the node's API. It stays the same across restarts.
	URL string
	// Config is the node's configuration. Changes take effect at the next start.
	Config node.Config
	// Node is the running instance, or the last instance if the member is stopped.
	Node *node.Node

	cluster *Cluster
	listen  string
	running bool
	gate    *gate
	api     *api.Server
	// served receives the result of Serve.
	served chan error
}

// start calls m.open, and retries while a port is in use. A port can stay in use briefly after the node has
// closed it, because a child process forked by a parallel test inherits the listener and holds it until it
// calls exec.
func (m *Member) start() error {
	for deadline := time.Now().Add(bindTimeout); ; time.Sleep(pollInterval) {
		err := m.open()
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return err
		}
	}
}

// open opens the node and serves its API.
func (m *Member) open() error {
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

// Running reports whether the node has been started and not stopped since.
func (m *Member) Running() bool { return m.running }

// Stop shuts the node down gracefully, as SIGTERM does.
func (m *Member) Stop() {
	m.cluster.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := m.stop(ctx); err != nil && ctx.Err() == nil {
		m.cluster.t.Errorf("stop %s: %v", m.ID, err)
	}
}

// Kill stops the node as SIGKILL does: it notifies nobody, its connections are reset and its
// ports closed.
func (m *Member) Kill() {
	if !m.running {
		return
	}
	m.cluster.net.kill(m.ID)
	m.gate.reset()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = m.stop(ctx) // A killed process reports no errors.
}

func (m *Member) stop(ctx context.Context) error {
	if !m.running {
		return nil
	}
	m.running = false
	err := m.api.Shutdown(ctx)
	return errors.Join(err, <-m.served, m.Node.Close(ctx))
}

// Restart starts a stopped node again, with the same addresses and data.
func (m *Member) Restart() {
	m.cluster.t.Helper()
	m.cluster.net.revive(m.ID)
	m.cluster.must(m.start())
}

// Pause makes a running node look frozen, as SIGSTOP does: it neither responds to connections
// nor refuses them.
func (m *Member) Pause() {
	m.cluster.net.setCut(m.ID, true)
	m.gate.freeze()
}

// Resume ends a Pause.
func (m *Member) Resume() {
	m.cluster.net.setCut(m.ID, false)
	m.gate.thaw()
}
