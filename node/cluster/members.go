// Package cluster is a node's view of the other members: what each reports about itself, and the
// changes of membership and leadership.
package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/replication"
)

// localTimeout is the time limit for a node's background requests to other members on a local network.
// WithTimeout extends it for slower networks.
const localTimeout = 2 * time.Second

// StartPollInterval is how often a starting node checks whether it knows the members.
const StartPollInterval = 20 * time.Millisecond

// View is this node's view of the cluster.
type View struct {
	Cluster string   `json:"cluster"` // the cluster's id
	Node    string   `json:"node"`    // this member's id
	Leader  *string  `json:"leader"`  // the leader's id, or null if no leader is known
	Term    uint64   `json:"term"`
	Members []Member `json:"members"`
}

// Member is a member as this node sees it. The member itself reports its addresses for clients, and the fields after
// Reachable. If it cannot be reached, its addresses and Priority are the last known values, and the rest is zero.
type Member struct {
	ID            string `json:"id"`
	URL           string `json:"url"`
	Address       string `json:"address"`
	Voter         bool   `json:"voter"`
	Role          string `json:"role"`
	Reachable     bool   `json:"reachable"`
	AppliedOffset uint64 `json:"applied_offset"`
	Lag           uint64 `json:"lag"` // the leader's applied offset minus this member's
	Version       string `json:"version"`
	Priority      int    `json:"priority"`
	StaleMS       int64  `json:"stale_ms,omitzero"`     // the member's Kiss-Stale, or zero if it is not stale
	DiskFree      uint64 `json:"disk_free,omitzero"`    // free bytes, or zero if unknown
	Memory        uint64 `json:"memory,omitzero"`       // bytes in use, without garbage and cached indexes
	MemoryLimit   uint64 `json:"memory_limit,omitzero"` // the limit in bytes, or zero if unknown

	// MemoryParts breaks down the memory use by component. Members of version 0.3 do not report it.
	MemoryParts map[string]int64 `json:"memory_parts,omitempty"`

	Checksum *fsm.Checksum `json:"checksum,omitempty"` // the newest checksum, or nil
	Warnings []Warning     `json:"warnings,omitempty"`
	URLs     []string      `json:"urls,omitempty"` // all addresses for clients, URL first
}

// Members observes and changes the membership of the cluster.
type Members struct {
	self    string // this member's id
	replica *replication.Replica
	log     *slog.Logger

	mu    sync.Mutex
	infos map[string]Info    // the last Info that each member reported, keyed by id
	saved map[string]contact // the content of contactsFile
}

// NewMembers returns the members as node self sees them.
func NewMembers(self string, replica *replication.Replica, log *slog.Logger) *Members {
	return &Members{self: self, replica: replica, log: log, infos: map[string]Info{}}
}

// Self returns the id of this member.
func (ms *Members) Self() string { return ms.self }

// WithTimeout returns a context for a request that this node sends to the other members on its own initiative.
func (ms *Members) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return ms.replica.WithTimeout(ctx, localTimeout)
}

// RoundTrip returns the measured round-trip time from this node to a majority of the voters.
func (ms *Members) RoundTrip() time.Duration { return ms.replica.RoundTrip() }

// Poll asks every member for its status, and caches each member's Info for LastInfo.
func (ms *Members) Poll(ctx context.Context) []replication.MemberStatus {
	members := ms.replica.Members.List(ctx)
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range members {
		if m.Reachable {
			ms.infos[m.ID] = DecodeInfo(m.Info)
		}
	}
	return members
}

// LastInfo returns what a member reported when it last answered a poll.
func (ms *Members) LastInfo(id string) (i Info, ok bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	i, ok = ms.infos[id]
	return i, ok
}

// Leads reports whether this node is the leader.
func (ms *Members) Leads() bool { return ms.replica.Status().Leads }

// LeaderBackup implements backup.Source.LeaderProgress.
func (ms *Members) LeaderBackup(ctx context.Context) *backup.Progress {
	members := ms.Poll(ctx)
	leader, _ := ms.LastInfo(ms.replica.Status().Leader.ID)
	if leader.Backup == nil {
		return nil
	}
	progress := *leader.Backup
	for _, m := range members {
		if i, _ := ms.LastInfo(m.ID); i.Backup != nil && i.Backup.Attempts.Changed.After(progress.Attempts.Changed) {
			progress.Attempts = i.Backup.Attempts
		}
	}
	return &progress
}

