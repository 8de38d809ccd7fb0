package main

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// The scenarios in this file use the nodes' failpoints to time several faults precisely. Independent random
// faults would coincide in these ways too rarely.

// compactDuringStall makes the leader compact its log while a follower's response to a large batch
// is overdue. The leader then sends a snapshot of entries that the follower has.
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
	// Make the leader take a snapshot that starts before the batch is sent and ends afterwards. The trap
	// also delays any following snapshot.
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

// supersedeLeader isolates the leader just before it proposes an entry, and blocks the proposal until the
// node has stored a later term. The new leader's messages reach the node with a delay.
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
		// Let the write of the new term finish.
		n.sleep(time.Microsecond)
		return nil
	})(stepTimeout)
	return nil
}

// orphanEntry deposes the leader while it has an entry that no other node has. The old leader rejects all
// messages until the new leader, whose disk is slow, has stored its first entry. The new leader therefore
// backs off, and commits its first entry while it is preparing a message that lacks that entry.
func (s *simulator) orphanEntry(c *cluster, _ *member, r *rand.Rand) error {
	leader := c.leader()
	// Run only one such fault at a time, because a second would make the node reject messages for longer.
	if leader == nil || !s.orphaning.TryLock() {
		return nil
	}
	defer s.orphaning.Unlock()
	traps := &s.machine(leader.config.ID).traps
	// A longer delay would make the new leader transfer its leadership.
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

// awaitVote waits until one of nodes is granted a vote, and calls action at that failpoint. It gives up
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

// longOutage isolates all nodes from each other just after p has stored an entry, so that the entry is
// applied only after the outage. The outage lasts longer than the tolerated error of the store's clock.
func (s *simulator) longOutage(c *cluster, p *member, r *rand.Rand) error {
	cutAll := func(cut bool) {
		for _, one := range c.nodes {
			c.cutFrom(one, cut)
		}
	}
	defer cutAll(false)
	// Wait for a few appends. If the outage began before the first records of a term were applied, the
	// store's clock would be allowed to fall behind. See docs/decisions/0008-store-time.md.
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

// replaceFounder restores the cluster on p, and then wipes p. While p rejoins, it is isolated at the moment
// when it has only a snapshot, which may still name p as the only voter.
func (s *simulator) replaceFounder(c *cluster, p *member, r *rand.Rand) error {
	if err := inOrder(func() error { return loseMajority(c, p, r) }, c.waitReady, p.kill, p.wipe); err != nil {
		return err
	}
	// Delay the snapshot's restore, so that the node joins in the meantime.
	defer s.machine(p.config.ID).traps.add(failpoint.BeforeRestore, delay(500*time.Millisecond))()
	return s.isolateAt(c, p, failpoint.AfterRestore, r, p.start)
}

// isolateAt calls begin, and cuts all links of p for a while when p reaches the failpoint step.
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
