package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// state is a node's stage on its way to full membership. The transitions are described in
// docs/decisions/0030-bootstrap-and-removal.md.
type state int

const (
	stateCopy     state = iota // The node's data directory was refused as a copy of a running member's.
	stateEmpty                 // The node has no data, and may found a cluster.
	stateOutdated              // The node may have lost votes or entries, and must join again.
	stateRemoved               // The node was removed from the cluster.
	stateRestored              // The node is starting a new cluster from restored data.
	stateStarting              // A majority has yet to confirm that the node's boot number is current.
	stateJoining               // The node lacks the address or the role that its settings ask for.
	stateMember
)

// Joiner makes this node a member with the address and role that its settings ask for. Depending on the
// node's state, it founds a cluster, joins one, or has a majority confirm the node's boot number. Its
// methods are safe for concurrent use.
type Joiner struct {
	cfg    *Config
	gossip *Gossip
	admin  *Admin

	// keepsVote is true if the configured role, voter or non-voter, is unchanged since this node was last a full
	// member. The node then keeps its current role, even if an operator has promoted or demoted it.
	keepsVote  atomic.Bool
	resigned   atomic.Bool   // set by Resign
	asking     chan struct{} // a semaphore that is held during a join request
	blockedBy  reason
	quietSince time.Time // when Joiner.listens began to wait for callers; accessed only by Run's goroutine
}

// NewJoiner returns a Joiner, which does nothing until Run.
func NewJoiner(cfg *Config, gossip *Gossip, admin *Admin) *Joiner {
	j := &Joiner{cfg: cfg, gossip: gossip, admin: admin, asking: make(chan struct{}, 1)}
	vote := cfg.Identity.State().Vote
	j.keepsVote.Store(vote != "" && vote == cfg.voteSetting())
	return j
}

// Prepare updates the stored identity to match the data directory and the settings. It must be called after
// raft has started, and before Run.
func (j *Joiner) Prepare() error {
	ident := j.cfg.Identity
	switch stored := ident.State(); {
	case stored.Restored && len(j.cfg.contacts()) == 0 && !j.cfg.elastic(): // There are no peers to wait for.
		return ident.SetRestored(false)
	// In these cases the leader may not be replicating to this node, so the node must ask to be admitted.
	case j.cfg.Roster.Empty(), j.gaveUpFounding(), stored.Joining && j.staleLog():
		return ident.SetFresh(true)
	}
	return nil
}

// longestRetryPause limits the backoff of settle.
const longestRetryPause = time.Second

// Run makes this node a full member, and does so again whenever the node's data is found to be outdated. In
// an elastic cluster it also restores the node's role if the node loses it. Run returns when Config.Tasks
// ends.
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

// settle repeats step, with a backoff, until this node is a full member or Config.Tasks ends.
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
			// This node is waiting to see whether an existing cluster calls it. Retry without a backoff, so that
			// all founders end this wait at about the same time.
			tries = 0
		}
		if tries >= 10 && (why != logged || tries%50 == 0) {
			logged = why
			j.cfg.Logger.Warn("waiting to become a member of the cluster", "reason", why)
		}
		task.Sleep(j.cfg.Tasks, min(retryPause*time.Duration(1+tries/10), longestRetryPause))
	}
}

// state returns this node's current state. If the conditions of several states hold, the first case below wins.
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

