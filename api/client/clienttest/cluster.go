// Package clienttest runs whole clusters in the tests of programs that use
// KissVDB: real nodes in the process of the test, over real TCP on loopback,
// with their data in temporary directories.
//
//	func TestOrders(t *testing.T) {
//		cluster := clienttest.Start(t, 3)
//		shop := NewShop(cluster.Client())
//		shop.Order("book")
//		cluster.Leader().Kill()
//		shop.Order("pen") // must not notice
//	}
package clienttest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// waitTimeout limits each wait for a condition.
	waitTimeout = time.Minute
	// The time between two checks of a condition grows from pollInterval to maxPollInterval,
	// so that long waits leave the processor to parallel tests.
	pollInterval    = 5 * time.Millisecond
	maxPollInterval = 100 * time.Millisecond
	// bindTimeout limits the wait for the ports of a node.
	bindTimeout = 5 * time.Second
)

// Cluster is a set of nodes. Its methods fail the test on unexpected errors, so they must be
// called from the test's goroutine.
type Cluster struct {
	t       testing.TB
	net     *network
	dir     string
	options Options
	members []*Member // all nodes, in the order in which they first started
}

// Options changes the configuration of the nodes. With the zero Options, all settings have
// their defaults, except that timeouts are short. This enables SQL:
//
//	clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }}
type Options struct {
	// Node adjusts a node's configuration each time the node starts.
	Node func(*node.Config)
	// Hooks adjusts a node's test hooks each time the node starts.
	Hooks  func(id string, h *node.Hooks)
	API    func(*api.Config)
	Logger *slog.Logger
}

// Start bootstraps a cluster of n nodes, named n1 and so on, and waits until it serves
// requests. The nodes are stopped at the end of t.
func Start(t testing.TB, n int, options ...Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, net: newNetwork(), dir: t.TempDir()}
	if len(options) > 0 {
		c.options = options[0]
	}
	if c.options.Logger == nil {
		c.options.Logger = slog.New(slog.DiscardHandler)
	}
	t.Cleanup(c.close)
	var peers []node.Peer
	addresses := ports.Addresses(t, 2*n)
	for i := range n {
		peers = append(peers, node.Peer{ID: fmt.Sprintf("n%d", i+1), Address: addresses[i]})
	}
	for i, p := range peers {
		c.add(p, addresses[n+i], func(cfg *node.Config) { cfg.Peers = peers })
	}
	for _, m := range c.members {
		c.must(m.start())
	}
	c.Leader()
	for _, m := range c.members {
		WaitFor(t, m.ID+" to answer", m.serving)
	}
	return c
}

// Join starts another node, which asks to join the cluster.
func (c *Cluster) Join(id string) *Member {
	c.t.Helper()
	var join []string
	for _, m := range c.Running() {
		join = append(join, m.Config.PeerAddress)
	}
	addresses := ports.Addresses(c.t, 2)
	m := c.add(node.Peer{ID: id, Address: addresses[0]}, addresses[1], func(cfg *node.Config) { cfg.Join = join })
	c.must(m.start())
	return m
}

func (c *Cluster) add(p node.Peer, listen string, set func(*node.Config)) *Member {
	m := &Member{ID: p.ID, URL: "http://" + listen, cluster: c, listen: listen}
	m.Config = node.Config{
		ID: p.ID, URL: m.URL, Version: "test",
		Dir:         filepath.Join(c.dir, p.ID),
		PeerAddress: p.Address,
		LogBytes:    64 << 20, // A small limit keeps the log's preallocated files small. By default they take 64 MiB.
		Events:      event.Config{SegmentBytes: 64 << 10, Retention: 64, Ring: 256, BufferSize: 1024},
		Logger:      c.options.Logger,
	}
	set(&m.Config)
	c.net.join(p.ID, p.Address)
	c.members = append(c.members, m)
	return m
}

// Members returns every node, running or not, in order of their first start.
func (c *Cluster) Members() []*Member { return slices.Clone(c.members) }

