package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// state is what a node is to its cluster. Decision 30 says who may change it.
type state int

const (
	stateCopy     state = iota // it was refused as the copy of a running member
	stateEmpty                 // it has no data, and may found a cluster
	stateOutdated              // it may lack votes or entries of its member
	stateRemoved               // it is no member any more
	stateRestored              // it begins a cluster with restored data
	stateStarting              // a majority has yet to confirm this start
	stateJoining               // it lacks the address or the role that its settings ask for
	stateMember
)

// Joiner takes the steps that make this node the kind of member that it is configured to be:
// it founds, has its start confirmed, or joins. Its methods are safe for concurrent use.
type Joiner struct {
	cfg    *Config
	gossip *Gossip
	admin  *Admin

	keepsVote  atomic.Bool // its settings ask for no other vote than when it last was a full member
	resigned   atomic.Bool // see Resign
	blockedBy  reason
	quietSince time.Time // see listens; used by Run
}

// NewJoiner returns a Joiner, which does nothing until Run.
func NewJoiner(cfg *Config, gossip *Gossip, admin *Admin) *Joiner {
	j := &Joiner{cfg: cfg, gossip: gossip, admin: admin}
	vote := cfg.Identity.State().Vote
	j.keepsVote.Store(vote != "" && vote == cfg.voteSetting())
	return j
}

// Prepare stores what follows from the directory and the settings. It is called once raft has
// started, before Run.
func (j *Joiner) Prepare() error {
	ident := j.cfg.Identity
	switch stored := ident.State(); {
	case stored.Restored && len(j.cfg.contacts()) == 0 && !j.cfg.elastic(): // the operator starts it alone
		return ident.SetRestored(false)
	case j.cfg.Roster.Empty(), j.gaveUpFounding(), stored.Joining && j.staleLog(): // the leader may send it nothing
		return ident.SetFresh(true)
	}
	return nil
}

// longestRetryPause limits the backoff of settle.
const longestRetryPause = time.Second

// Run settles this node, and again whenever it is found outdated. In an elastic cluster it also
// does so whenever the node has lost its role. It returns when Config.Tasks ends.
func (j *Joiner) Run() {
	for j.cfg.Tasks.Err() == nil {
		j.settle()
		var recheck <-chan time.Time
		if j.cfg.elastic() {
			recheck = time.After(longestRetryPause)
		}
		select {
		case <-j.cfg.Tasks.Done():
		case <-j.cfg.Self.unsettled:
		case <-recheck:
		}
	}
}

// settle returns when this node is a member, or Config.Tasks ends.
func (j *Joiner) settle() {
	logged := ""
	for tries := 0; j.cfg.Tasks.Err() == nil; tries++ {
		from := j.state()
		err := j.step(from)
		if err == nil && from == stateMember {
			j.blockedBy.set("")
			return
		}
		if err == nil {
			continue
		}
		why := err.Error()
		j.blockedBy.set(why)
		if errors.Is(err, errListening) {
			tries = 0 // it is no failure, and the founders should end it together
		}
		if tries >= 10 && (why != logged || tries%50 == 0) {
			logged = why
			j.cfg.Logger.Warn("waiting to become a member of the cluster", "reason", why)
		}
		task.Sleep(j.cfg.Tasks, min(retryPause*time.Duration(1+tries/10), longestRetryPause))
	}
}

// state returns the first state that applies to this node.
func (j *Joiner) state() state {
	self, stored := j.cfg.Self, j.cfg.Identity.State()
	switch {
	case self.IsCopy():
		return stateCopy
	case len(j.cfg.Join) == 0 && j.gossip.undecided():
		return stateEmpty
	case stored.Fresh || stored.Lost:
		return stateOutdated
	case self.Removed() != nil:
		return stateRemoved
	case stored.Restored:
		return stateRestored
	case !self.Confirmed():
		return stateStarting
	case stored.Joining || !j.hasRole():
		return stateJoining
	}
	return stateMember
}

