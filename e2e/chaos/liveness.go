package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/replication/consensus"
)

// The ordinary faults are healed before a run asks for progress, so they cannot show a cluster that waits for a node
// which never returns. The liveness phase heals only a bare majority of the voters, and requires writes from it while
// the other voters keep their faults.

const (
	// livenessName selects the liveness phase in a list of faults, and counts the phases in a report.
	livenessName = "liveness"
	// livenessPeriod is how long ordinary faults are injected before each liveness phase.
	livenessPeriod = 30 * time.Second
	// longestStage limits each pause of a phase. It is longer than Raft's timeouts and the patience of a stalled leader.
	longestStage = 6 * time.Second
)

// phase is one liveness phase.
type phase struct {
	run     *run
	cluster *cluster
	random  *rand.Rand
	// began is the start of the phase, and healed is when the passing faults ended.
	began, healed time.Time

	majority, minority []*member
	// sound holds the nodes of the majority that have no fault yet, and would keep their votes if they had one.
	sound []*member
	// thin and short say whether a node of the majority has thinLinks or a shortDisk.
	thin, short bool

	// passing holds the faults that end before the majority must write, and permanent those that last to the end.
	passing, permanent cures
}

// cures holds the functions that heal a set of lasting faults.
type cures []func() error

// heal heals all faults, and empties the set.
func (c *cures) heal() (err error) {
	for _, cure := range *c {
		err = errors.Join(err, cure())
	}
	*c = nil
	return err
}

// checkLiveness runs a liveness phase. All nodes are ready voters before it begins, and again after it has succeeded.
func (r *run) checkLiveness() error {
	if err := r.cluster.waitReady(); err != nil {
		return err
	}
	r.report.Faults[livenessName]++
	// The phase has its own random source, so that its choices do not depend on how many faults have preceded it.
	stream := 3<<32 + uint64(r.report.Faults[livenessName])
	ph := &phase{run: r, cluster: r.cluster, random: rand.New(rand.NewPCG(r.Seed, stream)), began: time.Now()}
	injure := ph.injureAtRandom
	if ph.suitsOversized() {
		injure = ph.supersedeOversized
	} else if ph.oneIn(8) {
		injure = ph.unmountAfterDeaths
	} else if ph.oneIn(7) {
		injure = ph.unmountBesideFullDisks
	}
	// Writes are required twice, because the first may succeed before the nodes have reacted to a fault.
	err := inOrder(ph.divide, injure, ph.healMajority, ph.requireWrites, ph.pause, ph.requireWrites)
	r.logf("liveness: all nodes are healed")
	if err := errors.Join(err, ph.passing.heal(), ph.permanent.heal()); err != nil {
		return err
	}
	return r.cluster.waitReady()
}

func (ph *phase) oneIn(n int) bool { return ph.random.IntN(n) == 0 }

// pause lets the faults act for a random time.
func (ph *phase) pause() error {
	time.Sleep(between(ph.random, 0, longestStage))
	return nil
}

// divide chooses the majority. More often than not, it leaves out the leader.
func (ph *phase) divide() error {
	leader, err := ph.cluster.awaitLeader()
	if err != nil {
		return err
	}
	nodes := ph.cluster.others(leader)
	ph.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	size := len(ph.cluster.nodes)/2 + 1
	place := len(nodes)
	if ph.oneIn(3) {
		place = size - 1
	}
	nodes = slices.Insert(nodes, place, leader)
	ph.majority, ph.minority = nodes[:size], nodes[size:]
	ph.sound = slices.DeleteFunc(slices.Clone(ph.majority), (*member).transient)
	ph.run.logf("liveness: the majority is %v, and %v leads", ph.majority, leader)
	return nil
}

// takeSound removes a node from ph.sound and returns it. It returns nil if there is none, or if all voters are needed
// for a majority.
func (ph *phase) takeSound() *member {
	if len(ph.sound) == 0 || len(ph.minority) == 0 {
		return nil
	}
	p := ph.sound[0]
	ph.sound = ph.sound[1:]
	return p
}

// inflict begins the fault f on p, and adds its cure to set. On a node of the majority, f changes only links within the
// majority, so that its cure does not reconnect the minority.
func (ph *phase) inflict(set *cures, f lastingFault, p *member) error {
	peers := slices.Clone(ph.majority)
	if slices.Contains(ph.minority, p) {
		peers = append(peers, ph.minority...)
	}
	ph.run.logf("liveness: %v is %s", p, f.name)
	cure, err := f.begin(target{member: p, cluster: ph.cluster, peers: without(peers, p)})
	if err != nil {
		return err
	}
	*set = append(*set, cure)
	return nil
}

