package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// hello is the first call between two nodes, and is repeated every few seconds.
type hello struct {
	Start   identity.Start            `json:"start"`
	Address string                    `json:"address"`
	Empty   bool                      `json:"empty"`           // no configuration: not a member of anything
	Blank   bool                      `json:"blank,omitempty"` // the log has only the founding configuration
	Seen    map[string]identity.Start `json:"seen"`            // the latest starts of others

	Founding string                      `json:"founding,omitempty"` // hash of its list of founders
	Removed  map[string]identity.Removal `json:"removed,omitempty"`  // removed members
}

type helloReply struct {
	Start     identity.Start `json:"start"` // of the node that answers
	Empty     bool           `json:"empty"`
	Holds     bool           `json:"holds"`          // it has data
	Member    bool           `json:"member"`         // the caller is a member
	Behind    bool           `json:"behind"`         // a later start of the caller is known
	Duplicate bool           `json:"twin"`           // another process runs with the caller's id
	Lost      bool           `json:"lost,omitempty"` // votes or entries of the node that answers are missing
	Wall      int64          `json:"wall"`           // Unix ns, for version 0.1
	Time      *Reading       `json:"time"`

	Blank    bool                        `json:"blank,omitempty"`
	Founding string                      `json:"founding,omitempty"`
	Removed  map[string]identity.Removal `json:"removed,omitempty"`
}

const (
	helloTimeout = 300 * time.Millisecond // of a hello that delays something else
	gossipPeriod = 5 * time.Second        // how often a running node says hello to the voters
)

// Gossip exchanges hellos with other nodes: boot numbers, tombstones, addresses and clocks. It
// ends the process if a later start of this node is known. It is safe for concurrent use.
type Gossip struct {
	cfg      *Config
	founders founders
	clocks   clocks
	rivals   reason // see Rivals
	noQuorum reason // see NoQuorum
}

// NewGossip returns a Gossip, which sends nothing by itself until Run.
func NewGossip(cfg *Config) *Gossip { return &Gossip{cfg: cfg} }

// Run gossips until Config.Tasks ends. The boot number is raised whenever the log has grown, so
// that an older copy of the data directory is recognized when it is started.
func (g *Gossip) Run() {
	tick := time.NewTicker(gossipPeriod)
	defer tick.Stop()
	announced := g.cfg.Raft.LastIndex()
	for {
		if last := g.cfg.Raft.LastIndex(); last != announced && g.cfg.Self.Confirmed() {
			announced = last
			if err := g.cfg.Identity.NextBoot(g.cfg.LastStored); err != nil {
				return // reported by the stable store
			}
		}
		g.Round()
		if !g.watchRivals(tick.C) {
			return
		}
	}
}

// AnnounceStop raises the boot number a last time, so that a copy of the data
// directory that was taken while this node ran is recognized at once, and so is a log
// that loses its end. It does so even if a handover has used up the deadline of ctx, but not if
// ctx is cancelled.
func (g *Gossip) AnnounceStop(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) || !g.cfg.Self.Confirmed() {
		return
	}
	if g.cfg.Identity.NextBoot(g.cfg.LastStored) != nil || len(g.cfg.Roster.Voters()) < 2 {
		return // an error is reported by the stable store
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	done := make(chan struct{})
	g.cfg.Tasks.Go(func() {
		defer close(done)
		g.Round()
	})
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Round says hello to the other voters and to configured peers that are not members.
func (g *Gossip) Round() {
	var rivals sync.WaitGroup
	defer rivals.Wait()
	rivals.Go(func() { g.probeRivals() })
	others := g.cfg.Roster.OtherVoters()
	confirmed := g.cfg.Self.Confirmed() // if not, the node may rejoin before the replies arrive
	answers := helloAll(others, g.helloVoter)
	g.noQuorum.set(g.explainNoQuorum(others, answers))
	votersWithoutUs := 0
	for _, a := range answers {
		switch {
		case a.err == nil && a.reply.Behind && confirmed:
			g.cfg.Fatal(fault.New(fault.Internal, "node %s has been started again elsewhere, or on an older copy of its folder: this process ends", g.cfg.ID))
		case a.err == nil && !a.reply.Member && !a.reply.Empty:
			votersWithoutUs++
		}
	}
	if g.cfg.Self.Confirmed() {
		_ = g.inferRemoval(votersWithoutUs) // reported by the stable store
	}
}

// NoQuorum returns why the voters could not elect a leader in the last round; empty if they could.
func (g *Gossip) NoQuorum() string { return g.noQuorum.get() }

func (g *Gossip) explainNoQuorum(others []peer.Member, answers []helloResult) string {
	var missing []string
	voters := len(others)
	if g.cfg.Roster.IsVoter(g.cfg.ID) {
		voters++
		if g.cfg.Identity.State().Lost {
			missing = append(missing, g.cfg.ID+" has an older copy of its data")
		}
	}
	for i, a := range answers {
		id := others[i].ID
		switch {
		case a.reply.Duplicate:
			return shortError(a.err).Error()
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("%s does not answer (%v)", id, shortError(a.err)))
		case a.reply.Empty:
			missing = append(missing, id+" has an empty data folder")
		case a.reply.Lost:
			missing = append(missing, id+" has an older copy of its data")
		}
	}
	if voters == 0 || voters-len(missing) >= election.Majority(voters) {
		return ""
	}
	return fmt.Sprintf("%d of %d voters are needed to elect one, but %s. Start them with their latest data folders. If those are lost, "+
		"stop all nodes, and continue from the data folder with the highest offset: kissvdb restore FOLDER --data-dir NEW-FOLDER",
		election.Majority(voters), voters, strings.Join(missing, ", "))
}