// step takes one step out of a state. An error says why the node has to wait.
func (j *Joiner) step(from state) error {
	switch from {
	case stateCopy:
		return j.gossip.reportCopy()
	case stateEmpty:
		return j.found()
	case stateOutdated:
		if j.foundedByOthers() {
			return j.cfg.Identity.SetFresh(false)
		}
		return j.rejoin()
	case stateRemoved:
		if !j.wantsBack() {
			return shortError(j.cfg.Self.Removed())
		}
		return j.rejoin() // most voters of its last configuration may be gone, and could not confirm its start
	case stateRestored:
		return j.openRestored()
	case stateStarting:
		return j.confirmStart()
	case stateJoining:
		return j.requestRole()
	}
	j.keepsVote.Store(true)
	if j.cfg.Identity.JoinSettingChanged(j.cfg.joinSetting()) {
		if err := j.confirmMembership(); err != nil {
			return err
		}
	}
	return j.cfg.Identity.Admitted(0, j.cfg.joinSetting(), j.cfg.voteSetting())
}

// confirmMembership asks the leader whether this node is a member. The voters that have confirmed its
// start may not know of a removal yet, which a changed join setting must still override.
func (j *Joiner) confirmMembership() error {
	if j.cfg.Leadership.Leads() {
		return nil
	}
	leader, ok := j.cfg.Leadership.Remote()
	if !ok {
		return errors.New("no leader is known")
	}
	reply, err := j.gossip.sayHello(leader)
	if err == nil && !reply.Member {
		return errors.New("the leader does not list this node")
	}
	return err
}

// Settled reports whether this node is the kind of member that it is configured to be.
func (j *Joiner) Settled() bool { return j.state() == stateMember }

// hasRole reports whether the configuration has this node as its settings ask. It keeps the vote that
// an operator has given or taken, until it is started with another setting, or joins again.
func (j *Joiner) hasRole() bool {
	s, ok := j.cfg.Roster.Lookup(j.cfg.ID)
	if !ok || string(s.Address) != j.cfg.Address {
		return false
	}
	switch {
	case j.cfg.elastic():
		return (s.Suffrage == raft.Voter) == j.wantsVote()
	case j.keepsVote.Load():
		return true
	case j.cfg.NonVoter:
		return s.Suffrage != raft.Voter
	}
	return s.Suffrage == raft.Voter || len(j.cfg.Join) == 0
}

func (j *Joiner) wantsVote() bool { return !j.cfg.NonVoter && !j.resigned.Load() }

// wantsBack reports whether the settings override a removal.
func (j *Joiner) wantsBack() bool {
	return j.cfg.elastic() || j.cfg.Identity.JoinSettingChanged(j.cfg.joinSetting())
}

// BlockedBy returns why the last step has failed; empty once the node is settled.
func (j *Joiner) BlockedBy() string { return j.blockedBy.get() }

// DemotionBlockedBy is like BlockedBy, but only for a working member that is configured as a
// non-voter, such as one that cannot give up its vote.
func (j *Joiner) DemotionBlockedBy() string {
	if j.cfg.NonVoter && !j.cfg.Self.Joining() {
		return j.blockedBy.get()
	}
	return ""
}

var errCatchingUp = errors.New("this node copies the data of the cluster, and has not caught up yet")

// confirmStart announces this start to the voters. A reply may also show that this node is outdated
// or removed.
func (j *Joiner) confirmStart() error {
	stale := j.staleLog() // first, so that the voters are not older
	voters := j.cfg.Roster.Voters()
	if len(voters) == 0 {
		return errors.New("the leader has not sent the configuration yet")
	}
	if stale {
		return errCatchingUp
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(v peer.Member) bool { return v.ID == j.cfg.ID })
	confirmed, last := len(voters)-len(others), errors.New("a later start of this node is known")
	for _, a := range helloAll(others, j.gossip.helloVoter) {
		if a.err != nil {
			last = a.err
		} else if !a.reply.Behind {
			confirmed++
		}
	}
	// Before this node can lead, it asks the peers that its configuration lacks. A sole voter
	// has asked nobody yet.
	if j.gossip.outnumbered() {
		helloAll(j.gossip.configuredPeers(j.cfg.Roster.IsMember), j.gossip.sayHello)
	}
	switch {
	case j.cfg.Identity.State().Lost:
		return nil
	case confirmed < election.Majority(len(voters)):
		return fmt.Errorf("%d of %d voters have confirmed this node, but a majority is needed: %w",
			confirmed, len(voters), last)
	}
	j.cfg.Self.confirmed.Store(true)
	j.cfg.OnConfirmed()
	return nil
}

// staleLog reports whether the log may lack the entry at which this node last rejoined. Its
// configuration may then even name it as the only voter. The length alone does not show that:
// an old copy may end with entries of an earlier term that were never committed.
func (j *Joiner) staleLog() bool {
	last, state := j.cfg.Raft.LastEntry(), j.cfg.Identity.State()
	return last.Index < state.RenewedAt || last.Term < state.RenewedIn
}

