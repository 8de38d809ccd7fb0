package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// A step is a failpoint that a node passes. blockingSteps lists the steps at which a fault can delay the
// node, fallibleSteps those at which it can inject an error, and allSteps those at which it can crash the
// node.
var (
	blockingSteps = []failpoint.Name{
		failpoint.BeforePropose, failpoint.BeforeReceive,
		failpoint.BeforeAppend, failpoint.AfterAppend, failpoint.BeforeRead,
		failpoint.BeforeApply, failpoint.BeforePersist, failpoint.BeforeRestore, failpoint.AfterRestore,
	}
	fallibleSteps = []failpoint.Name{
		failpoint.BeforeSync, failpoint.StableWrite,
		failpoint.BeforePersist, failpoint.BeforeLink, failpoint.BeforeCommit,
	}
	allSteps = slices.Concat(blockingSteps, fallibleSteps, []failpoint.Name{
		failpoint.BeforeWrite, failpoint.AfterSync, failpoint.AfterTruncate,
		failpoint.VoteRequested, failpoint.VoteGranted,
	})
)

// A trap is an action that runs whenever a node reaches a certain failpoint.
type trap struct {
	step   failpoint.Name
	action func(*simNode) error
}

// traps holds the traps that are set on one machine.
type traps struct {
	mu  sync.Mutex
	set []*trap // copied on write
}

// add makes action run whenever the node reaches the given failpoint, until the returned function is
// called.
func (t *traps) add(step failpoint.Name, action func(*simNode) error) (remove func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	added := &trap{step, action}
	t.set = append(slices.Clip(t.set), added)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.set = slices.DeleteFunc(slices.Clone(t.set), func(other *trap) bool { return other == added })
	}
}

// once is like traps.after, but ignores a random number of visits to the failpoint, from 0 to 3, before it
// runs action.
func (t *traps) once(
	step failpoint.Name, r *rand.Rand, action func(*simNode) error,
) (wait func(timeout time.Duration)) {
	return t.after(r.IntN(1<<r.IntN(3)), step, action)
}

// after makes action run once when the node reaches the given failpoint. The argument skip is the number of
// visits to ignore first. The returned function waits for the action to finish and unregisters it. It gives
// up if the action has not begun within timeout.
func (t *traps) after(skip int, step failpoint.Name, action func(*simNode) error) (wait func(timeout time.Duration)) {
	var mu sync.Mutex
	sprung := make(chan struct{})
	remove := t.add(step, func(n *simNode) error {
		mu.Lock()
		skip--
		due := skip == -1
		mu.Unlock()
		if !due {
			return nil
		}
		defer close(sprung)
		return action(n)
	})
	return func(timeout time.Duration) {
		defer remove()
		select {
		case <-sprung:
		case <-time.After(timeout):
			mu.Lock()
			begun := skip < 0
			skip = -1
			mu.Unlock()
			if begun {
				<-sprung
			}
		}
	}
}

// spring runs the actions that are registered for the given failpoint. At a failpoint where the node is
// allowed to block, it also adds a random delay, which varies the interleaving of goroutines.
func (t *traps) spring(n *simNode, step failpoint.Name) (err error) {
	t.mu.Lock()
	set := t.set
	t.mu.Unlock()
	for _, trap := range set {
		if trap.step == step {
			err = errors.Join(err, trap.action(n))
		}
	}
	switch d := n.simulator.delays; {
	case step == failpoint.BeforePersist && d.Snapshot > 0:
		task.Sleep(n.alive, rand.N(d.Snapshot))
	case d.Step > 0 && rand.IntN(4) == 0 && slices.Contains(blockingSteps, step):
		task.Sleep(n.alive, rand.N(d.Step))
	}
	return err
}

// faults returns the faults that only a simulation can inject.
func (s *simulator) faults() []fault {
	return []fault{
		{name: "crash", inject: func(_ *cluster, p *member, r *rand.Rand) error {
			return s.crashAtStep(p, r, choose(r, allSteps...), nothing)
		}},
		{name: "power", inject: s.cutPower},
		// The vacuum fault is limited to simulations. It memory-maps files, which would hang on the FUSE
		// disks of nodes that run as real processes.
		{name: "vacuum", inject: vacuumOffline},
		{name: "io-error", inject: s.failStep},
		{name: "tight", inject: s.tightenDisks},
		{name: "low-install", inject: installOnLowDisk},
		{name: "export", exclusive: true, alone: true, inject: exportOnTightDisk},
		{name: "no-links", benign: true, inject: s.failLinks},
		{name: "no-files", benign: true, inject: s.exhaustFiles},
		{name: "slow-step", benign: true, inject: s.slowStep},
		{name: "stall", benign: true, inject: s.stallStep},
		{name: "compact", benign: true, inject: s.compactDuringStall},
		{name: "depose", inject: s.deposeLeader},
		{name: "supersede", inject: s.supersedeLeader},
		{name: "orphan", inject: s.orphanEntry},
		{name: "outage", exclusive: true, inject: s.longOutage},
		{name: "founder", exclusive: true, inject: s.replaceFounder},
		{name: "scale", exclusive: true, needs: scaledUp, inject: scale},
		{name: "lost-founders", exclusive: true, needs: scaledUp, inject: loseFounders},
		{name: "restore-at-start", exclusive: true, inject: restoreAtStart},
		{name: "missing", exclusive: true, inject: s.missVolume},
		{name: "twin", exclusive: true, inject: runCopy},
		{name: "replace", exclusive: true, inject: replaceRunning},
	}
}

