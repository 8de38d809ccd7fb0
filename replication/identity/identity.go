// Package identity stores what a node must remember about itself and its peers, besides raft's
// term and vote: its id and its cluster's, boot numbers, removed members, and why members
// have no vote.
//
// A node raises its boot number at every start, and its peers remember the highest one. A node
// with a lower one has lost its data directory or runs on an older copy, which may lack votes
// and entries.
package identity

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// key is where the stable store keeps the State.
var key = []byte("kissvdb.identity")

// Store keeps a State in raft's stable store. Each change is durable when its method returns.
// It is safe for concurrent use.
type Store struct {
	mu     sync.Mutex // held while the disk writes
	stable raft.StableStore
	state  State
	nonce  uint64 // of this start
	// public is what is durable. It is read without waiting for the disk, so that a
	// node with a slow one does not look dead.
	public atomic.Pointer[public]
}

type public struct {
	cluster peer.ClusterID
	start   Start
	state   State
}

// State is what is stored, as JSON.
type State struct {
	NodeID  string           `json:"node"`
	Cluster string           `json:"cluster,omitempty"`
	Boot    uint64           `json:"boot"`
	Lost    bool             `json:"lost,omitempty"`   // votes or entries are missing: join again
	Stored  uint64           `json:"stored,omitempty"` // the log has reached this index
	Peers   map[string]Start `json:"peers,omitempty"`

	Fresh      bool               `json:"fresh,omitempty"`      // it began empty, and has neither founded nor joined
	Restored   bool               `json:"restored,omitempty"`   // it began with a restore; the cluster has no write yet
	CopyOf     string             `json:"copy_of,omitempty"`    // refused as a copy of the member at this address
	RenewedAt  uint64             `json:"renewed_at,omitempty"` // the leader's commit index at the last Renew
	RenewedIn  uint64             `json:"renewed_in,omitempty"` // and its term
	Joining    bool               `json:"joining,omitempty"`    // it lost its data, and is not a full member again yet
	Joined     string             `json:"joined,omitempty"`     // the join setting when it was last a member
	Vote       string             `json:"vote,omitempty"`       // the setting of its vote that was last put into effect
	Admitted   uint64             `json:"admitted,omitempty"`   // when it last joined: the leader's commit index
	Configured uint64             `json:"configured,omitempty"` // index of the last configuration that was committed
	Members    map[string]string  `json:"members,omitempty"`    // their addresses by id
	Removed    map[string]Removal `json:"removed,omitempty"`    // former members
	Rulings    map[string]Ruling  `json:"rulings,omitempty"`    // on the votes of members
}

// Start is one start of a node: its boot number, and a random nonce, because an older
// copy of a directory can reach the same number.
type Start struct {
	Boot  uint64 `json:"boot"`
	Nonce uint64 `json:"nonce"`
}

// Open reads the identity and durably raises the boot number. It
// refuses a directory that belongs to another node.
func Open(stable raft.StableStore, nodeID string) (*Store, error) {
	id := &Store{stable: stable, nonce: rand.Uint64()}
	b, err := stable.Get(key)
	if err != nil && !storage.IsNotFound(err) {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	if len(b) > 0 {
		if err := json.Unmarshal(b, &id.state); err != nil {
			return nil, fmt.Errorf("read identity: %w", err)
		}
		if id.state.NodeID != nodeID {
			return nil, fmt.Errorf("the data directory belongs to node %q, not to %q: "+
				"set NODE_ID to that name, or use another DATA_DIR", id.state.NodeID, nodeID)
		}
		if _, err := id.decodeCluster(); err != nil {
			return nil, err
		}
	}
	id.state.NodeID = nodeID
	id.state.Boot++
	if id.state.Peers == nil {
		id.state.Peers = map[string]Start{}
	}
	return id, id.save()
}

// save is called with mu held, or before the identity is shared.
func (id *Store) save() error {
	b, err := json.Marshal(id.state)
	if err != nil {
		return err
	}
	if err := id.stable.Set(key, b); err != nil {
		return err
	}
	cluster, _ := id.decodeCluster() // checked when it was read
	s := id.state
	s.Peers, s.Members = maps.Clone(s.Peers), maps.Clone(s.Members)
	s.Removed, s.Rulings = maps.Clone(s.Removed), maps.Clone(s.Rulings)
	id.public.Store(&public{cluster: cluster, start: Start{Boot: s.Boot, Nonce: id.nonce}, state: s})
	return nil
}

func (id *Store) decodeCluster() (peer.ClusterID, error) {
	var c peer.ClusterID
	if id.state.Cluster == "" {
		return c, nil
	}
	return peer.ParseClusterID(id.state.Cluster)
}

// Cluster returns the id of the cluster; zero = not known yet. It does not wait for the disk.
func (id *Store) Cluster() peer.ClusterID { return id.public.Load().cluster }

// Start returns this start of the node. It does not wait for the disk.
func (id *Store) Start() Start { return id.public.Load().start }

// State returns the durable state, which must not be changed. It does not wait for the disk.
func (id *Store) State() *State { return &id.public.Load().state }

// update makes a change durable; change reports whether there is one.
func (id *Store) update(change func(s *State) bool) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	if !change(&id.state) {
		return nil
	}
	return id.save()
}

