package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// fault is a kind of fault. Its inject function starts the fault, lets it last for some time, and heals it.
type fault struct {
	name string
	// exclusive marks a fault that takes away a node's data or its vote. The cluster must be healthy before
	// such a fault starts, and again before the run continues. benign marks a fault that only causes
	// delays. Only benign faults are allowed to overlap with an exclusive fault.
	exclusive, benign bool
	// alone is set if no other fault, not even a benign fault, may overlap with this fault.
	alone bool
	// needs reports whether the fault can run on a cluster of the given size and kind. If it is nil, any
	// cluster will do.
	needs  func(nodes int, elastic bool) bool
	inject func(c *cluster, victim *member, r *rand.Rand) error
}

// faults lists the faults that every platform supports.
var faults = []fault{
	{name: "kill", inject: func(_ *cluster, p *member, r *rand.Rand) error {
		return restartAfter(p, r, p.kill, nothing)
	}},
	{name: "stop", inject: func(_ *cluster, p *member, r *rand.Rand) error {
		return restartAfter(p, r, p.stop, nothing)
	}},
	{name: "midway", inject: restartMidway},
	{name: "drafts", inject: interruptDrafts},
	{name: "abort", inject: abortStatements},
	{name: "rush", inject: rush},
	{name: "pause", inject: pauseNode},
	{name: "cut", benign: true, inject: network(
		func(l *link, _ *rand.Rand) { l.Cut = true },
		func(l *link) { l.Cut = false },
	)},
	{name: "slow", benign: true, inject: network(func(l *link, r *rand.Rand) {
		l.Delay, l.Rate = time.Duration(r.IntN(200))*time.Millisecond, 50_000<<r.IntN(8)
	}, func(l *link) { l.Delay, l.Rate = 0, 0 })},
	{name: "late", benign: true, inject: network(func(l *link, r *rand.Rand) {
		l.Late = choose(r, 100*time.Millisecond, time.Second, 7*time.Second)
	}, func(l *link) { l.Late = 0 })},
	{name: "halfopen", inject: network(
		func(l *link, r *rand.Rand) {
			l.Generation++
			l.Duplicate = r.IntN(2) == 0
		},
		func(l *link) { l.Duplicate = false },
	)},
	{name: "disk", inject: fillDisk},
	{name: "clock", inject: setClock},
	{name: "leader", inject: moveLeader},
	{name: "download", inject: func(_ *cluster, p *member, _ *rand.Rand) error { p.downloadBackup(); return nil }},
	{name: "mistake", inject: makeMistake},
	{name: "stranger", inject: startStranger},
	{name: "garbage", benign: true, inject: sendGarbage},
	{name: "malformed", benign: true, inject: sendMalformed},
	{name: "move", exclusive: true, inject: moveAddress},
	{name: "swap", exclusive: true, inject: swapAddresses},
	{name: "clocks", exclusive: true, inject: setMostClocks},
	{name: "all", exclusive: true, inject: func(c *cluster, _ *member, r *rand.Rand) error {
		return killAll(c, r, func(*member) error { return nil })
	}},
	{name: "wipe", exclusive: true, inject: func(_ *cluster, p *member, r *rand.Rand) error {
		return restartAfter(p, r, p.kill, p.wipe)
	}},
	{name: "copy", exclusive: true, inject: oldCopy},
	{name: "flip", exclusive: true, inject: damage(func(content []byte, r *rand.Rand) []byte {
		content[r.IntN(len(content))] ^= 1 << r.IntN(8)
		return content
	})},
	{name: "tear", exclusive: true, inject: damage(func(content []byte, r *rand.Rand) []byte {
		return content[:len(content)-1-r.IntN(min(len(content), 5000))]
	})},
	{name: "amnesia", exclusive: true, inject: amnesia},
	{name: "truncate", exclusive: true, inject: truncateLog},
	{name: "unmount", exclusive: true, inject: unmountMajority},
	{name: "member", exclusive: true, needs: static, inject: joinAndLeave},
	{name: "remove", exclusive: true, needs: static, inject: leaveAndReturn},
	{name: "return", exclusive: true, needs: static, inject: returnByJoin},
	{name: "demote", exclusive: true, needs: static, inject: demote},
	{name: "full", exclusive: true, inject: fillAll},
	{name: "full-start", exclusive: true, inject: startOnFullDisks},
	{name: "lost-majority", exclusive: true, inject: loseMajority},
	{name: "restore", exclusive: true, inject: loseAll},
}

