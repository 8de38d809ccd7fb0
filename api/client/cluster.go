package client

import (
	"context"
	"encoding/json"
	"net/http"
)

// Cluster is one node's view of the cluster.
type Cluster struct {
	ID      string   `json:"cluster"`
	Node    string   `json:"node"`   // the node that responded
	Leader  string   `json:"leader"` // the leader's member id, or empty if unknown
	Term    uint64   `json:"term"`
	Members []Member `json:"members"`
}

// A Member is a node of a cluster. If it is not reachable, URL and Priority are its last known values, and
// the other fields after Reachable are zero.
type Member struct {
	ID            string `json:"id"`
	URL           string `json:"url"`     // the URL that clients connect to
	Address       string `json:"address"` // the address that other nodes connect to
	Voter         bool   `json:"voter"`
	Role          string `json:"role"`
	Reachable     bool   `json:"reachable"`
	AppliedOffset uint64 `json:"applied_offset"`
	Lag           uint64 `json:"lag"` // the number of offsets by which it trails the leader
	Version       string `json:"version"`
	Priority      int    `json:"priority"`  // the setting CLUSTER_PRIORITY
	StaleMS       int64  `json:"stale_ms"`  // if the member is stale, the time since it was up to date
	DiskFree      uint64 `json:"disk_free"` // free disk space in bytes, or zero if unknown

	Checksum Checksum `json:"checksum"` // the latest checksum, or zero if there is none yet

	// lists holds the member's slices and maps, or is nil if all are empty. It is a pointer so that Member
	// values can be compared with ==.
	lists *memberLists
}

// memberLists holds the slices and maps of a Member.
type memberLists struct {
	Warnings    []Warning        `json:"warnings"`
	URLs        []string         `json:"urls"`
	MemoryParts map[string]int64 `json:"memory_parts"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *Member) UnmarshalJSON(b []byte) error {
	type plain Member
	if err := json.Unmarshal(b, (*plain)(m)); err != nil {
		return err
	}
	var lists memberLists
	if err := json.Unmarshal(b, &lists); err != nil {
		return err
	}
	m.lists = nil
	if len(lists.Warnings)+len(lists.URLs)+len(lists.MemoryParts) > 0 {
		m.lists = &lists
	}
	return nil
}

// Warnings returns the member's current warnings.
func (m *Member) Warnings() []Warning {
	if m.lists == nil {
		return nil
	}
	return m.lists.Warnings
}

// URLs returns all URLs at which the member serves clients, starting with m.URL. It returns nil if m.URL is the
// member's only URL. Some of the URLs may be reachable only from another network.
func (m *Member) URLs() []string {
	if m.lists == nil {
		return nil
	}
	return m.lists.URLs
}

// MemoryParts returns the member's memory use in bytes, broken down by purpose, or nil if the member does
// not report it.
func (m *Member) MemoryParts() map[string]int64 {
	if m.lists == nil {
		return nil
	}
	return m.lists.MemoryParts
}

// A Warning is a condition that needs an operator's attention although the node still
// works.
type Warning struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// A Checksum is a hash of all data at one log index. It is the same on every node.
type Checksum struct {
	Index  uint64 `json:"index"`
	Offset uint64 `json:"offset"`
	Hash   string `json:"hash"`
}

// Cluster returns the members and the leader, as seen by the node that responds.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	view := &Cluster{}
	if err := c.do(ctx, &request{method: http.MethodGet, path: "/v1/cluster"}, view); err != nil {
		return nil, err
	}
	return view, nil
}

// AddMember adds the node whose peer port is, or will soon be, at address. A member that
// is not a voter is a read replica.
func (c *Client) AddMember(ctx context.Context, id, address string, voter bool) error {
	member := map[string]any{"id": id, "address": address, "voter": voter}
	return c.manage(ctx, http.MethodPost, "/v1/cluster/members", member, nil)
}

// RemoveMember removes a node permanently.
func (c *Client) RemoveMember(ctx context.Context, id string) error {
	route, err := path("cluster", "members", id)
	if err != nil {
		return err
	}
	return c.manage(ctx, http.MethodDelete, route, nil, nil)
}

// RebuildMember makes the halted or stuck node with the given id set its data aside and copy the data from the other
// nodes. It returns when the rebuild has begun.
func (c *Client) RebuildMember(ctx context.Context, id string) error {
	route, err := path("cluster", "members", id, "rebuild")
	if err != nil {
		return err
	}
	return c.manage(ctx, http.MethodPost, route, nil, nil)
}

// MoveLeader transfers leadership to the member with the given id or, if id is empty, to the member with
// the longest log.
func (c *Client) MoveLeader(ctx context.Context, id string) error {
	body := map[string]any{}
	if id != "" {
		body["id"] = id
	}
	return c.manage(ctx, http.MethodPost, "/v1/cluster/leader", body, nil)
}

// Checksum makes every node hash its data at the same log index, and returns the checksum
// of the node that responds.
func (c *Client) Checksum(ctx context.Context) (Checksum, error) {
	var sum Checksum
	err := c.manage(ctx, http.MethodPost, "/v1/cluster/checksum", nil, &sum)
	return sum, err
}

// Checksums returns a node's most recent checksums. Use [Client.At] to choose the node.
func (c *Client) Checksums(ctx context.Context) ([]Checksum, error) {
	var sums []Checksum
	err := c.do(ctx, &request{method: http.MethodGet, path: "/v1/cluster/checksum"}, &sums)
	return sums, err
}

func (c *Client) manage(ctx context.Context, method, route string, body, into any) error {
	r := &request{kind: manage, method: method, path: route}
	if body != nil {
		var err error
		if r.body, err = encode(body); err != nil {
			return err
		}
	}
	return c.do(ctx, r, into)
}
