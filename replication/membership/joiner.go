package membership

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/task"
)

// Joiner takes the steps that make this node the kind of member that it is configured to be:
// it founds, has its start confirmed, or joins. Its methods are safe for concurrent use.
type Joiner struct {
	cfg    *Config
	gossip *Gossip
	admin  *Admin

	keepsVote atomic.Bool // its settings ask for no other vote than when it last was a full member
	resigned  atomic.Bool // see Resign
	wake      task.Signal // of staySettled
	blockedBy reason
}

// NewJoiner returns a Joiner, which does nothing until Run.
func NewJoiner(cfg *Config, gossip *Gossip, admin *Admin) *Joiner {
	j := &Joiner{cfg: cfg, gossip: gossip, admin: admin, wake: task.NewSignal()}
	vote := cfg.Identity.State().Vote
	j.keepsVote.Store(vote != "" && vote == cfg.voteSetting())
	return j
}

// longestRetryPause limits the backoff of settle.
const longestRetryPause = time.Second

// Run returns when Config.Tasks ends or, unless the cluster is elastic, when this node is settled.
func (j *Joiner) Run() {
	j.settle()
	if j.cfg.elastic() {
		j.staySettled()
	}
}

// settle returns when this node is settled, or Config.Tasks ends.
func (j *Joiner) settle() {
	fresh := j.cfg.Roster.Empty() || j.cfg.Identity.State().Fresh || j.gaveUpFounding()
	logged := ""
	for tries := 0; j.cfg.Tasks.Err() == nil; tries++ {
		done, err := j.step(&fresh)
		if done {
			j.blockedBy.set("")
			return
		}
		if err == nil {
			continue
		}
		why := err.Error()
		j.blockedBy.set(why)
		if tries >= 10 && (why != logged || tries%50 == 0) {
			logged = why
			j.cfg.Logger.Warn("waiting to become a member of the cluster", "reason", why)
		}
		task.Sleep(j.cfg.Tasks, min(retryPause*time.Duration(1+tries/10), longestRetryPause))
	}
}

