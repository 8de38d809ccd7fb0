package main

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// The scenarios in this file use the nodes' failpoints to time several faults precisely. Independent random
// faults would coincide in these ways too rarely.

// compactDuringStall stalls a follower after it has stored a large batch of entries, so that its response
// times out, and makes the leader compact its log meanwhile. The leader then sends the follower a snapshot
// that covers entries that the follower already has.
func (s *simulator) compactDuringStall(c *cluster, p *member, r *rand.Rand) error {
	leader := c.leader()
	// Run only one such fault at a time, because nothing would commit with two stalled followers.
	if leader == nil || !s.compacting.TryLock() {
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
	// Make the leader take a snapshot, and slow the snapshot down. The snapshot must start before the leader
	// sends the large batch to the follower, and end afterwards. If a second snapshot follows directly, it is
	// slowed down too.
	snapshot.Go(func() {
		time.Sleep(lag / 2)
		defer s.machine(leader.config.ID).traps.add(failpoint.BeforePersist, block(2*lag+lag/4))()
		leader.downloadBackup()
		time.Sleep(lag)
	})
	follower.after(0, failpoint.AfterAppend, block(lag))(stepTimeout + lag)
	follower.after(r.IntN(2), failpoint.AfterAppend, block(overdue))(stepTimeout + overdue)
	return nil
}

// deposeLeader isolates the leader while it has uncommitted entries. It also delays log reads on the other
// nodes, so that the node that wins the election is slow to prepare its first messages.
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

// supersedeLeader makes a node propose an entry after it has lost its leadership. It isolates the leader
// just before a proposal, and blocks the proposal until the node has stored the term of a new leader. The
// new leader's messages reach the old leader with a delay.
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
		// Give the old leader time to finish writing the new term to its disk.
		task.Sleep(n.alive, time.Microsecond)
		return nil
	})(stepTimeout)
	return nil
}

// orphanEntry tempts a deposed leader to apply an entry that was never committed:
//
//  1. Leader A is isolated, and appends an entry that no other node gets: the orphan.
//  2. Node B is elected. Its disk is slow to store the first entry of its term, E.
//  3. Until B has stored E, A rejects all messages. The rejections make B pause before it retries.
//  4. Because of that pause, B commits E while it is preparing a message to A that does not contain E.
//
// The commit index in that message can cover the orphan, which A still has. A must not treat the orphan as
// committed.
func (s *simulator) orphanEntry(c *cluster, _ *member, r *rand.Rand) error {
	leader := c.leader()
	// Run only one orphanEntry at a time. Two overlapping calls would make the old leader reject messages for
	// longer than intended.
	if leader == nil || !s.orphaning.TryLock() {
		return nil
	}
	defer s.orphaning.Unlock()
	traps := &s.machine(leader.config.ID).traps
	// This delay simulates the slow disk of the new leader. A longer delay would make the new leader hand
	// over its leadership.
	slow := block(between(r, c.tuning.Heartbeat, c.tuning.Heartbeat*3/2))
	defer c.isolate(leader, false)
	defer traps.add(failpoint.BeforeReceive, func(*simNode) error { return syscall.ECONNRESET })()
	traps.after(0, failpoint.BeforePropose, func(*simNode) error { c.isolate(leader, true); return nil })(stepTimeout)
	stored := func(time.Duration) {}
	s.awaitVote(c.others(leader), func(n *simNode) { stored = n.machine.traps.after(0, failpoint.BeforeAppend, slow) })
	c.cutTo(leader, false)
	stored(stepTimeout)
	return nil
}

// awaitVote waits until one of the given nodes receives a vote in an election. That node then calls action,
// from the failpoint VoteGranted. awaitVote gives up after stepTimeout.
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

// longOutage isolates all nodes from each other just after p has stored an entry, so that the entry is
// applied only after the outage. The outage lasts longer than the tolerated error of the store's clock.
func (s *simulator) longOutage(c *cluster, p *member, r *rand.Rand) error {
	cutAll := func(cut bool) {
		for _, one := range c.nodes {
			c.cutFrom(one, cut)
		}
	}
	defer cutAll(false)
	// Begin the outage only after a few appends in the same term. If it began before the first records of a
	// term were applied, the store's clock could legitimately fall behind, and the check of the clock would
	// fail. See docs/decisions/0008-store-time.md.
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

// replaceFounder restores the cluster from p's data, which makes p the new cluster's first voter, and then
// wipes p. While p rejoins, it is isolated just after it has installed a snapshot. That snapshot might
// still list p as the only voter, but p must not elect itself.
func (s *simulator) replaceFounder(c *cluster, p *member, r *rand.Rand) error {
	if err := inOrder(func() error { return loseMajority(c, p, r) }, c.waitReady, p.kill, p.wipe); err != nil {
		return err
	}
	// Delay the installation of the snapshot on p, so that p can join the cluster before the installation
	// ends.
	defer s.machine(p.config.ID).traps.add(failpoint.BeforeRestore, delay(500*time.Millisecond))()
	return s.isolateAt(c, p, failpoint.AfterRestore, r, p.start)
}

// isolateAt runs the callback begin, and cuts all links of p for a while when p reaches the given
// failpoint.
func (s *simulator) isolateAt(c *cluster, p *member, step failpoint.Name, r *rand.Rand, begin func() error) error {
	defer c.isolate(p, false)
	wait := s.machine(p.config.ID).traps.after(0, step, func(*simNode) error { c.isolate(p, true); return nil })
	err := begin()
	wait(stepTimeout)
	time.Sleep(between(r, 300*time.Millisecond, 2*time.Second))
	return err
}

// isolate cuts or heals all links of p.
func (c *cluster) isolate(p *member, cut bool) {
	c.cutFrom(p, cut)
	c.cutTo(p, cut)
}

// cutFrom cuts or heals the connections that p opens to other nodes.
func (c *cluster) cutFrom(p *member, cut bool) {
	for _, other := range c.others(p) {
		p.link(other, func(l *link) { l.Cut = cut })
	}
}

// cutTo cuts or heals the connections that other nodes open to p.
func (c *cluster) cutTo(p *member, cut bool) {
	for _, other := range c.others(p) {
		other.link(p, func(l *link) { l.Cut = cut })
	}
}