// ServeHello serves peer.MethodHello.
func (g *Gossip) ServeHello(ctx context.Context, from string, h hello) (helloReply, error) {
	ident, roster := g.cfg.Identity, g.cfg.Roster
	reply := helloReply{
		Start: ident.Start(), Empty: roster.Empty(), Holds: ident.Cluster().Known(), Member: roster.IsMember(from),
		Blank: g.blank(), Founding: g.foundingHash(), Removed: ident.Removals(), Lost: ident.State().Lost,
	}
	reply.setTime(g.cfg.Clock())
	if reply.Duplicate = g.hasDuplicate(ctx, from, h.Start, h.Address); reply.Duplicate {
		return reply, nil
	}
	g.cfg.Self.learnRemovals(h.Removed)
	g.founders.note(from, h.Start, (h.Empty || h.Blank) && g.foundsWith(h.Founding))
	if h.Empty {
		return reply, nil // it has promised nothing that it could have forgotten
	}
	ok, err := ident.Observe(from, h.Start, h.Seen)
	if err != nil {
		return helloReply{}, err
	}
	reply.Behind = !ok
	if ok && h.Address != "" {
		roster.Reached(from, h.Address)
	}
	g.cfg.Raft.ResendCommit(from)
	return reply, nil
}

// hasDuplicate reports whether another process runs with the same node id: somebody
// has started a copy of its data directory.
func (g *Gossip) hasDuplicate(ctx context.Context, id string, s identity.Start, addr string) bool {
	if last := g.cfg.Identity.State().Peers[id]; last.Boot == 0 || last.Nonce == s.Nonce {
		return false
	}
	known, ok := g.cfg.Roster.Lookup(id)
	if !ok || g.cfg.Roster.Member(known).Address == addr {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	reply, err := peer.CallJSON[helloReply](ctx, g.cfg.Port, g.cfg.Roster.Member(known), peer.MethodHello, g.hello())
	return err == nil && reply.Start.Nonce != s.Nonce
}

// errDuplicate refuses a node whose id another process uses.
func errDuplicate(id string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s: give this one a NODE_ID of its own. If it runs on a copy of that node's data, "+
		"stop one of them, or make a new cluster of the copy (kissvdb restore) with addresses of its own", id)
}

func (g *Gossip) hello() hello {
	return hello{
		Start: g.cfg.Identity.Start(), Address: g.cfg.Address, Empty: g.cfg.Roster.Empty(), Blank: g.blank(),
		Seen: g.cfg.Identity.State().Peers, Founding: g.foundingHash(), Removed: g.cfg.Identity.Removals(),
	}
}

func (g *Gossip) sayHello(m peer.Member) (helloReply, error) {
	ctx, cancel := context.WithTimeout(g.cfg.Tasks, g.cfg.Timeouts.Probe)
	defer cancel()
	sent := g.cfg.Steady()
	reply, err := peer.CallJSON[helloReply](ctx, g.cfg.Port, m, peer.MethodHello, g.hello())
	if err != nil {
		return reply, err
	}
	g.cfg.Self.learnRemovals(reply.Removed)
	if m.ID != "" { // else it is any node at that address
		g.clocks.set(m.ID, reply.time(), sent, g.cfg.Steady())
		g.cfg.Roster.Reached(m.ID, m.Address)
		g.founders.note(m.ID, reply.Start, (reply.Empty || reply.Blank) && g.foundsWith(reply.Founding))
	}
	if reply.Duplicate {
		return reply, errors.Join(errDuplicate(g.cfg.ID), g.cfg.Identity.MarkLost())
	}
	return reply, nil
}

// helloVoter says hello to a voter at its last address, then at the configured one, and then at the
// one in the list of founders, which the operator may have changed.
func (g *Gossip) helloVoter(v peer.Member) (helloReply, error) {
	reply, err := g.sayHello(v)
	if s, ok := g.cfg.Roster.Lookup(v.ID); err != nil && ok && string(s.Address) != v.Address {
		reply, err = g.sayHello(peer.Member{ID: v.ID, Address: string(s.Address)})
	}
	for _, p := range g.cfg.Peers {
		if err != nil && p.ID == v.ID && p.Address != v.Address {
			reply, err = g.sayHello(p)
		}
	}
	return reply, err
}

// helloResult is the outcome of one hello.
type helloResult struct {
	reply helloReply
	err   error
}

// helloAll says hello to several nodes in parallel.
func helloAll(to []peer.Member, hello func(peer.Member) (helloReply, error)) []helloResult {
	answers := make([]helloResult, len(to))
	var wg sync.WaitGroup
	for i, m := range to {
		wg.Go(func() { answers[i].reply, answers[i].err = hello(m) })
	}
	wg.Wait()
	return answers
}
