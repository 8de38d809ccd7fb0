// Package membership makes a node a member of its cluster, and keeps it one.
//
//	self.go    Self: whether this node may vote, and whether it was removed
//	gossip.go  Gossip: hellos between nodes; clock.go: the clocks that they carry;
//	           sightings.go: nodes of other clusters; twins.go: two processes with one id
//	admin.go   Admin: changes that an operator requests; admission.go: those that a node requests;
//	           votes.go: why a member has no vote; status.go: what the members report
//	joiner.go  Joiner: the states of this node, and the step that leads out of each;
//	           founding.go: the steps that begin a cluster, empty or restored
//	elastic.go what Admin and Joiner do in a cluster whose members are the nodes that run
//
// Each of these types uses only those before it. Decision 30 has the table of the states, which
// Joiner.state and Joiner.step follow row by row.
package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Settings say which cluster a node belongs to, and what it exchanges with the other members.
type Settings struct {
	Peers    []peer.Member // founding members, including this node; empty = a single node
	Join     []string      // peer addresses of a running cluster to join
	NonVoter bool          // join as a read replica
	// Permanent makes the cluster elastic, unless it is empty. It has the ids of the members that
	// remain while they are down.
	Permanent []string
	// Configured is what the operator has set for Join and NonVoter, if this start overrides them.
	Configured *JoinSetting

	// Info returns the Status.Info of this node.
	Info func() []byte
	// AdmitMember is called with the Info of a node that wants to join; an error refuses it.
	AdmitMember func(info []byte) error
	// Clock returns this node's reading of the time, which is sent to the other voters.
	Clock func() Reading
	// Steady is a monotonic clock.
	Steady func() time.Duration
}

// JoinSetting is how a node is configured to join.
type JoinSetting struct {
	Join     []string
	NonVoter bool
}

func (s Settings) configured() JoinSetting {
	if s.Configured != nil {
		return *s.Configured
	}
	return JoinSetting{Join: s.Join, NonVoter: s.NonVoter}
}

// joinSetting returns the configured Join in the form in which it is stored.
func (s Settings) joinSetting() string { return strings.Join(s.configured().Join, ",") }

// voteSetting returns the configured NonVoter in the form in which it is stored; empty for
// a node that does not join, or that asks for its role at every start.
func (s Settings) voteSetting() string {
	switch c := s.configured(); {
	case len(c.Join) == 0 || s.elastic():
		return ""
	case c.NonVoter:
		return "non-voter"
	}
	return "voter"
}

// listed returns the ids of CLUSTER_PEERS.
func (s Settings) listed() []string {
	if s.elastic() {
		return s.Permanent
	}
	ids := make([]string, len(s.Peers))
	for i, p := range s.Peers {
		ids[i] = p.ID
	}
	return ids
}

// Config is what Gossip, Admin and Joiner need.
type Config struct {
	Settings
	ID, Address string
	Timeouts    consensus.Timeouts

	Self       *Self
	Identity   *identity.Store
	Raft       *consensus.Raft
	Roster     *consensus.Roster
	Leadership *consensus.Leadership
	Port       *peer.Port
	Applied    *machine.Watermark

	LastStored   func() uint64                              // index of the last entry on this node's disk
	SnapshotTurn func() int32                               // returns the Status.SnapshotTurn of this node
	HandOver     func(ctx context.Context, to string) error // transfers the leadership; empty = to any voter
	Halted       func() error                               // is not nil once this node has halted
	OnConfirmed  func()                                     // this node may now stand for election

	Tasks  *task.Group
	Logger *slog.Logger
}

// contacts returns the other nodes that the settings name; those of Join have no id.
func (c *Config) contacts() (all []peer.Member) {
	for _, address := range c.Join {
		if address != c.Address {
			all = append(all, peer.Member{Address: address})
		}
	}
	for _, p := range c.Peers {
		if p.ID != c.ID {
			all = append(all, p)
		}
	}
	return all
}

// retryPause is the shortest pause between two attempts of a step.
const retryPause = 100 * time.Millisecond

// reason is an explanation for operators; empty = none. It is safe for concurrent use.
type reason struct{ text atomic.Value }

func (r *reason) set(text string) { r.text.Store(text) }

func (r *reason) get() string {
	text, _ := r.text.Load().(string)
	return text
}

// shortError returns the error of the network or the peer, without its context.
func shortError(err error) error {
	var network *net.OpError
	var refused *peer.RefusedError
	var reported *fault.Error
	switch {
	case errors.As(err, &refused):
		return refused
	case errors.As(err, &network):
		return network
	case errors.As(err, &reported):
		return errors.New(reported.Message)
	}
	return err
}
