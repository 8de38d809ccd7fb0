package harness

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// Cluster is a clienttest.Cluster with access to the internals that our own tests check.
type Cluster struct {
	owner
	log     *Log
	nodes   *clienttest.Cluster
	members []*Member
}

// Options changes the configuration of the members.
type Options struct {
	// Node adjusts the configuration of a member each time it starts.
	Node func(*node.Config)
	// Hooks adjusts the test hooks of the member with the given id each time it starts.
	Hooks func(id string, h *node.Hooks)
	API   func(*api.Config)
}

// Member is a node with its API server, running or stopped.
type Member struct {
	*clienttest.Member
	*Client
	URL string // the base URL of the API

	owner
	removed bool
}

// electionTimeout applies unless Options.Hooks changes it. A leader steps down if it has not reached a majority for this
// long, so the timeout must outlast the stalls of a busy machine, or the members would change roles during a test.
//
// A leader that a test stops or cuts off is still replaced quickly, because package failover does not wait for the
// timeout. However, a leader that is cut off regards itself as the leader until the timeout has passed.
const electionTimeout = 5 * time.Second

// Start bootstraps a cluster of n members and waits until it has a leader. At the end of t it
// heals the network, compares all running members and stops them.
func Start(t testing.TB, n int, options ...Options) *Cluster {
	t.Helper()
	c := &Cluster{owner: owner{t}, log: NewLog(t)}
	var own Options
	if len(options) > 0 {
		own = options[0]
	}
	o := clienttest.Options{Logger: c.log.Logger()}
	o.Node = func(cfg *node.Config) {
		cfg.RequestTimeout = RequestTimeout
		if own.Node != nil {
			own.Node(cfg)
		}
	}
	o.API = func(cfg *api.Config) {
		cfg.RequestTimeout = RequestTimeout
		if own.API != nil {
			own.API(cfg)
		}
	}
	o.Hooks = func(id string, h *node.Hooks) {
		h.Heartbeat = electionTimeout
		if own.Hooks != nil {
			own.Hooks(id, h)
		}
	}
	c.nodes = clienttest.Start(t, n, o)
	// Cleanups run in reverse order, so finish runs before the nodes are stopped.
	t.Cleanup(c.finish)
	for _, m := range c.nodes.Members() {
		c.add(m)
	}
	return c
}

// Join starts another member, which asks to join the cluster.
func (c *Cluster) Join(id string) *Member {
	c.t.Helper()
	return c.add(c.nodes.Join(id))
}

func (c *Cluster) add(node *clienttest.Member) *Member {
	m := &Member{Member: node, Client: NewClient(node.URL), URL: node.URL, owner: c.owner}
	c.t.Cleanup(m.Client.Close)
	c.members = append(c.members, m)
	return m
}

// Members returns all members in the order in which they were added, including removed members.
func (c *Cluster) Members() []*Member { return slices.Clone(c.members) }

// Log returns the log that all members share.
func (c *Cluster) Log() *Log { return c.log }

// WaitReady waits until every running member is ready.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	c.nodes.WaitReady()
}

// SetRemoved notes whether m is outside the cluster, for example because it has been removed or has halted. Such a
// member does not count as running, and is left out of the final comparison.
func (m *Member) SetRemoved(removed bool) { m.removed = removed }

// Partition cuts a member off from all others, both ways.
func (c *Cluster) Partition(m *Member) { c.nodes.Partition(m.Member) }

// Heal lifts the partition of a member.
func (c *Cluster) Heal(m *Member) { c.nodes.Heal(m.Member) }

// Running returns the running members, except those removed from the cluster.
func (c *Cluster) Running() []*Member {
	var running []*Member
	for _, m := range c.members {
		if m.Running() && !m.removed {
			running = append(running, m)
		}
	}
	return running
}

// Leader waits until a majority of the running members agree on a leader
// that itself is ready, and returns it.
func (c *Cluster) Leader() *Member {
	c.t.Helper()
	leader := c.nodes.Leader()
	return c.members[slices.IndexFunc(c.members, func(m *Member) bool { return m.Member == leader })]
}

// Roles returns the leader and the other running members. The leader is never among the followers. Separate
// calls of Leader and Followers cannot guarantee that, because an election may happen between them.
func (c *Cluster) Roles() (leader *Member, followers []*Member) {
	c.t.Helper()
	leader = c.Leader()
	return leader, slices.DeleteFunc(c.Running(), func(m *Member) bool { return m == leader })
}

// Followers returns the running members that do not lead.
func (c *Cluster) Followers() []*Member {
	c.t.Helper()
	_, followers := c.Roles()
	return followers
}

// WaitApplied waits until every running member has applied offset.
func (c *Cluster) WaitApplied(offset uint64) {
	c.t.Helper()
	for _, m := range c.Running() {
		c.WaitFor(fmt.Sprintf("%s at offset %d", m.ID, offset), func() error {
			if at := m.Node.Offset(); at < offset {
				return fmt.Errorf("at offset %d", at)
			}
			return nil
		})
	}
}

// finish heals all partitions and, unless the test has failed, checks that the members have the same data.
func (c *Cluster) finish() {
	for _, m := range c.members {
		c.Heal(m)
	}
	if !c.t.Failed() {
		c.compare()
	}
}

// CutOffFollower partitions a follower after it has applied all writes, and waits until it is stale.
func (c *Cluster) CutOffFollower() (leader, stale *Member) {
	c.t.Helper()
	leader, followers := c.Roles()
	c.WaitApplied(leader.Node.Offset())
	c.Partition(followers[0])
	followers[0].WaitStale(true)
	return leader, followers[0]
}