// stepTimeout is how long a fault waits for a node to reach a failpoint.
const stepTimeout = 1500 * time.Millisecond

// atStep runs action when p reaches the failpoint step, and then restarts p. Sometimes it also restarts p
// beforehand, because some failpoints are reached only while a node catches up.
func (s *simulator) atStep(
	p *member, r *rand.Rand, step failpoint.Name, action func(*simNode) error, whileDown func() error,
) error {
	restart := r.IntN(3) == 0
	if restart {
		if err := p.kill(); err != nil {
			return err
		}
		linger(r)
	}
	wait := s.machine(p.config.ID).traps.once(step, r, action)
	if restart {
		if err := p.start(); err != nil {
			return err
		}
	}
	wait(stepTimeout)
	// Give the node time to react to an injected error.
	time.Sleep(rand.N(50 * time.Millisecond))
	return restartAfter(p, r, func() error { p.killIfUp(); return nil }, whileDown)
}

func (s *simulator) crashAtStep(p *member, r *rand.Rand, step failpoint.Name, whileDown func() error) error {
	return s.atStep(p, r, step, func(n *simNode) error { n.crash(); return nil }, whileDown)
}

// failStep makes one write or sync fail.
func (s *simulator) failStep(_ *cluster, p *member, r *rand.Rand) error {
	return s.atStep(p, r, choose(r, fallibleSteps...), func(*simNode) error { return syscall.EIO }, nothing)
}

// failLinks makes a node's file system refuse hard links for a while, so that its snapshots must
// copy files.
func (s *simulator) failLinks(_ *cluster, p *member, r *rand.Rand) error {
	defer s.machine(p.config.ID).traps.add(failpoint.BeforeLink, func(*simNode) error { return syscall.EMLINK })()
	linger(r)
	linger(r)
	return nil
}

// exhaustFiles leaves a node no file descriptors to accept connections from its peers for a while.
func (s *simulator) exhaustFiles(_ *cluster, p *member, r *rand.Rand) error {
	exhausted := &s.machine(p.config.ID).exhausted
	exhausted.Store(true)
	defer exhausted.Store(false)
	linger(r)
	return nil
}

// cutPower crashes p after p has written to its log, but before the fsync. It then picks one of two cases:
//
//   - The machine reboots at once, which may lose the write.
//   - Only the process restarts, and finds the write in the page cache. The machine reboots later.
func (s *simulator) cutPower(c *cluster, p *member, r *rand.Rand) error {
	m := s.machine(p.config.ID)
	reboot := func() error {
		m.booted = time.Now()
		c.rebooted.Store(new(m.booted))
		for _, other := range c.others(p) {
			other.link(p, func(l *link) { l.Generation++ })
		}
		return errors.Join(m.cache.drop(r), os.RemoveAll(filepath.Join(p.config.Dir, "raft", "applied")))
	}
	if r.IntN(2) == 0 {
		return s.crashAtStep(p, r, failpoint.BeforeSync, reboot)
	}
	if err := s.crashAtStep(p, r, failpoint.BeforeSync, nothing); err != nil {
		return err
	}
	linger(r)
	return restartAfter(p, r, p.kill, reboot)
}

// block returns a trap action that sleeps for d.
func block(d time.Duration) func(*simNode) error {
	return func(n *simNode) error {
		task.Sleep(n.alive, d)
		return nil
	}
}

// delay returns a trap action that sleeps for a random time up to longest.
func delay(longest time.Duration) func(*simNode) error {
	return func(n *simNode) error {
		task.Sleep(n.alive, rand.N(longest))
		return nil
	}
}

// slowStep delays p whenever it passes one randomly chosen failpoint, as a slow disk or a busy CPU would.
func (s *simulator) slowStep(_ *cluster, p *member, r *rand.Rand) error {
	longest := choose(r, 5*time.Millisecond, 50*time.Millisecond, 500*time.Millisecond)
	defer s.machine(p.config.ID).traps.add(choose(r, blockingSteps...), delay(longest))()
	linger(r)
	linger(r)
	return nil
}

// stallStep blocks p twice at one failpoint. The first stall makes p fall behind, so that the leader then
// sends it a large batch of entries. The second stall may outlast Raft's timeout, so that the leader misses
// p's response to that batch.
func (s *simulator) stallStep(_ *cluster, p *member, r *rand.Rand) error {
	traps, step := &s.machine(p.config.ID).traps, choose(r, choose(r, blockingSteps...), failpoint.AfterAppend)
	defer traps.add(failpoint.BeforeApply, delay(choose(r, time.Microsecond, 20*time.Millisecond)))()
	for _, longest := range []time.Duration{2 * time.Second, 8 * time.Second} {
		d := between(r, 0, longest)
		traps.once(step, r, block(d))(stepTimeout + d)
	}
	return nil
}