// SetCluster makes the cluster's id durable. A different one than before is an error.
func (id *Store) SetCluster(c peer.ClusterID) error {
	if now := id.State().Cluster; now != "" && now != c.String() {
		return fmt.Errorf("the data directory belongs to cluster %s, not to %s: "+
			"to join that one, start with an empty DATA_DIR", now, c)
	}
	return id.update(func(s *State) bool {
		changed := s.Cluster == ""
		if changed {
			delete(s.Removed, s.NodeID) // it may be of another cluster that has refused this node
		}
		s.Cluster = c.String()
		return changed
	})
}

// NextBoot increases the boot number, and stores the last index of the log. It calls
// last under the lock, so that Truncated cannot come in between.
func (id *Store) NextBoot(last func() uint64) error {
	return id.update(func(s *State) bool {
		s.Boot++
		s.Stored = last()
		return true
	})
}

// Truncated stores that the log ends at last, or before.
func (id *Store) Truncated(last uint64) error {
	return id.update(func(s *State) bool {
		changed := s.Stored > last
		s.Stored = min(s.Stored, last)
		return changed
	})
}

// MarkLost stores that votes or entries are missing, for all later starts.
func (id *Store) MarkLost() error {
	return id.update(func(s *State) bool {
		changed := !s.Lost
		s.Lost = true
		return changed
	})
}

// MarkCopy is like MarkLost, for a directory that was refused as a copy of the member at an address.
func (id *Store) MarkCopy(address string) error {
	return id.update(func(s *State) bool {
		changed := s.CopyOf != address
		s.Lost, s.CopyOf = true, address
		return changed
	})
}

// SetRestored stores whether the node waits for its peers after a restore.
func (id *Store) SetRestored(restored bool) error {
	return id.update(func(s *State) bool {
		changed := s.Restored != restored
		s.Restored = restored
		return changed
	})
}

// renewalGap is added to the boot number of a node that lost its data. It is far more than
// a voter can be ahead of the leader.
const renewalGap = 1 << 16

// Renew gives a node that lost its data a boot number above all earlier ones. floor is
// the highest one seen by the leader, which has demoted the node. index and term are the
// leader's commit index and term after that.
func (id *Store) Renew(floor, index, term uint64) error {
	return id.update(func(s *State) bool {
		s.Lost, s.Fresh, s.CopyOf, s.Joining = false, false, "", true
		s.RenewedAt, s.RenewedIn = index, term
		s.Boot = max(s.Boot, floor+renewalGap)
		return true
	})
}

// SetFresh stores whether the node has yet to found or join a cluster. Entries can arrive
// before that is stored, so the content of the directory does not show that.
func (id *Store) SetFresh(fresh bool) error {
	return id.update(func(s *State) bool {
		changed := s.Fresh != fresh
		s.Fresh = fresh
		return changed
	})
}

// Rejoined stores that this node is a full member again.
func (id *Store) Rejoined() error {
	return id.update(func(s *State) bool {
		changed := s.Joining
		s.Joining = false
		return changed
	})
}

// Observe stores a peer's start, and reports whether it is not older than the latest
// one that is known. others are the starts that the peer has seen, which are stored too.
func (id *Store) Observe(peer string, s Start, others map[string]Start) (ok bool, err error) {
	err = id.update(func(now *State) (changed bool) {
		for name, theirs := range others {
			if name != now.NodeID && name != peer {
				changed = now.raise(name, theirs) || changed
			}
		}
		seen := now.Peers[peer]
		ok = s.Boot > seen.Boot || s.Nonce == seen.Nonce
		return now.raise(peer, s) || changed
	})
	return ok, err
}

// maxPeers limits how many nodes are remembered, because a peer can make up ids.
const maxPeers = 1000

// raise stores the start of a peer if it is later than the known one.
func (s *State) raise(peer string, theirs Start) bool {
	seen, known := s.Peers[peer]
	later := theirs.Boot > seen.Boot && (known || len(s.Peers) < maxPeers)
	if later {
		s.Peers[peer] = theirs
	}
	return later
}
