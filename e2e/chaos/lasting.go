package main

import (
	"syscall"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// A lastingFault is a fault that stays in place until the liveness phase heals it. Its name describes the node that has
// it. If begin fails, there is nothing to heal.
type lastingFault struct {
	name  string
	begin func(target) (heal func() error, err error)
}

// A target is the node that a lastingFault hits.
type target struct {
	*member
	cluster *cluster
	// peers holds the nodes whose links with the target the fault may change.
	peers []*member
}

// These faults keep a node from doing its part.
var (
	dead      = lastingFault{"dead", target.stayDown}
	frozen    = lastingFault{"frozen", target.freeze}
	cutOff    = lastingFault{"cut off", target.cutBothWays}
	mute      = lastingFault{"unable to connect", target.cutOutgoing}
	deaf      = lastingFault{"deaf to connections", target.cutIncoming}
	refusing  = lastingFault{"refusing connections", target.refuseIncoming}
	estranged = lastingFault{"cut off from one peer", target.cutFromFirstPeer}
	diskFull  = lastingFault{"on a full disk", leaving(fullSpace)}
	stalled   = lastingFault{"on a stalled disk", target.stallSyncs}
	wiped     = lastingFault{"wiped", target.restartEmpty}
	unmounted = lastingFault{"without its volume", target.restartUnmounted}
)

// These faults are handicaps, with which a node must still do its part.
var (
	thinLinks = lastingFault{"on thin links", target.throttle}
	tightDisk = lastingFault{"on a tight disk", leaving(tightSpace)}
	shortDisk = lastingFault{"on a short disk", leaving(shortSpace)}
)

const (
	// thinRate is the bandwidth of a thin link in bytes per second, which is 20 Mbit/s.
	thinRate = 20e6 / 8
	// shortSpace is so little free space that a snapshot from the leader fits only by using the reserve.
	shortSpace = space.Reserve
)

// infallible adapts a function that heals a fault and cannot fail.
func infallible(heal func()) func() error {
	return func() error {
		heal()
		return nil
	}
}

func (t target) stayDown() (func() error, error) { return t.start, t.kill() }

func (t target) freeze() (func() error, error) {
	resume := func() error { return t.signal(syscall.SIGCONT) }
	return resume, t.signal(syscall.SIGSTOP)
}

func (t target) restartEmpty() (func() error, error) {
	return t.cluster.syncDisks, inOrder(t.kill, t.wipe, t.start)
}

func (t target) restartUnmounted() (func() error, error) {
	mount := func() error { return inOrder(t.kill, t.attach, t.cluster.syncDisks, t.start) }
	return mount, inOrder(t.kill, t.detach, t.start)
}

// A direction selects connections by the node that opens them.
type direction int

const (
	outgoing direction = 1 << iota
	incoming
)

// degrade calls set with true for the links between t and its peers. The returned function calls it with false.
func (t target) degrade(d direction, set func(l *link, faulty bool)) (heal func() error) {
	setAll := func(faulty bool) {
		change := func(l *link) { set(l, faulty) }
		for _, peer := range t.peers {
			if d&outgoing != 0 {
				t.link(peer, change)
			}
			if d&incoming != 0 {
				peer.link(t.member, change)
			}
		}
	}
	setAll(true)
	return infallible(func() { setAll(false) })
}

func setCut(l *link, cut bool) { l.Cut = cut }

func (t target) cutBothWays() (func() error, error) { return t.degrade(outgoing|incoming, setCut), nil }

func (t target) cutOutgoing() (func() error, error) { return t.degrade(outgoing, setCut), nil }

func (t target) cutIncoming() (func() error, error) { return t.degrade(incoming, setCut), nil }

func (t target) cutFromFirstPeer() (func() error, error) {
	t.peers = t.peers[:1]
	return t.cutBothWays()
}

func (t target) refuseIncoming() (func() error, error) {
	return t.degrade(incoming, func(l *link, refused bool) { l.Refused = refused }), nil
}

func (t target) throttle() (func() error, error) {
	heal := t.degrade(outgoing|incoming, func(l *link, thin bool) {
		l.Rate = 0
		if thin {
			l.Rate = thinRate
		}
	})
	return heal, nil
}

// leaving returns a fault that leaves the given free space on the target's disk.
func leaving(free uint64) func(target) (func() error, error) {
	return func(t target) (func() error, error) {
		t.cluster.limitSpace(t.member, free)
		return infallible(func() { t.cluster.unlimitSpace(t.member) }), nil
	}
}

// stallSyncs needs a disk from package disk.
func (t target) stallSyncs() (func() error, error) {
	end := t.cluster.disks[t.config.ID].Stall()
	return infallible(func() { end(false) }), nil
}

// stallAt returns a fault that blocks a simulated node whenever it reaches the given step.
func (s *simulator) stallAt(step failpoint.Name) lastingFault {
	begin := func(t target) (func() error, error) {
		healed := make(chan struct{})
		remove := s.machine(t.config.ID).traps.add(step, func(n *simNode) error {
			select {
			case <-healed:
			case <-n.alive.Done():
			}
			return nil
		})
		heal := func() {
			remove()
			close(healed)
		}
		return infallible(heal), nil
	}
	return lastingFault{"stalled at " + string(step), begin}
}

func (s *simulator) stalls(*cluster) []lastingFault {
	return []lastingFault{s.stallAt(failpoint.BeforeAppend), s.stallAt(failpoint.BeforeApply)}
}

func (processes) stalls(c *cluster) []lastingFault {
	if len(c.disks) == 0 {
		return nil
	}
	return []lastingFault{stalled}
}
