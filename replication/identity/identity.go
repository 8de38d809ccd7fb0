// Package identity stores what a node must remember about itself and its peers, besides raft's term and
// vote: the node id, the cluster id, boot numbers, removed members, and the reasons why members are
// non-voters.
//
// A node increments its boot number at every start, and its peers remember the highest number that they
// have seen. A node that presents a lower number has lost its data directory or runs on an older copy,
// which may lack votes and entries.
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
	mu     sync.Mutex // guards state, and is held while state is written to disk
	stable raft.StableStore
	state  State
	nonce  uint64 // the random number that identifies this run of the node
	// public is a copy of the state that was last saved. Readers use it without taking mu, so that a node
	// with a slow disk does not look dead.
	public atomic.Pointer[public]
}

type public struct {
	cluster peer.ClusterID
	start   Start
	state   State
}

// State is the persistent content of a Store. It is encoded as JSON.
type State struct {
	NodeID  string `json:"node"`
	Cluster string `json:"cluster,omitempty"`
	Boot    uint64 `json:"boot"`
	// Lost is true if the data directory may lack votes or entries, so that the node must join again.
	Lost bool `json:"lost,omitempty"`
	// Stored is an index that the log is known to have reached.
	Stored uint64           `json:"stored,omitempty"`
	Peers  map[string]Start `json:"peers,omitempty"`

	// Fresh is true if the node started without data, and has neither founded nor joined a cluster yet.
	Fresh bool `json:"fresh,omitempty"`
	// FoundersFormat is the newest format of entries that all founders understood when this node founded its
	// cluster. It is 0 if that format is unknown.
	FoundersFormat uint64 `json:"founders_format,omitempty"`
	// Restored is true if the node was restored from a backup, and its new cluster does not accept writes
	// yet.
	Restored bool `json:"restored,omitempty"`
	// CopyOf is set if the data directory was refused as a copy of a running member. It is that member's
	// address.
	CopyOf string `json:"copy_of,omitempty"`
	// RenewedAt is the leader's commit index at the last call of Renew. Until its log has reached this index, the
	// node does not trust the configuration in that log.
	RenewedAt uint64 `json:"renewed_at,omitempty"`
	// RenewedIn is the leader's term at the last call of Renew.
	RenewedIn uint64 `json:"renewed_in,omitempty"`
	// Joining is true if the node has joined without current data, and is not a full member yet.
	Joining bool `json:"joining,omitempty"`
	// Joined holds the join addresses (CLUSTER_JOIN), separated by commas, that were configured when the node was
	// last a member.
	Joined string `json:"joined,omitempty"`
	// Vote is the role, "voter" or "non-voter", that the node's settings asked for when they last took effect.
	Vote string `json:"vote,omitempty"`
	// Admitted is the leader's commit index at the time when the node last joined.
	Admitted uint64 `json:"admitted,omitempty"`
	// Configured is the log index of the last committed configuration.
	Configured uint64 `json:"configured,omitempty"`
	// Members maps the id of each member in the last committed configuration to its address.
	Members map[string]string `json:"members,omitempty"`
	// Removed maps the id of each former member to its tombstone, which is the record of its removal.
	Removed map[string]Removal `json:"removed,omitempty"`
	// Rulings records, by member id, why a member has lost or regained its vote.
	Rulings map[string]Ruling `json:"rulings,omitempty"`
}

// Start identifies one run of a node, from the start of its process to the exit. It has a random nonce in addition
// to the boot number, because a process that runs on an older copy of the data directory can reach the same boot
// number.
type Start struct {
	Boot  uint64 `json:"boot"`
	Nonce uint64 `json:"nonce"`
}

// Read returns the saved state without changing it. found is false if no node has opened the directory yet.
func Read(stable raft.StableStore) (s State, found bool, err error) {
	b, err := stable.Get(key)
	if err != nil && !storage.IsNotFound(err) {
		return State{}, false, fmt.Errorf("read identity: %w", err)
	}
	if len(b) == 0 {
		return State{}, false, nil
	}
	if err := json.Unmarshal(b, &s); err != nil {
		return State{}, false, fmt.Errorf("read identity: %w", err)
	}
	return s, true, nil
}