// injureAtRandom gives each node of the minority a permanent fault. Before that, a node of the majority usually falls
// behind or gets a handicap. Afterwards, another may have a passing fault, which disrupts the failover.
func (ph *phase) injureAtRandom() error {
	if err := ph.weaken(); err != nil {
		return err
	}
	stalls := ph.cluster.platform.stalls(ph.cluster)
	permanent := []lastingFault{dead, dead, frozen, cutOff, mute, deaf, refusing, estranged, diskFull, wiped}
	permanent = append(permanent, stalls...)
	for _, p := range ph.minority {
		if err := ph.inflict(&ph.permanent, choose(ph.random, permanent...), p); err != nil {
			return err
		}
	}
	if p := ph.takeSound(); p != nil && ph.oneIn(2) {
		passing := append([]lastingFault{dead, frozen, cutOff, deaf}, stalls...)
		if err := ph.inflict(&ph.passing, choose(ph.random, passing...), p); err != nil {
			return err
		}
	}
	return choose(ph.random, ph.pause, ph.pause, nothing)()
}

// weaken gives one node of the majority any combination of a lag, thin links and little disk space.
func (ph *phase) weaken() error {
	p := ph.takeSound()
	if p == nil {
		return nil
	}
	if !ph.oneIn(3) {
		if err := ph.leaveBehind(p); err != nil {
			return err
		}
	}
	ph.thin = ph.oneIn(3)
	if ph.thin {
		if err := ph.inflict(&ph.permanent, thinLinks, p); err != nil {
			return err
		}
	}
	ph.short = ph.oneIn(2)
	switch {
	case ph.short:
		return ph.inflict(&ph.permanent, shortDisk, p)
	case ph.oneIn(3):
		return ph.inflict(&ph.permanent, tightDisk, p)
	}
	return nil
}

// leaveBehind kills p, and lets the other nodes write without it. They often write more than a small log holds, so that
// p will need a snapshot.
func (ph *phase) leaveBehind(p *member) error {
	if err := ph.inflict(&ph.passing, dead, p); err != nil {
		return err
	}
	if !ph.oneIn(4) {
		const writes, smallLog = 8, 1 << 20
		bytes := int(min(ph.cluster.tuning.LogBytes, smallLog))
		for range writes {
			if err := writeRefused(ph.minority[0], bytes/writes, recoveryTimeout); err != nil {
				return err
			}
		}
	}
	return ph.pause()
}

// unmountAfterDeaths kills the minority, and restarts a node of the majority without its volume. Too few voters remain
// to demote that node, so it is an intact voter again as soon as it has its volume back.
func (ph *phase) unmountAfterDeaths() error {
	for _, p := range ph.minority {
		if err := ph.inflict(&ph.permanent, dead, p); err != nil {
			return err
		}
	}
	linger(ph.random)
	return ph.unmount()
}

// unmountBesideFullDisks is like unmountAfterDeaths, but the minority still answers. Its disks are full, and it has
// missed more of the log than it would accept along with a demotion.
func (ph *phase) unmountBesideFullDisks() error {
	for _, p := range ph.minority {
		if err := ph.inflict(&ph.permanent, diskFull, p); err != nil {
			return err
		}
	}
	time.Sleep(longestStage) // The nodes measure their disks, and a full leader hands over.
	if err := writeRefused(ph.majority[0], 2*consensus.MaxOpeningBytes, recoveryTimeout); err != nil {
		return err
	}
	return ph.unmount()
}

// unmount restarts a node of the majority without its volume.
func (ph *phase) unmount() error {
	p := ph.takeSound()
	if p == nil {
		return nil
	}
	if err := ph.inflict(&ph.passing, unmounted, p); err != nil {
		return err
	}
	return ph.pause()
}

// healMajority ends the passing faults, and waits until the processes of the majority have started.
func (ph *phase) healMajority() error {
	ph.run.logf("liveness: the majority is healed")
	ph.healed = time.Now()
	if err := ph.passing.heal(); err != nil {
		return err
	}
	return each(ph.majority, (*member).waitStarted)
}
