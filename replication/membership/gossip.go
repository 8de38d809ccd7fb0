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

// hello is the gossip message. It is the first call between two nodes, and is repeated every few seconds.
type hello struct {
	Start   identity.Start `json:"start"`
	Address string         `json:"address"`
	// Empty is true if the sender has no cluster configuration.
	Empty bool `json:"empty"`
	// Blank is true if the sender's log holds at most the initial configuration.
	Blank bool `json:"blank,omitempty"`
	// Seen holds the latest boot number and nonce that the sender knows of each other node.
	Seen map[string]identity.Start `json:"seen"`

	// Founding is the hash of the sender's list of founders.
	Founding string `json:"founding,omitempty"`
	// Removed holds the tombstones of removed members, by id.
	Removed map[string]identity.Removal `json:"removed,omitempty"`
	helloExtension

	// Probe is true if the sender only wants to know which process answers. The receiver then records
	// nothing.
	Probe bool `json:"probe,omitempty"`
}

// helloExtension holds the fields of hello and helloReply that release 0.3 does not send.
type helloExtension struct {
	Cluster string                     `json:"cluster,omitempty"`
	Joined  bool                       `json:"joined,omitempty"` // whether the sender joined rather than founded
	Rulings map[string]identity.Ruling `json:"rulings,omitempty"`
	formatReport
}

type helloReply struct {
	Start     identity.Start `json:"start"` // the responder's boot number and nonce
	Empty     bool           `json:"empty"`
	Holds     bool           `json:"holds"`          // whether the responder has a cluster's data
	Member    bool           `json:"member"`         // whether the caller is a member
	Behind    bool           `json:"behind"`         // whether the caller's boot number is outdated
	Duplicate bool           `json:"twin"`           // whether another process runs with the caller's id
	Lost      bool           `json:"lost,omitempty"` // whether the responder has lost votes or entries
	Time      *Reading       `json:"time"`

	Blank    bool                        `json:"blank,omitempty"`
	Founding string                      `json:"founding,omitempty"`
	Removed  map[string]identity.Removal `json:"removed,omitempty"`
	helloExtension

	Restored bool       `json:"restored,omitempty"` // whether the responder awaits its peers after a restore
	Holders  []sighting `json:"holders,omitempty"`  // the nodes of other clusters that the responder knows of
	Recorded string     `json:"recorded,omitempty"` // the caller's address in the responder's configuration
	// Copy is the address of another process that runs on a copy of the caller's data directory and was refused for
	// that reason. It is empty if there is no such process.
	Copy string `json:"copy,omitempty"`
}

const (
	helloTimeout = 300 * time.Millisecond // how long a shutdown waits for its last round of hellos
	gossipPeriod = 5 * time.Second        // the normal interval between rounds of hellos
	searchPeriod = time.Second            // the interval while there is no leader, or Gossip.outnumbered is true
)

// Gossip periodically exchanges hello messages with other nodes. The messages spread boot numbers,
// tombstones, the reasons for demotions, addresses and clock readings. A Gossip is safe for concurrent use.
type Gossip struct {
	cfg       *Config
	founders  founders
	formats   *founderFormats
	clocks    clocks
	sightings sightings
	twins     twins
	urgent    task.Signal // notified to start the next round immediately
	noQuorum  reason      // the explanation that NoQuorum returns
}

// NewGossip returns a Gossip, which sends nothing by itself until Run.
func NewGossip(cfg *Config) *Gossip {
	return &Gossip{cfg: cfg, formats: newFounderFormats(cfg), urgent: task.NewSignal()}
}

// Run gossips until Config.Tasks ends. Before each round, it increments this node's boot number if the log has
// grown. An earlier copy of the data directory then has a lower boot number than the peers have seen, so they
// recognize a process that starts on that copy as outdated.
func (g *Gossip) Run() {
	announced := g.cfg.Raft.LastIndex()
	for {
		began := time.Now()
		if last := g.cfg.Raft.LastIndex(); last != announced && g.cfg.Self.Confirmed() {
			announced = last
			if err := g.cfg.Identity.NextBoot(g.cfg.LastStored); err != nil {
				return // The stable store has already reported the error.
			}
		}
		g.Round()
		if !g.waitForRound(began.Add(gossipPeriod)) {
			return
		}
	}
}

// waitForRound waits until the next gossip round is due, or at most until the given time. It returns false if the
// replica stops.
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

