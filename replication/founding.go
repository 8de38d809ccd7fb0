package replication

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// How a node becomes a member that may vote.
//
//   - An empty directory without peers founds a cluster of one.
//   - An empty directory with a list of peers founds a cluster only if every node of
//     the list answers and is empty too, because a missing one may have data. All
//     founders bootstrap the same configuration, and elect a leader. If one of them
//     has data, the node joins its cluster instead.
//   - A node that joins becomes a non-voter, catches up, and becomes a voter.
//     If it was a voter before, its vote is taken away first.
//   - A node that starts tells the voters its boot number. It does not vote until a
//     majority has confirmed that they know no higher one. Otherwise its directory is
//     an older copy, which may lack votes and entries, and it joins like an empty node.
//   - A full member keeps the vote that an operator has given or taken, until it is started
//     with another setting, or joins again.
//   - A removed node stays out (removal.go).

// errNotConfirmed is the answer of a node that may not vote yet.
var errNotConfirmed = errors.New("replication: this start is not confirmed by a majority yet")

// membershipPause is the pause between two steps towards membership. It grows
// with the number of attempts, up to longestMembershipPause.
const (
	membershipPause        = 100 * time.Millisecond
	longestMembershipPause = time.Second
)

// ensureMembership runs until this node is the kind of member that it is configured to be.
func (r *Replica) ensureMembership() {
	fresh := len(r.servers()) == 0
	told := ""
	for tries := 0; r.ctx.Err() == nil; tries++ {
		done, err := r.membershipStep(&fresh)
		if done {
			r.obstacle.Store(nil)
			return
		}
		if err == nil {
			continue
		}
		why := err.Error()
		r.obstacle.Store(&why)
		if tries >= 10 && (why != told || tries%50 == 0) {
			told = why
			r.log.Warn("waiting to become a member of the cluster", "reason", why)
		}
		sleep(r.ctx, min(membershipPause*time.Duration(1+tries/10), longestMembershipPause))
	}
}

// membershipStep takes the next step. fresh: this node has no data, and the cluster
// does not know that yet.
func (r *Replica) membershipStep(fresh *bool) (done bool, err error) {
	empty := len(r.servers()) == 0
	switch {
	case empty && len(r.cfg.Cluster.Join) == 0 && !r.identity.cluster().Known():
		holder, err := r.foundCluster()
		if holder == "" {
			*fresh = *fresh && err != nil
			return false, err
		}
		*fresh, err = r.join(*fresh)
		if notWritten(err) {
			err = fmt.Errorf("%s has the data of a cluster that nobody leads: start its other members. If most of them have lost their data, stop all nodes, and continue from the data folder of %s (kissvdb restore)", holder, holder)
		}
		return false, err
	case *fresh && !empty && r.foundedByOthers():
		*fresh = false
		return false, nil
	case !r.confirmed.Load() && !*fresh:
		*fresh, err = r.confirmStart()
		return false, err
	case r.settled():
		err = r.identity.admitted(0, r.joinSetting(), r.voteSetting())
		r.keepsVote.Store(true)
		return true, err
	case !*fresh && r.Removed() != nil && !r.identity.joinSettingChanged(r.joinSetting()):
		return false, shortError(r.Removed())
	}
	*fresh, err = r.join(*fresh)
	return false, err
}

// settled reports whether this node is the kind of member that it is configured to be.
func (r *Replica) settled() bool {
	s, ok := r.lookup(r.cfg.ID)
	if !ok || !r.confirmed.Load() || r.rejoined.Load() || r.addressChanged() || r.Removed() != nil {
		return false
	}
	switch {
	case r.keepsVote.Load():
		return true
	case r.cfg.Cluster.NonVoter:
		return s.Suffrage != raft.Voter
	}
	return s.Suffrage == raft.Voter || len(r.cfg.Cluster.Join) == 0
}

// foundingMembers returns the configured founders; without any, this node alone.
func (r *Replica) foundingMembers() []Member {
	if len(r.cfg.Cluster.Peers) == 0 {
		return []Member{{ID: r.cfg.ID, Address: r.cfg.Network.Address}}
	}
	return r.cfg.Cluster.Peers
}

// bootstrap writes the first configuration.
func (r *Replica) bootstrap(members []Member) error {
	var c raft.Configuration
	for _, m := range members {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address), Suffrage: raft.Voter})
	}
	err := r.raft.BootstrapCluster(c).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// foundCluster bootstraps the cluster if all founders answer and are blank. If one of