// Running returns the nodes that are running, including paused ones.
func (c *Cluster) Running() []*Member {
	return slices.DeleteFunc(c.Members(), func(m *Member) bool { return !m.running })
}

// URLs returns the URL of the API of every node, running or not.
func (c *Cluster) URLs() []string {
	var urls []string
	for _, m := range c.members {
		urls = append(urls, m.URL)
	}
	return urls
}

// Client returns a client of the cluster, which is closed at the end of the
// test.
func (c *Cluster) Client() *client.Client {
	c.t.Helper()
	opened, err := client.Open(client.Config{Endpoints: c.URLs(), WaitForNodes: true, Logger: c.options.Logger})
	c.must(err)
	c.t.Cleanup(opened.Close)
	return opened
}

// Leader waits until a majority of the running nodes agree on a leader that is ready, and
// returns it.
func (c *Cluster) Leader() *Member {
	c.t.Helper()
	var leader *Member
	WaitFor(c.t, "a leader", func() error {
		running := c.Running()
		votes := c.votes(running)
		for _, m := range running {
			if votes[m.ID] <= len(running)/2 {
				continue
			}
			leader = m
			return m.ready()
		}
		return fmt.Errorf("votes: %v", votes)
	})
	return leader
}

// votes counts how many members name each node as the leader. It asks them concurrently,
// because a partitioned member is slow to respond.
func (c *Cluster) votes(members []*Member) map[string]int {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	leaders := make(chan string, len(members))
	for _, m := range members {
		go func() {
			view, err := m.Node.Members.Cluster(ctx)
			if err != nil || view.Leader == nil {
				leaders <- ""
				return
			}
			leaders <- *view.Leader
		}()
	}
	votes := map[string]int{}
	for range members {
		votes[<-leaders]++
	}
	delete(votes, "")
	return votes
}

// Followers returns the running nodes that do not lead.
func (c *Cluster) Followers() []*Member {
	c.t.Helper()
	leader := c.Leader()
	return slices.DeleteFunc(c.Running(), func(m *Member) bool { return m == leader })
}

// WaitReady waits until every running node is ready.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	for _, m := range c.Running() {
		WaitFor(c.t, m.ID+" to be ready", m.ready)
	}
}

// serving returns an error while the node refuses reads or cannot vote. Start waits until serving returns nil,
// so that a test can safely stop any node. If a test stopped a founding member before that member could vote,
// the restarted member would be treated as if it had lost its data.
func (m *Member) serving() error {
	for _, check := range m.Node.Health.Ready(context.Background()) {
		if check.Name == "leader" && check.Err != nil {
			return check.Err
		}
	}
	_, _, err := m.Node.State.List(context.Background(), "", "", 1, nil, node.Read{})
	return err
}

// Partition cuts the links between m and all other nodes in both directions; clients still
// reach it. No bytes are lost: they are delivered after Heal.
func (c *Cluster) Partition(m *Member) { c.net.setCut(m.ID, true) }

// Heal lifts the partition of m.
func (c *Cluster) Heal(m *Member) { c.net.setCut(m.ID, false) }

// close stops the nodes that are still running.
func (c *Cluster) close() {
	c.net.healAll()
	for _, m := range slices.Backward(c.members) {
		if m.running {
			m.gate.thaw()
		}
		m.Stop()
	}
	c.net.close()
}

// must fails the test on an error.
func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// WaitFor calls check until it returns nil, and fails the test if that takes more than a
// minute.
func WaitFor(t testing.TB, what string, check func() error) {
	t.Helper()
	for start := time.Now(); ; {
		err := check()
		if err == nil {
			return
		}
		waited := time.Since(start)
		if waited > waitTimeout {
			t.Fatalf("waited %s for %s: %v", waitTimeout, what, err)
		}
		time.Sleep(min(pollInterval+waited/20, maxPollInterval))
	}
}

// ready returns an error unless all readiness checks pass.
func (m *Member) ready() error {
	var errs []error
	for _, check := range m.Node.Health.Ready(context.Background()) {
		errs = append(errs, check.Err)
	}
	return errors.Join(errs...)
}
