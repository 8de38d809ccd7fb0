package main

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// Scenarios time several faults against each other by the steps of the nodes. Independent faults
// would meet like this too rarely.

// compactDuringStall makes the leader compact its log while a follower's response to a large batch
// is overdue. The leader then sends a snapshot of entries that the follower has.
func (s *simulator) compactDuringStall(c *cluster, p *member, r *rand.Rand) error {
	leader := c.leader()
	if leader == nil || !s.compacting.TryLock() { // with two stalled followers nothing would commit
		return nil
	}
	defer s.compacting.Unlock()
	if p == leader {
		p = choose(r, c.others(leader)...)
	}
	const lag = 2 * time.Second
	overdue := between(r, 5*time.Second, 7*time.Second)
	follower := &s.machine(p.config.ID).traps
	defer follower.add(failpoint.BeforeApply, delay(200*time.Millisecond))()
	var snapshot sync.WaitGroup
	defer snapshot.Wait()
	snapshot.Go(func() { // it starts before the batch is sent, ends after that, and has no successor in time
		time.Sleep(lag / 2)
		defer s.machine(leader.config.ID).traps.add(failpoint.BeforePersist, block(2*lag+lag/4))()
		leader.downloadBackup()
		time.Sleep(lag)
	})
	follower.after(0, failpoint.AfterAppend, block(lag))(stepTimeout + lag)
	follower.after(r.IntN(2), failpoint.AfterAppend, block(overdue))(stepTimeout + overdue)
	return nil
}

// deposeLeader isolates the leader while it has uncommitted entries, and slows the others down
// while they prepare their first messages.
func (s *simulator) deposeLeader(c *cluster, _ *member, r *rand.Rand) error {
	leader := c.leader()
	if leader == nil {
		return nil
	}
	for _, p := range c.others(leader) {
		defer s.machine(p.config.ID).traps.add(failpoint.BeforeRead, delay(20*s.delays.Link+5*s.delays.Step))()
	}
	return s.isolateAt(c, leader, failpoint.BeforeAppend, r, nothing)
}

// supersedeLeader isolates the leader just before it proposes an entry, and holds it there until
// it stores a later term. It is slow to receive its successor's messages.
func (s *simulator) supersedeLeader(c *cluster, _ *member, r *rand.Rand) error {
	leader := c.leader()
	if leader == nil {
		return nil
	}
	traps, slow := &s.machine(leader.config.ID).traps, block(between(r, 0, time.Second))
	defer c.cutFrom(leader, false)
	traps.after(0, failpoint.BeforePropose, func(n *simNode) error {
		c.isolate(leader, true)
		s.awaitVote(c.others(leader), func(*simNode) {})
		defer traps.add(failpoint.BeforeReceive, slow)()
		stored := traps.after(0, failpoint.StableWrite, block(0))
		c.cutTo(leader, false)
		stored(stepTimeout)
		n.sleep(time.Microsecond) // until that write has ended
		return nil
	})(stepTimeout)
	return nil
}

// orphanEntry deposes the leader with an entry that no other node has. It refuses all messages
// until its successor, whose disk is slow, has stored a first entry. So the successor backs off,
// and commits that entry while it prepares a message without it.
func (s *simulator) orphanEntry(c *cluster, _ *member, r *rand.Rand) error {
	leader := c.leader()
	if leader == nil || !s.orphaning.TryLock() { // a second one would prolong the refusals
		return nil
	}
	defer s.orphaning.Unlock()
	traps := &s.machine(leader.config.ID).traps
	slow := block(between(r, c.tuning.Heartbeat, c.tuning.Heartbeat*3/2)) // longer would cause a handover
	defer c.isolate(leader, false)
	defer traps.add(failpoint.BeforeReceive, func(*simNode) error { return syscall.ECONNRESET })()
	traps.after(0, failpoint.BeforePropose, func(*simNode) error { c.isolate(leader, true); return nil })(stepTimeout)
	stored := func(time.Duration) {}
	s.awaitVote(c.others(leader), func(n *simNode) { stored = n.machine.traps.after(0, failpoint.BeforeAppend, slow) })
	c.cutTo(leader, false)
	stored(stepTimeout)
	return nil
}

// awaitVote waits until one of the nodes gets a vote, and calls action at that step. It gives up
// after stepTimeout.
func (s *simulator) awaitVote(nodes []*member, action func(*simNode)) {
	var once sync.Once
	voted := make(chan struct{})
	for _, p := range nodes {
		defer s.machine(p.config.ID).traps.add(failpoint.VoteGranted, func(n *simNode) error {
			once.Do(func() { action(n); close(voted) })
			return nil
		})()
	}
	select {
	case <-voted:
	case <-time.After(stepTimeout):
		once.Do(func() {})
	}
}

// longOutage isolates all nodes from each other when one has stored an entry, for longer than the
// store's clock may be wrong. That entry is applied only afterwards.
func (s *simulator) longOutage(c *cluster, p *member, r *rand.Rand) error {
	cutAll := func(cut bool) {
		for _, one := range c.nodes {
			c.cutFrom(one, cut)
		}
	}
	defer cutAll(false)
	// The first records of a term must be applied by then, or the clock may fall behind (decision 8).
	const settled = 5
	traps := &s.machine(p.config.ID).traps
	var newTerm, cut atomic.Bool
	defer traps.add(failpoint.StableWrite, func(*simNode) error { newTerm.Store(true); return nil })()
	traps.after(settled, failpoint.AfterAppend, func(*simNode) error {
		if !newTerm.Load() {
			cut.Store(true)
			cutAll(true)
		}
		return nil
	})(stepTimeout)
	if cut.Load() {
		time.Sleep(between(r, 11*time.Second, 14*time.Second))
	}
	return nil
}

// replaceFounder restores the cluster on one node, and then replaces that node. It is isolated
// when it has only a snapshot, which may still name it as the only voter.
func (s *simulator) replaceFounder(c *cluster, p *member, r *rand.Rand) error {
	if err := inOrder(func() error { return loseMajority(c, p, r) }, c.waitReady, p.kill, p.wipe); err != nil {
		return err
	}
	defer s.machine(p.config.ID).traps.add(failpoint.BeforeRestore, delay(500*time.Millisecond))() // it joins meanwhile
	return s.isolateAt(c, p, failpoint.AfterRestore, r, p.start)
}

// isolateAt calls begin, and cuts all links of a node for a while when it reaches a step.
func (s *simulator) isolateAt(c *cluster, p *member, step failpoint.Name, r *rand.Rand, begin func() error) error {
	defer c.isolate(p, false)
	wait := s.machine(p.config.ID).traps.after(0, step, func(*simNode) error { c.isolate(p, true); return nil })
	err := begin()
	wait(stepTimeout)
	time.Sleep(between(r, 300*time.Millisecond, 2*time.Second))
	return err
}

// isolate cuts or heals all links of a node.
func (c *cluster) isolate(p *member, cut bool) {
	c.cutFrom(p, cut)
	c.cutTo(p, cut)
}

// cutFrom cuts or heals the connections that a node opens.
func (c *cluster) cutFrom(p *member, cut bool) {
	for _, other := range c.others(p) {
		p.link(other, func(l *link) { l.Cut = cut })
	}
}

// cutTo cuts or heals the connections that the others open to a node.
func (c *cluster) cutTo(p *member, cut bool) {
	for _, other := range c.others(p) {
		other.link(p, func(l *link) { l.Cut = cut })
	}
}
