package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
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
	news

	Probe bool `json:"probe,omitempty"` // it only asks which process answers
}

// news is the part of a hello and of its reply that release 0.3 lacks.
type news struct {
	Cluster string                     `json:"cluster,omitempty"`
	Joined  bool                       `json:"joined,omitempty"` // it has joined its cluster, and did not found it
	Rulings map[string]identity.Ruling `json:"rulings,omitempty"`
}

type helloReply struct {
	Start     identity.Start `json:"start"` // of the node that answers
	Empty     bool           `json:"empty"`
	Holds     bool           `json:"holds"`          // it has data
	Member    bool           `json:"member"`         // the caller is a member
	Behind    bool           `json:"behind"`         // a later start of the caller is known
	Duplicate bool           `json:"twin"`           // another process runs with the caller's id
	Lost      bool           `json:"lost,omitempty"` // votes or entries of the node that answers are missing
	Time      *Reading       `json:"time"`

	Blank    bool                        `json:"blank,omitempty"`
	Founding string                      `json:"founding,omitempty"`
	Removed  map[string]identity.Removal `json:"removed,omitempty"`
	news

	Restored bool       `json:"restored,omitempty"` // it waits for its peers after a restore
	Holders  []sighting `json:"holders,omitempty"`  // the nodes of other clusters that it knows of
	Recorded string     `json:"recorded,omitempty"` // the address of the caller in its configuration
	Copy     string     `json:"copy,omitempty"`     // the address of a refused copy of the caller
}

const (
	helloTimeout = 300 * time.Millisecond // of a hello that delays something else
	gossipPeriod = 5 * time.Second        // how often a running node says hello to the voters
	searchPeriod = time.Second            // and how often while it lacks a leader, or most of its peers
)

// Gossip exchanges hellos with other nodes: boot numbers, tombstones, rulings, addresses and clocks.
// It is safe for concurrent use.
type Gossip struct {
	cfg       *Config
	founders  founders
	clocks    clocks
	sightings sightings
	twins     twins
	urgent    task.Signal // the next round should not wait
	noQuorum  reason      // see NoQuorum
}

// NewGossip returns a Gossip, which sends nothing by itself until Run.
func NewGossip(cfg *Config) *Gossip { return &Gossip{cfg: cfg, urgent: task.NewSignal()} }

// Run gossips until Config.Tasks ends. The boot number is raised whenever the log has grown, so
// that an older copy of the data directory is recognized when it is started.
func (g *Gossip) Run() {
	announced := g.cfg.Raft.LastIndex()
	for {
		began := time.Now()
		if last := g.cfg.Raft.LastIndex(); last != announced && g.cfg.Self.Confirmed() {
			announced = last
			if err := g.cfg.Identity.NextBoot(g.cfg.LastStored); err != nil {
				return // reported by the stable store
			}
		}
		g.Round()
		if !g.waitForRound(began.Add(gossipPeriod)) {
			return
		}
	}
}