// Settled reports whether this node is the kind of member that it is configured to be.
func (j *Joiner) Settled() bool {
	self := j.cfg.Self
	s, ok := j.cfg.Roster.Lookup(j.cfg.ID)
	if !ok || self.Joining() || string(s.Address) != j.cfg.Address || self.Removed() != nil {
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

// step takes the next step. fresh means that this node has no data, and has not reported that
// to the cluster yet.
func (j *Joiner) step(fresh *bool) (done bool, err error) {
	empty := j.cfg.Roster.Empty()
	switch {
	case empty && len(j.cfg.Join) == 0 && !j.cfg.Identity.Cluster().Known():
		holder, err := j.foundCluster()
		if holder == "" {
			*fresh = *fresh && err != nil
			return false, err
		}
		*fresh, err = j.join(*fresh)
		if consensus.NotWritten(err) {
			err = fmt.Errorf("%s has the data of a cluster that nobody leads: start its other members. If most of them have lost their data, stop all nodes, and continue from the data folder of %s (kissvdb restore)", holder, holder)
		}
		return false, err
	case j.cfg.elastic() && j.cfg.Self.Removed() != nil:
		// Most voters of its last configuration may be gone, and could not confirm its start. So it
		// joins like an old copy, which is confirmed by the voters of the leader's log.
		*fresh, err = j.join(!j.cfg.Self.Confirmed())
		return false, err
	case *fresh && !empty && j.foundedByOthers():
		*fresh = false
		return false, j.cfg.Identity.SetFresh(false)
	case !j.cfg.Self.Confirmed() && !*fresh:
		*fresh, err = j.confirmStart()
		return false, err
	case j.Settled():
		err = j.cfg.Identity.Admitted(0, j.cfg.joinSetting(), j.cfg.voteSetting())
		j.keepsVote.Store(true)
		return true, err
	case !*fresh && j.cfg.Self.Removed() != nil && !j.cfg.Identity.JoinSettingChanged(j.cfg.joinSetting()):
		return false, shortError(j.cfg.Self.Removed())
	}
	*fresh, err = j.join(*fresh)
	return false, err
}

var errCatchingUp = errors.New("this node copies the data of the cluster, and has not caught up yet")

// confirmStart announces this start to the voters. behind reports whether one has seen a later one.
func (j *Joiner) confirmStart() (behind bool, err error) {
	stale := j.staleLog() // first, so that the voters are not older
	voters := j.cfg.Roster.Voters()
	confirmed, last := 0, error(nil)
	votersWithoutUs := 0 // voters that do not count it as a member
	if len(voters) == 0 {
		return false, errors.New("the leader has not sent the configuration yet")
	}
	if stale {
		return false, errCatchingUp
	}
	for _, v := range voters {
		if v.ID == j.cfg.ID {
			confirmed++
			continue
		}
		reply, err := j.gossip.helloVoter(v)
		switch {
		case err != nil:
			last = err
		case reply.Behind || j.cfg.Identity.State().Lost:
			return true, j.markLost()
		case reply.Empty: // it has no configuration at all
			confirmed++
		default:
			confirmed++
			if !reply.Member {
				votersWithoutUs++
			}
		}
	}
	if confirmed < election.Majority(len(voters)) {
		return false, fmt.Errorf("%d of %d voters are here, a majority must be: %w", confirmed, len(voters), last)
	}
	if err := j.gossip.inferRemoval(votersWithoutUs); err != nil {
		return false, err
	}
	// Before this node can lead, it asks the peers that its configuration lacks. A sole voter
	// has asked nobody yet.
	if j.gossip.outnumbered() && j.gossip.probeRivals() || j.cfg.Identity.State().Lost {
		return true, j.markLost()
	}
	j.cfg.Self.confirmed.Store(true)
	j.cfg.OnConfirmed()
	return false, nil
}

// staleLog reports whether the log may lack the entry at which this node last rejoined. Its
// configuration may then even name it as the only voter. The length alone does not show that:
// an old copy may end with entries of an earlier term that were never committed.
func (j *Joiner) staleLog() bool {
	last, state := j.cfg.Raft.LastEntry(), j.cfg.Identity.State()
	return last.Index < state.RenewedAt || last.Term < state.RenewedIn
}

func (j *Joiner) markLost() error {
	j.cfg.Logger.Warn("this data directory is an older copy: joining the cluster again")
	return j.cfg.Identity.MarkLost()
}

// join asks the leader to take one step: to add this node as a non-voter or, once it
// has caught up, as a voter. stillFresh is false once the leader has accepted the new start.
func (j *Joiner) join(fresh bool) (stillFresh bool, err error) {
	req := joinRequest{
		Member:  peer.Member{ID: j.cfg.ID, Address: j.cfg.Address},
		Voter:   j.wantsVote(),
		Fresh:   fresh,
		Applied: j.cfg.Applied.Index(),
		Start:   j.cfg.Identity.Start(),
		Info:    j.cfg.Info(),
		Again:   j.cfg.elastic() || j.cfg.Identity.JoinSettingChanged(j.cfg.joinSetting()),
	}
	if fresh {
		j.cfg.Self.rejoining.Store(true)
	}
	reply, err := j.askJoin(req)
	if fault.Is(err, fault.Unauthorized) { // it was removed, and had not learned of that
		if err := j.cfg.Self.markRemoved(); err != nil {
			return fresh, err
		}
		return fresh, shortError(j.cfg.Self.Removed())
	}
	if err != nil {
		return fresh, err
	}
	j.keepsVote.Store(false)
	if err := j.cfg.Identity.Admitted(reply.Index, j.cfg.joinSetting(), ""); err != nil {
		return fresh, err
	}
	j.cfg.Self.update()
	if fresh {
		c, err := peer.ParseClusterID(reply.Cluster)
		if err == nil {
			err = j.cfg.Self.AdoptCluster(c)
		}
		if err != nil {
			return fresh, err
		}
		return false, j.cfg.Identity.Renew(reply.Boot, reply.Index, reply.Term)
	}
	if !reply.Done {
		return false, errCatchingUp
	}
	// Trust the leader: this node's own log may still give it a vote that was
	// taken away.
	j.cfg.Self.rejoining.Store(false)
	if err := j.cfg.Identity.Rejoined(); err != nil || j.Settled() {
		return false, err
	}
	return false, errors.New("the leader has not sent the last change of the configuration yet")
}

// askJoin asks the known nodes, and then the leader that they name. Of several errors
// it prefers one that is about this node.
func (j *Joiner) askJoin(req joinRequest) (joinReply, error) {
	if j.cfg.Leadership.Leads() {
		ctx, cancel := context.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue)
		defer cancel()
		return j.admin.ServeJoin(ctx, j.cfg.ID, req)
	}
	var last error = consensus.ErrNotLeader
	for _, m := range j.contacts() {
		for range 3 {
			ctx, cancel := context.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue)
			reply, err := peer.CallJSON[joinReply](ctx, j.cfg.Port, m, peer.MethodJoin, req)
			cancel()
			if err != nil {
				if consensus.NotWritten(last) {
					last = err
				}
				break
			}
			if reply.Leader == nil {
				return reply, nil
			}
			m = *reply.Leader
		}
	}
	return joinReply{}, fmt.Errorf("join: %w", last)
}

// contacts returns the nodes to ask; those of Settings.Join have no id.
func (j *Joiner) contacts() []peer.Member {
	var all []peer.Member
	if l, ok := j.cfg.Leadership.Remote(); ok {
		all = append(all, l)
	}
	for _, a := range j.cfg.Join {
		all = append(all, peer.Member{Address: a})
	}
	for _, p := range j.cfg.Peers {
		if p.ID != j.cfg.ID {
			all = append(all, p)
		}
	}
	for _, s := range j.cfg.Roster.Servers() {
		if s.ID != raft.ServerID(j.cfg.ID) {
			all = append(all, j.cfg.Roster.Member(s))
		}
	}
	return all
}