// step makes one attempt to advance this node from the given state. An error explains why the node has to
// wait.
func (j *Joiner) step(from state) error {
	switch from {
	case stateCopy:
		return j.gossip.reportCopy()
	case stateEmpty:
		return j.found()
	case stateOutdated:
		if j.foundedByOthers() {
			return j.becomeFounder()
		}
		return j.rejoin()
	case stateRemoved:
		if !j.wantsBack() {
			return shortError(j.cfg.Self.Removed())
		}
		// Join like a new node. An ordinary restart needs a majority of the last known voters to confirm this
		// node's boot number, but most of those voters may have left since this node was removed.
		return j.rejoin()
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

// confirmMembership asks the leader whether this node is still a member. The confirmation of the boot number does
// not prove that, because the voters that gave it may not have heard of a removal yet.
//
// The caller must make this check before it stores changed join addresses. A removed node may rejoin if its
// configured join addresses differ from the stored addresses, so storing them too early would keep the node out.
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

// Settled reports whether this node is a full member with the address and role that its settings ask for.
func (j *Joiner) Settled() bool { return j.state() == stateMember }

// hasRole reports whether raft's configuration lists this node with the address and role that its settings
// ask for. A promotion or demotion by an operator is accepted until the node starts with a different
// setting or joins again.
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

// wantsBack reports whether this node's settings ask it to rejoin after a removal.
func (j *Joiner) wantsBack() bool {
	return j.cfg.elastic() || j.cfg.Identity.JoinSettingChanged(j.cfg.joinSetting())
}

// BlockedBy returns the reason why the last step toward membership failed, or "" once the node is a full
// member.
func (j *Joiner) BlockedBy() string { return j.blockedBy.get() }

// DemotionBlockedBy is like BlockedBy, but returns "" unless this node is a working member that is
// configured as a non-voter. It typically explains why the node cannot be demoted.
func (j *Joiner) DemotionBlockedBy() string {
	if j.cfg.NonVoter && !j.cfg.Self.Joining() {
		return j.blockedBy.get()
	}
	return ""
}

var errCatchingUp = errors.New("this node copies the data of the cluster, and has not caught up yet")

// confirmStart sends this node's boot number to the voters, and allows the node to vote once a majority has
// confirmed that the number is current. A reply may instead show that the node is outdated or was removed.
func (j *Joiner) confirmStart() error {
	// Check the log before reading the voters. In the opposite order, the log could catch up in between, and an
	// outdated list of voters would be taken for current.
	stale := j.staleLog()
	voters := j.cfg.Roster.Voters()
	if len(voters) == 0 {
		return errors.New("the leader has not sent the configuration yet")
	}
	if stale {
		return errCatchingUp
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(v peer.Member) bool { return v.ID == j.cfg.ID })
	confirmed, last := len(voters)-len(others), errors.New("a peer has seen this node run with newer data")
	for _, a := range helloAll(others, j.gossip.helloVoter) {
		if a.err != nil {
			last = a.err
		} else if !a.reply.Behind {
			confirmed++
		}
	}
	// The configured peers that are not members may belong to another cluster, so contact them before this node can
	// become the leader. The hellos above went only to the other voters, and thus to nobody if this node is the
	// sole voter.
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

// staleLog reports whether the log may lack the entry at which this node last rejoined. The configuration
// in such a log may even name this node as the only voter. The term is compared as well as the index,
// because an old copy of the log may end with uncommitted entries of an earlier term.
func (j *Joiner) staleLog() bool {
	last, state := j.cfg.Raft.LastEntry(), j.cfg.Identity.State()
	return last.Index < state.RenewedAt || last.Term < state.RenewedIn
}

// rejoin asks the leader to admit this node as a non-voter, whatever role the node had before.
func (j *Joiner) rejoin() error {
	j.cfg.Self.confirmed.Store(false)
	if j.cfg.Raft.State() == raft.Leader {
		ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
		defer cancel()
		_, err := j.cfg.HandOver(ctx, election.Choice{Accept: election.Lags})
		return cmp.Or(err, errors.New("this node has given up the leadership to join again"))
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

// requestRole asks the leader for the next configuration change that is needed to give this node its configured
// address and role.
func (j *Joiner) requestRole() error {
	reply, err := j.join(false)
	if err != nil {
		return err
	}
	if !reply.Done {
		return errCatchingUp
	}
	// Trust the leader's reply, because the local log may still list this node as a voter after a demotion.
	if err := j.cfg.Identity.Rejoined(); err != nil || j.Settled() {
		return err
	}
	return errors.New("the leader has not sent the last change of the configuration yet")
}