// AnnounceStop increments the boot number a last time and sends it to the peers, so that they recognize any
// copy of the data directory that was taken while this node ran. It also records the last log index, so
// that the next start detects a truncated log. It runs even if a leadership transfer has used up the
// deadline of ctx, but not if ctx is canceled.
func (g *Gossip) AnnounceStop(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) || !g.cfg.Self.Confirmed() {
		return
	}
	if g.cfg.Identity.NextBoot(g.cfg.LastStored) != nil || len(g.cfg.Roster.Voters()) < 2 {
		return // If NextBoot failed, the stable store has already reported the error.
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

// Round sends a hello to the other voters, and to the configured peers that are not voters.
func (g *Gossip) Round() {
	var configured sync.WaitGroup
	defer configured.Wait()
	configured.Go(func() { helloAll(g.configuredPeers(g.cfg.Roster.IsVoter), g.sayHello) })
	others := g.cfg.Roster.OtherVoters()
	g.noQuorum.set(g.explainNoQuorum(others, helloAll(others, g.helloVoter)))
}

// NoQuorum explains why too few voters were available to elect a leader in the last gossip round. It
// returns "" if there were enough.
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
	return fmt.Sprintf("%d of %d voters are needed to elect a leader, but %s. "+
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
	if err := g.noteCluster(caller, h.Cluster); err != nil {
		return helloReply{}, err
	}
	if reply.Duplicate, err = g.isTwin(ctx, caller, h.Start, false); err != nil || reply.Duplicate {
		return reply, err
	}
	sameList := h.Founding == g.foundingHash()
	g.formats.note(from, h.formatReport, sameList)
	g.founders.note(from, h.Start, (h.Empty || h.Blank) && sameList, h.Joined)
	if g.undecided() && !h.Blank {
		return reply, nil
	}
	g.cfg.Self.learn(h.Removed, h.Rulings)
	if h.Empty {
		return reply, nil // An empty node has no votes or entries, so its boot number is not checked.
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

// undecided reports whether this node has neither founded nor joined a cluster. Such a node does not store
// gossip from members of a cluster, because it may end up in a different cluster.
func (g *Gossip) undecided() bool { return g.cfg.Roster.Empty() && !g.cfg.Identity.Cluster().Known() }

func (g *Gossip) extension() helloExtension {
	stored := g.cfg.Identity.State()
	return helloExtension{
		Cluster: stored.Cluster, Joined: stored.Admitted > 0, Rulings: stored.Rulings, formatReport: g.formats.report(),
	}
}

func (g *Gossip) hello() hello {
	return hello{
		Start: g.cfg.Identity.Start(), Address: g.cfg.Address, Empty: g.cfg.Roster.Empty(), Blank: g.blank(),
		Seen: g.cfg.Identity.State().Peers, Founding: g.foundingHash(), Removed: g.cfg.Identity.Removals(),
		helloExtension: g.extension(),
	}
}

func (g *Gossip) helloReply(caller string) helloReply {
	ident, stored := g.cfg.Identity, g.cfg.Identity.State()
	server, member := g.cfg.Roster.Lookup(caller)
	now := g.cfg.Clock()
	return helloReply{
		Start: ident.Start(), Empty: g.cfg.Roster.Empty(), Holds: ident.Cluster().Known(), Member: member,
		Blank: g.blank(), Founding: g.foundingHash(), Removed: ident.Removals(), Lost: stored.Lost,
		helloExtension: g.extension(),
		Restored:       stored.Restored, Holders: g.holders(), Time: &now,
		Recorded: string(server.Address), Copy: g.twins.copies()[caller],
	}
}

// sayHello sends a hello to m and acts on the reply. If the reply says that another process runs with this
// node's id, sayHello returns both the reply and an error.
func (g *Gossip) sayHello(m peer.Member) (helloReply, error) {
	// A process that was refused for running on a copy of a member's data directory sends no hello, because a hello
	// would claim that member's place.
	if g.cfg.Self.IsCopy() {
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
	if err := g.noteCluster(m, reply.Cluster); err != nil {
		return helloReply{}, err
	}
	if !g.undecided() {
		g.cfg.Self.learn(reply.Removed, reply.Rulings)
	}
	// A process that runs on a copy of this node's data directory has the same node id, and so cannot connect to
	// this node. The peers report that process instead.
	if reply.Copy != "" {
		g.twins.noteCopy(g.cfg.ID, reply.Copy)
	}
	if m.ID != "" { // Without an id, any node at that address may have answered.
		if reply.Time != nil {
			g.clocks.set(m.ID, *reply.Time, sent, g.cfg.Steady())
		}
		g.cfg.Roster.Reached(m.ID, m.Address)
		sameList := reply.Founding == g.foundingHash()
		g.formats.note(m.ID, reply.formatReport, sameList)
		founder := (reply.Empty || reply.Blank) && sameList
		g.founders.note(m.ID, reply.Start, founder, reply.Joined)
	}
	// If this node's boot number has changed during the call, the node may have rejoined. reply.Duplicate and
	// reply.Behind may then be stale, and must not mark the data directory as a copy or as outdated.
	switch current := h.Start == g.cfg.Identity.Start(); {
	case reply.Duplicate && current:
		return reply, errors.Join(errTwin(g.cfg.ID), g.yield(reply.Recorded))
	case reply.Duplicate:
		return reply, errTwin(g.cfg.ID)
	case reply.Behind && current:
		return reply, g.cfg.Self.markLost()
	}
	return reply, nil
}

// helloVoter sends a hello to voter v. It tries the last known address first, then the address in raft's
// configuration, and finally the address in the list of founders, which the operator may have updated.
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

// helloAll calls hello concurrently for each of the given nodes, and returns the results in the same order.
func helloAll(to []peer.Member, hello func(peer.Member) (helloReply, error)) []helloResult {
	answers := make([]helloResult, len(to))
	var wg sync.WaitGroup
	for i, m := range to {
		wg.Go(func() { answers[i].reply, answers[i].err = hello(m) })
	}
	wg.Wait()
	return answers
}
