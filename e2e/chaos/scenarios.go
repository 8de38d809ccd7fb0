package main

import (
	"math/rand/v2"
	"sync"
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
	cut := func(cut bool) {
		for _, other := range c.others(p) {
			p.link(other, func(l *link) { l.Cut = cut })
			other.link(p, func(l *link) { l.Cut = cut })
		}
	}
	defer cut(false)
	wait := s.machine(p.config.ID).traps.after(0, step, func(*simNode) error { cut(true); return nil })
	err := begin()
	wait(stepTimeout)
	time.Sleep(between(r, 300*time.Millisecond, 2*time.Second))
	return err
}