// waitForRound waits until the next round is due, at the latest until a time. It returns false if
// the replica stops.
func (g *Gossip) waitForRound(latest time.Time) bool {
	for {
		select {
		case <-g.cfg.Tasks.Done():
			return false
		case <-g.urgent:
			return true
		case <-time.After(min(searchPeriod, time.Until(latest))):
		}
		if _, led := g.cfg.Leadership.Leader(); !led || g.outnumbered() || !time.Now().Before(latest) {
			return true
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
	ctx, cancel := g.cfg.Port.WithTimeout(ctx, helloTimeout, 1)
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

// Round says hello to the other voters, and to the configured peers that are none.
func (g *Gossip) Round() {
	var configured sync.WaitGroup
	defer configured.Wait()
	configured.Go(func() { helloAll(g.configuredPeers(g.cfg.Roster.IsVoter), g.sayHello) })
	others := g.cfg.Roster.OtherVoters()
	g.noQuorum.set(g.explainNoQuorum(others, helloAll(others, g.helloVoter)))
}

// NoQuorum returns why the voters could not elect a leader in the last round; empty if they could.
func (g *Gossip) NoQuorum() string {
	if g.cfg.Self.IsCopy() {
		return ""
	}
	return g.noQuorum.get()
}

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
	return fmt.Sprintf("%d of %d voters are needed to elect one, but %s. "+
		"Unless they have halted, start them with their latest data folders. If those are lost, stop all nodes, "+
		"and continue from the data folder with the highest offset: "+
		"kissvdb restore FOLDER --data-dir NEW-FOLDER",
		election.Majority(voters), voters, strings.Join(missing, ", "))
}

// ServeHello serves peer.MethodHello.
func (g *Gossip) ServeHello(ctx context.Context, from string, h hello) (_ helloReply, err error) {
	reply := g.helloReply(from)
	if h.Probe {
		return reply, nil
	}
	caller := peer.Member{ID: from, Address: h.Address}
	if err := g.greet(caller, h.Cluster); err != nil {
		return helloReply{}, err
	}
	if reply.Duplicate, err = g.isTwin(ctx, caller, h.Start, false); err != nil || reply.Duplicate {
		return reply, err
	}
	g.founders.note(from, h.Start, (h.Empty || h.Blank) && h.Founding == g.foundingHash(), h.Joined)
	if g.undecided() && !h.Blank {
		return reply, nil
	}
	g.cfg.Self.learn(h.Removed, h.Rulings)
	if h.Empty {
		return reply, nil // it has promised nothing that it could have forgotten
	}
	ok, err := g.cfg.Identity.Observe(from, h.Start, h.Seen)
	if err != nil {
		return helloReply{}, err
	}
	reply.Behind = !ok
	if ok && h.Address != "" {
		g.cfg.Roster.Reached(from, h.Address)
	}
	g.cfg.Raft.ResendCommit(from)
	return reply, nil
}

// undecided reports whether this node has neither founded nor joined a cluster. It stores nothing
// of what holders say, because it may end up in another cluster than theirs.
func (g *Gossip) undecided() bool { return g.cfg.Roster.Empty() && !g.cfg.Identity.Cluster().Known() }

func (g *Gossip) news() news {
	stored := g.cfg.Identity.State()
	return news{Cluster: stored.Cluster, Joined: stored.Admitted > 0, Rulings: stored.Rulings}
}

func (g *Gossip) hello() hello {
	return hello{
		Start: g.cfg.Identity.Start(), Address: g.cfg.Address, Empty: g.cfg.Roster.Empty(), Blank: g.blank(),
		Seen: g.cfg.Identity.State().Peers, Founding: g.foundingHash(), Removed: g.cfg.Identity.Removals(),
		news: g.news(),
	}
}

func (g *Gossip) helloReply(caller string) helloReply {
	ident, stored := g.cfg.Identity, g.cfg.Identity.State()
	server, member := g.cfg.Roster.Lookup(caller)
	now := g.cfg.Clock()
	return helloReply{
		Start: ident.Start(), Empty: g.cfg.Roster.Empty(), Holds: ident.Cluster().Known(), Member: member,
		Blank: g.blank(), Founding: g.foundingHash(), Removed: ident.Removals(), Lost: stored.Lost, news: g.news(),
		Restored: stored.Restored, Holders: g.holders(), Time: &now,
		Recorded: string(server.Address), Copy: g.twins.copies()[caller],
	}
}

// sayHello says hello to a node, and acts on its reply. A reply that calls this process a twin comes
// with an error.
func (g *Gossip) sayHello(m peer.Member) (helloReply, error) {
	if g.cfg.Self.IsCopy() { // a hello would claim the member's place
		return helloReply{Duplicate: true}, errCopy(g.cfg.ID, g.cfg.Identity.State().CopyOf)
	}
	ctx, cancel := g.cfg.Port.WithTimeout(g.cfg.Tasks, g.cfg.Timeouts.Probe, peer.NestedTrips)
	defer cancel()
	h, began, sent := g.hello(), time.Now(), g.cfg.Steady()
	reply, err := peer.CallJSON[helloReply](ctx, g.cfg.Port, m, peer.MethodHello, h)
	if err != nil {
		return reply, err
	}
	g.learnSightings(reply.Holders, began)
	if err := g.greet(m, reply.Cluster); err != nil {
		return helloReply{}, err
	}
	if !g.undecided() {
		g.cfg.Self.learn(reply.Removed, reply.Rulings)
	}
	if reply.Copy != "" { // a copy cannot call its original
		g.twins.noteCopy(g.cfg.ID, reply.Copy)
	}
	if m.ID != "" { // else it is any node at that address
		if reply.Time != nil {
			g.clocks.set(m.ID, *reply.Time, sent, g.cfg.Steady())
		}
		g.cfg.Roster.Reached(m.ID, m.Address)
		founder := (reply.Empty || reply.Blank) && reply.Founding == g.foundingHash()
		g.founders.note(m.ID, reply.Start, founder, reply.Joined)
	}
	switch current := h.Start == g.cfg.Identity.Start(); { // if not, this node may have rejoined meanwhile
	case reply.Duplicate && current:
		return reply, errors.Join(errTwin(g.cfg.ID), g.yield(reply.Recorded))
	case reply.Duplicate:
		return reply, errTwin(g.cfg.ID)
	case reply.Behind && current:
		return reply, g.cfg.Self.markLost()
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