// Open reads the identity and durably raises the boot number. It
// refuses a directory that belongs to another node.
func Open(stable raft.StableStore, nodeID string) (*Store, error) {
	state, found, err := Read(stable)
	if err != nil {
		return nil, err
	}
	id := &Store{stable: stable, state: state, nonce: rand.Uint64()}
	if found {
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

// save writes the state to disk and publishes it to readers. The caller must hold mu, unless the Store is
// not shared yet.
func (id *Store) save() error {
	b, err := json.Marshal(id.state)
	if err != nil {
		return err
	}
	if err := id.stable.Set(key, b); err != nil {
		return err
	}
	cluster, _ := id.decodeCluster() // Open has already validated the stored cluster id.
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

// Cluster returns the id of the cluster, or zero if it is not known yet. It does not wait for the disk.
func (id *Store) Cluster() peer.ClusterID { return id.public.Load().cluster }

// Start returns the boot number and nonce of the running node. It does not wait for the disk.
func (id *Store) Start() Start { return id.public.Load().start }

// State returns the durable state, which must not be changed. It does not wait for the disk.
func (id *Store) State() *State { return &id.public.Load().state }

// update calls change with the state, and saves the state if change returns true.
func (id *Store) update(change func(s *State) bool) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	if !change(&id.state) {
		return nil
	}
	return id.save()
}

// SetCluster stores c as the cluster id. It fails if a different id is already stored.
func (id *Store) SetCluster(c peer.ClusterID) error {
	if now := id.State().Cluster; now != "" && now != c.String() {
		return fmt.Errorf("the data directory belongs to cluster %s, not to %s: "+
			"to join that one, start with an empty DATA_DIR", now, c)
	}
	return id.update(func(s *State) bool {
		changed := s.Cluster == ""
		if changed {
			// Forget any record that this node was removed. The node had no cluster until now, so the record may
			// have come from a different cluster that refused the node.
			delete(s.Removed, s.NodeID)
		}
		s.Cluster = c.String()
		return changed
	})
}

// NextBoot increments the boot number, and records the log's last index as returned by the given callback. The
// callback runs under the lock, so that it cannot race with Truncated.
func (id *Store) NextBoot(last func() uint64) error {
	return id.update(func(s *State) bool {
		s.Boot++
		s.Stored = last()
		return true
	})
}

// Truncated records that the log has no entries after index last.
func (id *Store) Truncated(last uint64) error {
	return id.update(func(s *State) bool {
		changed := s.Stored > last
		s.Stored = min(s.Stored, last)
		return changed
	})
}

// MarkLost records that the data directory lacks votes or entries. The mark survives restarts.
func (id *Store) MarkLost() error {
	return id.update(func(s *State) bool {
		changed := !s.Lost
		s.Lost = true
		return changed
	})
}

// MarkCopy is like MarkLost, and also records that the data directory is a copy of the member that runs at
// address.
func (id *Store) MarkCopy(address string) error {
	return id.update(func(s *State) bool {
		changed := s.CopyOf != address
		s.Lost, s.CopyOf = true, address
		return changed
	})
}

// SetRestored sets State.Restored, which is true while a node that was restored from a backup waits for its peers.
func (id *Store) SetRestored(restored bool) error {
	return id.update(func(s *State) bool {
		changed := s.Restored != restored
		s.Restored = restored
		return changed
	})
}

// renewalGap is added to the boot number of a node that has lost its data. Another voter may have seen a
// higher boot number of that node than the leader has, but the difference is far less than this gap.
const renewalGap = 1 << 16

// Renew gives a node that has lost its data a boot number that is higher than any boot number that the node has
// used before. floor is the node's highest boot number known to the leader. index and term are the leader's commit
// index and term after it has demoted the node.
func (id *Store) Renew(floor, index, term uint64) error {
	return id.update(func(s *State) bool {
		s.Lost, s.Fresh, s.CopyOf, s.Joining = false, false, "", true
		s.RenewedAt, s.RenewedIn = index, term
		s.Boot = max(s.Boot, floor+renewalGap)
		return true
	})
}

// SetFresh records whether the node has yet to found or join a cluster. This cannot be inferred from an
// empty log, because entries can arrive before the node has recorded its admission.
func (id *Store) SetFresh(fresh bool) error {
	return id.update(func(s *State) bool {
		changed := s.Fresh != fresh
		s.Fresh = fresh
		return changed
	})
}

// Founded records that the node is a founder of its cluster, and that all founders understand the given format.
func (id *Store) Founded(format uint64) error {
	return id.update(func(s *State) bool {
		s.Fresh = false
		s.FoundersFormat = format
		return true
	})
}

// Rejoined records that this node is a full member again.
func (id *Store) Rejoined() error {
	return id.update(func(s *State) bool {
		changed := s.Joining
		s.Joining = false
		return changed
	})
}

// Observe records s, which holds the boot number and nonce that the given peer has announced. It returns false if s
// is outdated, which means that another process with the peer's id has already reached that boot number. Observe
// also records the map "others", in which the peer passes on the boot numbers and nonces of other nodes.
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

// raise stores the given Start in s.Peers[peer] if its boot number is higher than the stored boot number. It
// reports whether the state has changed.
func (s *State) raise(peer string, theirs Start) bool {
	seen, known := s.Peers[peer]
	later := theirs.Boot > seen.Boot && (known || len(s.Peers) < maxPeers)
	if later {
		s.Peers[peer] = theirs
	}
	return later
}
