package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// hello is the first call between two nodes, and is repeated every few seconds.
type hello struct {
	Start   start            `json:"start"`
	Address string           `json:"address"`
	Empty   bool             `json:"empty"`           // no configuration: not a member of anything
	Blank   bool             `json:"blank,omitempty"` // the log has only the founding configuration
	Seen    map[string]start `json:"seen"`            // the latest starts of others

	Founding string             `json:"founding,omitempty"` // hash of its list of founders
	Removed  map[string]removal `json:"removed,omitempty"`  // removed members
}

type helloReply struct {
	Start     start    `json:"start"` // of the node that answers
	Empty     bool     `json:"empty"`
	Holds     bool     `json:"holds"`          // it has data
	Member    bool     `json:"member"`         // the caller is a member
	Behind    bool     `json:"behind"`         // a later start of the caller is known
	Duplicate bool     `json:"twin"`           // another process runs with the caller's id
	Lost      bool     `json:"lost,omitempty"` // votes or entries of the node that answers are missing
	Wall      int64    `json:"wall"`           // see time
	Time      *Reading `json:"time"`

	Blank    bool               `json:"blank,omitempty"`
	Founding string             `json:"founding,omitempty"`
	Removed  map[string]removal `json:"removed,omitempty"`
}

func (r *Replica) serveHello(ctx context.Context, from string, h hello) (helloReply, error) {
	reply := helloReply{
		Start: r.identity.start(), Empty: len(r.servers()) == 0, Holds: r.identity.cluster().Known(), Member: r.isMember(from),
		Blank: r.blank(), Founding: r.foundingListHash(), Removed: r.identity.removals(), Lost: r.identity.get().Lost,
	}
	reply.setTime(r.cfg.Cluster.Clock())
	if reply.Duplicate = r.hasDuplicate(ctx, from, h.Start, h.Address); reply.Duplicate {
		return reply, nil
	}
	r.learnRemovals(h.Removed)
	r.founders.note(from, h.Start, (h.Empty || h.Blank) && r.foundsWith(h.Founding))
	if h.Empty {
		return reply, nil // it has promised nothing that it could have forgotten
	}
	ok, err := r.identity.observe(from, h.Start, h.Seen)
	if err != nil {
		return helloReply{}, err
	}
	reply.Behind = !ok
	if ok && h.Address != "" {
		r.addresses.set(from, h.Address)
	}
	r.transport.followers.forgot(raft.ServerID(from))
	return reply, nil
}

// hasDuplicate reports whether another process runs with the same node id: somebody
// has started a copy of its data directory.
func (r *Replica) hasDuplicate(ctx context.Context, id string, s start, addr string) bool {
	if last := r.identity.get().Peers[id]; last.Boot == 0 || last.Nonce == s.Nonce {
		return false
	}
	known, ok := r.lookup(id)
	if !ok || r.addresses.of(known) == addr {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	reply, err := callJSON[helloReply](ctx, r.peers, r.member(known), methodHello, r.hello())
	return err == nil && reply.Start.Nonce != s.Nonce
}

// errDuplicate refuses a node whose id another process uses.
func errDuplicate(id string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s: give this one a NODE_ID of its own. If it runs on a copy of that node's data, "+
		"stop one of them, or make a new cluster of the copy (kissvdb restore) with addresses of its own", id)
}

func (r *Replica) hello() hello {
	return hello{
		Start: r.identity.start(), Address: r.cfg.Network.Address, Empty: len(r.servers()) == 0, Blank: r.blank(),
		Seen: r.identity.get().Peers, Founding: r.foundingListHash(), Removed: r.identity.removals(),
	}
}

func (r *Replica) sayHello(m Member) (helloReply, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	sent := r.cfg.Cluster.Steady()
	reply, err := callJSON[helloReply](ctx, r.peers, m, methodHello, r.hello())
	if err != nil {
		return reply, err
	}
	r.learnRemovals(reply.Removed)
	if m.ID != "" { // else it is any node at that address
		r.clocks.set(m.ID, reply.time(), sent, r.cfg.Cluster.Steady())
		r.addresses.set(m.ID, m.Address)
		r.founders.note(m.ID, reply.Start, (reply.Empty || reply.Blank) && r.foundsWith(reply.Founding))
	}
	if reply.Duplicate {
		return reply, errors.Join(errDuplicate(r.cfg.ID), r.identity.markLost())
	}
	return reply, nil
}

// helloTimeout bounds a hello that delays something else.
const helloTimeout = 300 * time.Millisecond

// gossipPeriod is how often a running node says hello to the voters.
const gossipPeriod = 5 * time.Second

// gossipLoop exchanges clocks, addresses and boot numbers with the voters. The boot
// number increases whenever the log has grown, so that an older copy of the data
// directory is recognized when it is started.
func (r *Replica) gossipLoop() {
	tick := time.NewTicker(gossipPeriod)
	defer tick.Stop()
	shown := r.raft.LastIndex()
	for {
		if last := r.raft.LastIndex(); last != shown && r.confirmed.Load() {
			shown = last
			if err := r.identity.nextBoot(r.storage.Log.Last); err != nil {
				return // reported by the stable store
			}
		}
		if r.gossip(); !r.watchRivals(tick.C) {
			return
		}
	}
}

// announceStop increases the boot number a last time, so that a copy of the data
// directory that was taken while this node ran is recognized at once, and so is a log
// that loses its end.
func (r *Replica) announceStop(ctx context.Context) {
	if ctx.Err() != nil || !r.confirmed.Load() {
		return
	}
	if r.identity.nextBoot(r.storage.Log.Last) != nil || len(r.voters()) < 2 {
		return // an error is reported by the stable store
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	done := make(chan struct{})
	r.spawn(func() {
		defer close(done)
		r.gossip()
	})
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// helloResult is the outcome of one hello.
type helloResult struct {
	reply helloReply
	err   error
}

// helloAll says hello to several nodes in parallel.
func (r *Replica) helloAll(to []Member) []helloResult {
	answers := make([]helloResult, len(to))
	var wg sync.WaitGroup
	for i, m := range to {
		wg.Go(func() { answers[i].reply, answers[i].err = r.sayHello(m) })
	}
	wg.Wait()
	return answers
}

// gossip says hello to the other voters and to configured peers that are not members.
func (r *Replica) gossip() {
	var rivals sync.WaitGroup
	defer rivals.Wait()
	rivals.Go(r.probeRivals)
	others := r.otherVoters()
	answers := r.helloAll(others)
	r.noteMajority(others, answers)
	strange := 0
	for _, a := range answers {
		switch {
		case a.err == nil && a.reply.Behind && r.confirmed.Load():
			r.fail(fault.New(fault.Internal, "node %s has been started again elsewhere, or on an older copy of its folder: this process ends", r.cfg.ID))
		case a.err == nil && !a.reply.Member && !a.reply.Empty:
			strange++
		}
	}
	if r.confirmed.Load() {
		_ = r.inferRemoval(strange) // reported by the stable store
	}
}
