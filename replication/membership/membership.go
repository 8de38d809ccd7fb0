// Package membership founds and joins clusters, and adds and removes their members.
//
//	self.go       Self tracks whether this node may vote, and whether it was removed
//	gossip.go     Gossip exchanges hello messages with other nodes
//	clock.go      the clock readings that hellos carry
//	sightings.go  detecting nodes of other clusters
//	twins.go      detecting two processes with the same node id
//	admin.go      Admin makes the changes that an operator requests
//	admission.go  the changes that a joining node requests
//	votes.go      recording why a member is a non-voter
//	status.go     collecting the status of all members
//	joiner.go     Joiner takes this node through the states that lead to full membership
//	join.go       the requests that a Joiner sends to the leader
//	founding.go   starting a new cluster, either empty or from restored data
//	elastic.go    clusters whose membership follows the nodes that are running
//
// Each of the four types uses only the types listed before it. Joiner.state and Joiner.step follow the table
// of states in docs/decisions/0030-bootstrap-and-removal.md row by row.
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
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Settings say which cluster a node belongs to, and what it exchanges with the other members.
type Settings struct {
	Peers    []peer.Member // the founding members, including this node; empty for a single node
	Join     []string      // peer addresses of a running cluster to join
	NonVoter bool          // whether to join as a read replica
	// Permanent lists the ids of the nodes that remain members while they are down. If it is not empty, the
	// cluster is elastic: all other nodes are transient, and are members only while they run.
	Permanent []string
	// Configured holds the operator's original values of Join and NonVoter if the caller has overridden
	// those fields for this run. Otherwise it is nil.
	Configured *JoinSetting

	// Format is the newest format of entries that this node's state machine understands.
	Format uint64
	// Info returns the opaque bytes that this node reports to the other members as Status.Info.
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

// voteSetting returns the configured role, "voter" or "non-voter", as it is stored in identity.State.Vote. It
// returns "" if the node has no join addresses. It also returns "" in an elastic cluster, whose nodes ask for their
// roles again at every start.
func (s Settings) voteSetting() string {
	switch c := s.configured(); {
	case len(c.Join) == 0 || s.elastic():
		return ""
	case c.NonVoter:
		return "non-voter"
	}
	return "voter"
}

// listed returns the ids of the nodes in CLUSTER_PEERS.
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

// Config holds the settings and dependencies that Gossip, Admin and Joiner share.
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

	// LastStored returns the index of the last log entry on this node's disk.
	LastStored func() uint64
	// SnapshotTurn returns this node's Status.SnapshotTurn.
	SnapshotTurn func() int32
	// HandOver transfers the leadership to the best successor that the choice allows.
	HandOver func(context.Context, election.Choice) (asked string, err error)
	// ConfirmLeader fails unless a majority confirms that this node still leads. It writes nothing to the log.
	ConfirmLeader func(context.Context) error
	// Halted returns an error once this node has halted, and nil until then.
	Halted func() error
	// OnConfirmed is called when this node becomes eligible for election.
	OnConfirmed func()

	Tasks  *task.Group
	Logger *slog.Logger
}

// contacts returns the other nodes that Join and Peers name. Nodes from Join have an address but no id.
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

// reason holds an explanation for operators, or "" if there is nothing to explain. It is safe for
// concurrent use.
type reason struct{ text atomic.Value }

func (r *reason) set(text string) { r.text.Store(text) }

func (r *reason) get() string {
	text, _ := r.text.Load().(string)
	return text
}

// shortError unwraps err to the underlying network error or peer's message, dropping the prefixes that
// callers have added.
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