// LeaderURL returns the leader's address for clients, as last reported. It is empty if
// no other node is known to lead.
func (ms *Members) LeaderURL() string {
	leader := ms.replica.Status().Leader.ID
	if leader == ms.self {
		return ""
	}
	i, _ := ms.LastInfo(leader)
	return i.URL
}

// Cluster asks all members, with a time limit for each, and returns what they report.
func (ms *Members) Cluster(ctx context.Context) (View, error) {
	status := ms.replica.Status()
	c := View{Cluster: status.Cluster, Node: status.ID, Term: status.Term}
	if status.Leader.ID != "" {
		c.Leader = &status.Leader.ID
	}
	members := ms.Poll(ctx)
	if self, ok := ms.replica.Members.Copying(); ok {
		members = append(members, self)
	}
	var head uint64
	for _, m := range members {
		if m.DisplayInfo != nil {
			m.Reachable, m.Info = true, m.DisplayInfo
		}
		i := DecodeInfo(m.Info)
		if !m.Reachable {
			last, _ := ms.lastContact(m.ID)
			i = Info{URL: last.URL, URLs: last.URLs, Priority: last.Priority}
		}
		c.Members = append(c.Members, Member{
			ID: m.ID, URL: i.URL, Address: m.Address, Voter: m.Voter, Role: m.Role,
			Reachable: m.Reachable, AppliedOffset: i.Offset, Version: i.Version, DiskFree: i.DiskFree,
			Memory: i.Memory, MemoryLimit: i.MemoryLimit, MemoryParts: i.MemoryParts,
			Checksum: i.newestChecksum(), Warnings: i.Warnings, URLs: i.URLs,
			Priority: i.Priority, StaleMS: i.StaleMS,
		})
		if m.ID == status.Leader.ID {
			head = i.Offset
		}
	}
	for i := range c.Members {
		if m := &c.Members[i]; m.Reachable && m.AppliedOffset < head {
			m.Lag = head - m.AppliedOffset
		}
	}
	return c, nil
}

// Add adds the node id to the cluster. address is its peer address, at which the node need not be listening yet.
func (ms *Members) Add(ctx context.Context, id, address string, voter bool) error {
	return fault.From(ms.replica.Members.Add(ctx, id, address, voter))
}

// Remove removes a member permanently.
func (ms *Members) Remove(ctx context.Context, id string) error {
	return fault.From(ms.replica.Members.Remove(ctx, id))
}

// Rebuild asks the member with the given id to move its data to another directory and copy the data of the other
// members. That member must have halted, or be a follower that cannot catch up.
func (ms *Members) Rebuild(ctx context.Context, id string) error {
	return ms.replica.Halter.Rebuild(ctx, id)
}

// Halted returns a context that ends when this node halts because its data has diverged from the cluster's.
// Its cause is a *fault.Error. The node serves only backups from then on.
func (ms *Members) Halted() context.Context { return ms.replica.Halter.Context() }

// Membership returns a context that ends when this node is removed from the cluster.
// Its cause is a *fault.Error. The node serves no data from then on.
func (ms *Members) Membership() context.Context { return ms.replica.Self.Membership() }

// Withheld returns an error while this node serves no data although it is a member, as when it waits
// for its peers after a restore, or has halted.
func (ms *Members) Withheld() error { return cmp.Or(ms.replica.Halter.Err(), ms.replica.Withheld()) }

// TransferLeadership transfers the leadership to the member with the given id. That member remains the leader
// until the next election, whatever its priority. If id is empty, an up-to-date member is chosen.
func (ms *Members) TransferLeadership(ctx context.Context, id string) error {
	return fault.From(ms.replica.Members.Appoint(ctx, id))
}

// StepDown hands over leadership if this node leads. The node continues to serve, and
// forwards writes to the new leader. Call it before Node.Close, so that no request fails.
func (ms *Members) StepDown(ctx context.Context) error { return ms.replica.StepDown(ctx) }

// Resign demotes this node to a non-voter if Config.Permanent is set and does not include this node. The node
// continues to serve. Call Resign before Node.Close, so that the majority does not depend on a node that is
// gone.
func (ms *Members) Resign(ctx context.Context) error { return ms.replica.Resign(ctx) }