// rejoin asks the leader to admit this node without a vote, whatever it had before.
func (j *Joiner) rejoin() error {
	j.cfg.Self.confirmed.Store(false)
	if j.cfg.Raft.State() == raft.Leader {
		ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
		defer cancel()
		return cmp.Or(j.cfg.HandOver(ctx, ""), errors.New("this node has given up the leadership to join again"))
	}
	reply, err := j.join(true)
	if err != nil {
		return err
	}
	cluster, err := peer.ParseClusterID(reply.Cluster)
	if err != nil {
		return err
	}
	if err := j.cfg.Self.AdoptCluster(cluster); err != nil {
		return err
	}
	return j.cfg.Identity.Renew(reply.Boot, reply.Index, reply.Term)
}

// requestRole asks the leader for the next step towards the address and the role of this node.
func (j *Joiner) requestRole() error {
	reply, err := j.join(false)
	if err != nil {
		return err
	}
	if !reply.Done {
		return errCatchingUp
	}
	// Trust the leader: this node's own log may still give it a vote that was taken away.
	if err := j.cfg.Identity.Rejoined(); err != nil || j.Settled() {
		return err
	}
	return errors.New("the leader has not sent the last change of the configuration yet")
}

// join asks the leader to take one step, and stores the admission or the refusal.
func (j *Joiner) join(fresh bool) (joinReply, error) {
	reply, asked, err := j.askJoin(joinRequest{
		Member:  peer.Member{ID: j.cfg.ID, Address: j.cfg.Address},
		Voter:   j.wantsVote(),
		Fresh:   fresh,
		Applied: j.cfg.Applied.Index(),
		Start:   j.cfg.Identity.Start(),
		Info:    j.cfg.Info(),
		Again:   j.wantsBack(),
	})
	if fault.Is(err, fault.Unauthorized) { // it was removed; the leader's hello says at which index
		if hello, err := j.gossip.sayHello(asked); err == nil {
			j.cfg.Self.learn(map[string]identity.Removal{j.cfg.ID: hello.Removed[j.cfg.ID]}, nil)
		}
	}
	if err != nil {
		return reply, err
	}
	j.keepsVote.Store(false)
	defer j.cfg.Self.update()
	return reply, j.cfg.Identity.Admitted(reply.Index, j.cfg.joinSetting(), "")
}

// askJoin asks the known nodes, and then the leader that they name. It returns the first refusal that is
// about this node, and who made it. Only if no node names a leader is the error consensus.NotWritten.
func (j *Joiner) askJoin(req joinRequest) (_ joinReply, asked peer.Member, _ error) {
	if j.cfg.Leadership.Leads() {
		ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
		defer cancel()
		reply, err := j.admin.ServeJoin(ctx, j.cfg.ID, req)
		return reply, req.Member, err
	}
	var refused, unreached error
	var last error = consensus.ErrNotLeader
	for _, m := range j.candidates() {
		for hops := range 3 {
			ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
			reply, err := peer.CallJSON[joinReply](ctx, j.cfg.Port, m, peer.MethodJoin, req)
			cancel()
			switch {
			case err == nil && reply.Leader == nil:
				return reply, m, nil
			case err == nil:
				m = *reply.Leader
				continue
			case !consensus.NotWritten(err) && refused == nil:
				refused, asked = err, m
			case hops > 0 && m.ID == j.cfg.ID:
				unreached = fmt.Errorf("an earlier process of %s still leads, and is about to be replaced", m.ID)
			case hops > 0:
				unreached = fmt.Errorf("the leader %s does not answer (%s)", m.ID, shortError(err).Error())
			default:
				last = err
			}
			break
		}
	}
	return joinReply{}, asked, fmt.Errorf("join: %w", cmp.Or(refused, unreached, last))
}

// candidates returns the nodes that may lead, or know who does.
func (j *Joiner) candidates() []peer.Member {
	var all []peer.Member
	if l, ok := j.cfg.Leadership.Remote(); ok {
		all = append(all, l)
	}
	all = append(all, j.cfg.contacts()...)
	for _, s := range j.cfg.Roster.Servers() {
		if s.ID != raft.ServerID(j.cfg.ID) {
			all = append(all, j.cfg.Roster.Member(s))
		}
	}
	for _, s := range j.gossip.holders() {
		m := peer.Member{ID: s.Node, Address: s.Address}
		if j.gossip.undecided() && m.Address != "" && !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}