// them has data, it is returned as holder, and its cluster is to be joined. Otherwise
// the error says what is missing.
func (r *Replica) foundCluster() (holder string, err error) {
	list := r.foundingMembers()
	others := slices.DeleteFunc(slices.Clone(list), func(m Member) bool { return m.ID == r.cfg.ID })
	var waits []string
	for i, a := range r.helloAll(others) {
		p := others[i]
		switch {
		case a.err != nil:
			waits = append(waits, fmt.Sprintf("%s does not answer (%v)", p.ID, shortError(a.err)))
		case r.founders.has(p.ID):
		case a.reply.Empty || a.reply.Blank:
			waits = append(waits, fmt.Sprintf("%s has another list", p.ID))
		default:
			return p.ID, nil
		}
	}
	if len(waits) > 0 {
		return "", fmt.Errorf("a cluster is founded when all nodes of CLUSTER_PEERS answer and have the same list, but %s. Start what is missing; only if there has never been a cluster, you can take it out of the list on all nodes instead", strings.Join(waits, ", "))
	}
	return "", r.bootstrap(list)
}

// shortError returns the error of the network or the peer, without its context.
func shortError(err error) error {
	var network *net.OpError
	var refused *peer.RefusedError
	var said *fault.Error
	switch {
	case errors.As(err, &refused):
		return refused
	case errors.As(err, &network):
		return network
	case errors.As(err, &said):
		return errors.New(said.Message)
	}
	return err
}

// foundingListHash is equal on nodes with the same founders.
func (r *Replica) foundingListHash() string {
	h := foundingHash(r.foundingMembers())
	return hex.EncodeToString(h[:])
}

// blank reports whether this node has at most the founding configuration. A founder
// that bootstrapped before the others restarted still counts as blank.
func (r *Replica) blank() bool {
	if r.identity.cluster().Known() {
		return false
	}
	servers, list := r.servers(), r.foundingMembers()
	for _, s := range servers {
		if !slices.Contains(list, Member{ID: string(s.ID), Address: string(s.Address)}) {
			return false
		}
	}
	return len(servers) == 0 || len(servers) == len(list) && r.raft.LastIndex() <= 1
}

// founders remembers which peers with the same list were blank, by the nonce of their
// start. They count as blank while they run: any data is of the cluster that they
// founded with this node.
type founders struct{ seen sync.Map } // from a node's id to that nonce

func (f *founders) note(id string, s start, blank bool) {
	if blank {
		f.seen.Store(id, s.Nonce)
	} else if nonce, _ := f.seen.Load(id); nonce != s.Nonce {
		f.seen.Delete(id)
	}
}

func (f *founders) has(id string) bool {
	_, seen := f.seen.Load(id)
	return seen
}

// foundedByOthers reports whether the other founders bootstrapped before this node
// could. It may vote at once, because it has never voted.
func (r *Replica) foundedByOthers() bool {
	blank := 1
	for _, p := range r.cfg.Cluster.Peers {
		if p.ID != r.cfg.ID && r.founders.has(p.ID) {
			blank++
		}
	}
	return blank >= election.Majority(len(r.cfg.Cluster.Peers)) && len(r.cfg.Cluster.Peers) > 0
}

// confirmStart tells the voters about this start. behind: one of them knows a later one.
func (r *Replica) confirmStart() (behind bool, err error) {
	voters := r.voters()
	known, last := 0, error(nil)
	strange := 0 // voters that do not know it as a member
	if len(voters) == 0 {
		return false, errors.New("the leader has not sent the configuration yet")
	}
	for _, v := range voters {
		if v.ID == r.cfg.ID {
			known++
			continue
		}
		reply, err := r.helloVoter(v)
		switch {
		case err != nil:
			last = err
		case reply.Behind || r.identity.get().Lost:
			r.log.Warn("this data directory is an older copy: joining the cluster again", "peer", v.ID)
			return true, r.identity.markLost()
		case reply.Empty: // it knows no members at all
			known++
		default:
			known++
			if !reply.Member {
				strange++
			}
		}
	}
	if known < election.Majority(len(voters)) {
		return false, fmt.Errorf("%d of %d voters are here, a majority must be: %w", known, len(voters), last)
	}
	if err := r.inferRemoval(strange); err != nil {
		return false, err
	}
	if r.outnumbered() {
		r.probeRivals() // before this node can lead
	}
	r.confirmed.Store(true)
	signal(r.failover.start)
	return false, nil
}

// servers returns the latest configuration in this node's log.
func (r *Replica) servers() []raft.Server {
	f := r.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// voters returns the members that may vote.
func (r *Replica) voters() []Member {
	var voters []Member
	for _, s := range r.servers() {
		if s.Suffrage == raft.Voter {
			voters = append(voters, r.member(s))
		}
	}
	return voters
}

// errNotMember refuses calls from nodes that are not members.
var errNotMember = fault.New(fault.Unauthorized, "not a member of this cluster")

// votes reports whether this node is a voter.
func (r *Replica) votes() bool {
	s, member := r.lookup(r.cfg.ID)
	return member && s.Suffrage == raft.Voter
}

// isMember reports whether id is in the latest configuration.
func (r *Replica) isMember(id string) bool {
	_, ok := r.lookup(id)
	return ok
}

// otherVoters returns the voters except this node.
func (r *Replica) otherVoters() []Member {
	return slices.DeleteFunc(r.voters(), func(v Member) bool { return v.ID == r.cfg.ID })
}