// static reports whether the cluster is not elastic, so that only an operator changes its members.
func static(_ int, elastic bool) bool { return !elastic }

// scaledUp reports whether the cluster is elastic and has additional nodes besides its founders. In an
// elastic cluster, the founders are permanent members, while additional nodes join when they start and leave
// when they stop.
func scaledUp(nodes int, elastic bool) bool { return elastic && nodes > founders }

func choose[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

func nothing() error { return nil }

// each calls do for each node, and stops at the first error.
func each(nodes []*member, do func(*member) error) error {
	for _, p := range nodes {
		if err := do(p); err != nil {
			return err
		}
	}
	return nil
}

// linger lets a fault last for a random time. It usually sleeps for less than half a second. Sometimes it
// sleeps for up to four seconds, which is long enough for leases, such as the TTL of a client's lock, to
// expire.
func linger(r *rand.Rand) {
	longest := 500
	if r.IntN(3) == 0 {
		longest = 4000
	}
	time.Sleep(time.Duration(r.IntN(longest)) * time.Millisecond)
}

// restartAfter takes p down with the callback end, waits for a random time, calls whileDown, and starts p
// again.
func restartAfter(p *member, r *rand.Rand, end, whileDown func() error) error {
	if err := end(); err != nil {
		return err
	}
	linger(r)
	if err := whileDown(); err != nil {
		return err
	}
	return p.start()
}

// pauseNode stops a node with SIGSTOP for some time.
func pauseNode(_ *cluster, p *member, r *rand.Rand) error {
	if err := p.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	linger(r)
	return p.signal(syscall.SIGCONT)
}

// network returns a fault that degrades the links between a node and its peers, and later heals them.
// Sometimes it affects only one peer, or only the connections that the node has opened.
func network(degrade func(l *link, r *rand.Rand), heal func(*link)) func(*cluster, *member, *rand.Rand) error {
	return func(c *cluster, p *member, r *rand.Rand) error {
		half := r.IntN(3) == 0
		others := c.others(p)
		if len(others) > 1 && r.IntN(3) == 0 {
			others = []*member{choose(r, others...)}
		}
		change := func(how func(*link)) {
			for _, other := range others {
				p.link(other, how)
				if !half {
					other.link(p, how)
				}
			}
		}
		change(func(l *link) { degrade(l, r) })
		linger(r)
		change(heal)
		return nil
	}
}

// fillDisk leaves so little space for a node that it must refuse writes.
func fillDisk(c *cluster, p *member, r *rand.Rand) error {
	c.limitSpace(p, lowSpace)
	linger(r)
	c.unlimitSpace(p)
	return nil
}

// fillAll leaves all nodes with little free disk space. The nodes must then refuse writes that grow the
// store, but accept deletes. To check this without changing any data, fillAll sends a put whose condition
// cannot hold, and deletes a key that does not exist.
func fillAll(c *cluster, p *member, r *rand.Rand) error {
	for _, one := range c.nodes {
		c.limitSpace(one, lowSpace)
		defer c.unlimitSpace(one)
	}
	never := uint64(1 << 40)
	err := eventually(recoveryTimeout, "a write to be refused on full disks", func(ctx context.Context) error {
		_, _, err := p.Put(ctx, "absent", harness.Put{Value: json.RawMessage("1"), IfRevision: &never})
		var f *harness.Failure
		if !errors.As(err, &f) || f.Status != http.StatusInsufficientStorage {
			return fmt.Errorf("it answers %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	linger(r)
	return eventually(recoveryTimeout, "a delete on full disks", func(ctx context.Context) error {
		_, _, err := p.Delete(ctx, "absent")
		return err
	})
}

// startOnFullDisks restarts all nodes with so little free space that they accept no writes. They
// must still elect a leader and serve reads.
func startOnFullDisks(c *cluster, _ *member, r *rand.Rand) error {
	for _, one := range c.nodes {
		defer c.unlimitSpace(one)
	}
	err := killAll(c, r, func(one *member) error {
		c.limitSpace(one, fullSpace)
		return nil
	})
	if err != nil {
		return err
	}
	return eventually(recoveryTimeout, "a read on full disks", func(ctx context.Context) (err error) {
		// It is enough if any one node serves the read. A node that was far behind has no disk space to catch
		// up, and so cannot serve a linearizable read.
		for _, one := range c.nodes {
			_, err = one.Do(ctx, http.MethodGet, "/v1/state?limit=1&consistency=linearizable", nil, nil)
			if err == nil {
				break
			}
		}
		return err
	})
}

// setClock restarts p with a clock that is an hour off, and later with the correct time.
func setClock(c *cluster, p *member, r *rand.Rand) error {
	// Only one clock may be wrong at a time here. setMostClocks covers several wrong clocks.
	if !c.skewed.TryLock() {
		return restartAfter(p, r, p.kill, nothing)
	}
	defer c.skewed.Unlock()
	// Shortly after a restore or a reboot, the cluster takes its time from the majority of the nodes' clocks.
	// The nodes might still remember the wrong clock that an earlier fault gave to c.lastSkewed. If p's clock
	// were wrong too, the two wrong clocks could form a majority. In that case, restart p without changing
	// its clock.
	if c.trustsClocks() && c.lastSkewed != nil && c.lastSkewed != p {
		return restartAfter(p, r, p.kill, nothing)
	}
	c.lastSkewed = p
	p.config.Skew = time.Hour
	if r.IntN(2) == 0 {
		p.config.Skew = -time.Hour
	}
	if err := restartAfter(p, r, p.kill, nothing); err != nil {
		return err
	}
	linger(r)
	p.config.Skew = 0
	return restartAfter(p, r, p.kill, nothing)
}

// trustsClocks reports whether the last restore or reboot was less than ten minutes ago. During that period,
// the clock that the cluster maintains (the store's time) may follow the majority of the nodes' wall clocks.
// See docs/decisions/0008-store-time.md.
func (c *cluster) trustsClocks() bool {
	at := c.rebooted.Load()
	return at != nil && time.Since(*at) < 10*time.Minute
}

// setMostClocks restarts all nodes except p, one at a time, with clocks that are an hour off, and later
// with the correct time.
func setMostClocks(c *cluster, p *member, r *rand.Rand) error {
	if c.trustsClocks() {
		return nil
	}
	skew := time.Hour
	if r.IntN(2) == 0 {
		skew = -time.Hour
	}
	for _, skew := range []time.Duration{skew, 0} {
		for _, wrong := range c.others(p) {
			wrong.config.Skew = skew
			if err := restartAfter(wrong, r, wrong.kill, nothing); err != nil {
				return err
			}
		}
		if err := moveLeader(c, p, r); err != nil {
			return err
		}
		linger(r)
	}
	return nil
}

// killAll kills all nodes at once, calls whileDown for each, and starts them.
func killAll(c *cluster, r *rand.Rand, whileDown func(*member) error) error {
	for _, p := range c.nodes {
		if err := p.signal(syscall.SIGKILL); err != nil {
			return err
		}
	}
	for _, p := range c.nodes {
		<-p.done
		if err := whileDown(p); err != nil {
			return err
		}
	}
	for _, i := range r.Perm(len(c.nodes)) {
		linger(r)
		if err := c.nodes[i].start(); err != nil {
			return err
		}
	}
	return nil
}

// pickFaults selects the faults with the given names, one of which may be livenessName. If names is empty, it selects all
// faults and the liveness phase.
func (p *plan) pickFaults(all []fault, names []string) error {
	if len(names) == 0 {
		p.Faults, p.Liveness = all, true
		return nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(f fault) bool { return f.name == name })
		switch {
		case name == livenessName:
			p.Liveness = true
		case i < 0:
			return fmt.Errorf("there is no fault %q here", name)
		default:
			p.Faults = append(p.Faults, all[i])
		}
	}
	return nil
}
