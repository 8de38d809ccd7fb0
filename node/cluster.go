package node

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/replication"
)

// clusterTimeout limits the requests that a node sends to the other members on its own
// initiative.
const clusterTimeout = 2 * time.Second

// Cluster is what this node knows about the cluster.
type Cluster struct {
	Cluster string   `json:"cluster"` // its id
	Node    string   `json:"node"`    // this member's id
	Leader  *string  `json:"leader"`  // member id; null if none is known
	Term    uint64   `json:"term"`
	Members []Member `json:"members"`
}

// Member is a member as this node sees it. The fields after Reachable are what the
// member reports about itself, and are zero if it cannot be reached.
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
	DiskFree      uint64 `json:"disk_free,omitzero"` // bytes; 0 also if unknown

	Checksum *fsm.Checksum `json:"checksum,omitempty"` // the newest; nil if there is none yet
	Warnings []Warning     `json:"warnings,omitempty"`
	URLs     []string      `json:"urls,omitempty"` // all addresses for clients, URL first
}

// info is what a member reports about itself to the others, in JSON.
type info struct {
	URL     string `json:"url"`
	Offset  uint64 `json:"offset"`
	Version string `json:"version"`
	Format  uint64 `json:"format,omitempty"`   // the newest record format that it understands
	DiskLow bool   `json:"disk_low,omitempty"` // its disk has no room for writes that make the store larger
	Keyed   bool   `json:"keyed,omitempty"`    // its API requires a key
	Damaged bool   `json:"damaged,omitempty"`  // it has damaged files, and waits until the others can spare it

	DiskFull  bool   `json:"disk_full,omitempty"`  // its disk has no room even for writes that free space
	DiskFree  uint64 `json:"disk_free,omitempty"`  // bytes; 0 also if unknown
	MemoryLow string `json:"memory_low,omitempty"` // describes the shortage, to follow the member's id

	Checksums []fsm.Checksum  `json:"checksums,omitempty"`
	Warnings  []Warning       `json:"warnings,omitempty"`
	URLs      []string        `json:"urls,omitempty"`
	Backup    *BackupProgress `json:"backup,omitempty"` // nil if there is no continuous backup
}

// info returns this node's info. Replication calls it whenever a member asks, and when
// this node asks to join, which may be before the log is open for anything else.
func (n *Node) info() []byte {
	var warnings []Warning
	if n.openReplica.Load() != nil {
		warnings = n.warnings()
	}
	b, err := json.Marshal(info{
		URL:     n.cfg.URL,
		Offset:  n.fsm.Offset(),
		Version: n.cfg.Version,
		Format:  n.format(),
		DiskLow: n.disk.low(),
		Keyed:   n.cfg.Keyed,
		Damaged: n.hasDamage.Load(),

		DiskFull:  n.disk.below(deleteReserve),
		DiskFree:  n.disk.free.Load(),
		MemoryLow: n.memory.shortage(),

		Checksums: n.fsm.Checksums(),
		Warnings:  warnings,
		URLs:      n.cfg.URLs,
		Backup:    n.ContinuousBackup(),
	})
	if err != nil {
		return nil
	}
	return b
}

// decodeInfo returns the zero info if b is not one.
func decodeInfo(b []byte) info {
	var i info
	if json.Unmarshal(b, &i) != nil {
		return info{}
	}
	return i
}

func (i *info) newest() *fsm.Checksum {
	if len(i.Checksums) == 0 {
		return nil
	}
	return &i.Checksums[len(i.Checksums)-1]
}

// memberInfos holds the last info of each member.
type memberInfos struct {
	mu   sync.Mutex
	byID map[string]info

	slowAt atomic.Pointer[time.Time] // when asking for formats last timed out with a member outdated; nil = it did not
}

func (t *memberInfos) get(id string) (said info, ever bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	said, ever = t.byID[id]
	return said, ever
}

// members asks every member for its status, and keeps the infos.
func (n *Node) members(ctx context.Context) []replication.MemberStatus {
	members := n.replica.Members.List(ctx)
	n.infos.mu.Lock()
	defer n.infos.mu.Unlock()
	if n.infos.byID == nil {
		n.infos.byID = map[string]info{}
	}
	for _, m := range members {
		if m.Reachable {
			n.infos.byID[m.ID] = decodeInfo(m.Info)
		}
	}
	return members
}

// LeaderURL returns the leader's address for clients, as last reported. It is empty if
// no other node is known to lead.
func (n *Node) LeaderURL() string {
	leader := n.replica.Status().Leader.ID
	if leader == n.cfg.ID {
		return ""
	}
	said, _ := n.infos.get(leader)
	return said.URL
}

// Cluster asks all members, with a time limit for each, and returns what they report.
func (n *Node) Cluster(ctx context.Context) (Cluster, error) {
	status := n.replica.Status()
	c := Cluster{Cluster: status.Cluster, Node: status.ID, Term: status.Term}
	if status.Leader.ID != "" {
		c.Leader = &status.Leader.ID
	}
	var head uint64
	for _, m := range n.members(ctx) {
		i := decodeInfo(m.Info)
		c.Members = append(c.Members, Member{
			ID: m.ID, URL: i.URL, Address: m.Address, Voter: m.Voter, Role: m.Role,
			Reachable: m.Reachable, AppliedOffset: i.Offset, Version: i.Version, DiskFree: i.DiskFree, Checksum: i.newest(), Warnings: i.Warnings, URLs: i.URLs,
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

// AddMember adds a member that listens at address, or will soon.
func (n *Node) AddMember(ctx context.Context, id, address string, voter bool) error {
	if err := n.replica.Members.Add(ctx, id, address, voter); err != nil {
		return n.fault(err)
	}
	return nil
}

// RemoveMember removes a member permanently.
func (n *Node) RemoveMember(ctx context.Context, id string) error {
	if err := n.replica.Members.Remove(ctx, id); err != nil {
		return n.fault(err)
	}
	return nil
}

// Membership returns a context that ends when this node is removed from the cluster.
// Its cause is a *fault.Error. The node serves no data from then on.
func (n *Node) Membership() context.Context { return n.replica.Self.Membership() }

// TransferLeadership makes the member id the leader. If id is empty, the member with
// the longest log becomes the leader.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if err := n.replica.Members.TransferLeadership(ctx, id); err != nil {
		return n.fault(err)
	}
	return nil
}

// StepDown hands over leadership if this node leads. The node continues to serve, and
// forwards writes to the new leader. Call it before Close, so that no request fails.
func (n *Node) StepDown(ctx context.Context) error { return n.replica.StepDown(ctx) }

// Progress is how far this node has followed the log.
type Progress struct {
	Term                                 uint64
	AppliedIndex, CommitIndex, LastIndex uint64
}

// Progress returns how far this node has followed the log, without asking the others.
func (n *Node) Progress() Progress {
	s := n.replica.Status()
	return Progress{Term: s.Term, AppliedIndex: s.AppliedIndex, CommitIndex: s.CommitIndex, LastIndex: s.LastIndex}
}
