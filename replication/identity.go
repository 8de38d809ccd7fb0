package replication

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// foundingHash is equal on nodes with the same list of founders, in any order; zero
// without a list. It identifies fellow founders until the cluster has an id.
func foundingHash(peers []Member) [8]byte {
	lines := make([]string, len(peers))
	for i, p := range peers {
		lines[i] = p.ID + "=" + p.Address
	}
	sort.Strings(lines)
	return shortHash(strings.Join(lines, "\n"))
}

// shortHash returns 8 bytes of a hash; zero for an empty text.
func shortHash(text string) (h [8]byte) {
	if text != "" {
		sum := sha256.Sum256([]byte(text))
		copy(h[:], sum[:])
	}
	return h
}

// identityKey is where the stable store keeps the identity, beside raft's
// own term and vote.
var identityKey = []byte("kissvdb.identity")

// identity is what a data directory stores about its node and the peers: ids, how
// often the node was started (its boot number), and the highest boot number of each
// peer. A peer with a lower one has lost its directory or runs an older copy, which may
// lack votes and entries.
type identity struct {
	mu     sync.Mutex // held while the disk writes
	stable raft.StableStore
	state  identityState
	nonce  uint64 // of this start
	// shown is the part that connections begin with. It can be read without waiting
	// for the disk, so that a node with a slow one does not look dead.
	shown atomic.Pointer[shownIdentity]
}

type shownIdentity struct {
	cluster peer.ClusterID
	start   start
}

type identityState struct {
	NodeID  string           `json:"node"`
	Cluster string           `json:"cluster,omitempty"`
	Boot    uint64           `json:"boot"`
	Lost    bool             `json:"lost,omitempty"`   // votes or entries are missing: join again
	Stored  uint64           `json:"stored,omitempty"` // the log has reached this index
	Peers   map[string]start `json:"peers,omitempty"`

	Joining    bool               `json:"joining,omitempty"`    // it has lost its data, and is not a full member again yet
	Joined     string             `json:"joined,omitempty"`     // Config.Cluster.Join when it was last a member
	Vote       string             `json:"vote,omitempty"`       // the setting of its vote that was last put into effect
	Admitted   uint64             `json:"admitted,omitempty"`   // when it last joined: the leader's commit index
	Configured uint64             `json:"configured,omitempty"` // index of the last configuration that was committed
	Members    map[string]string  `json:"members,omitempty"`    // their addresses by id
	Removed    map[string]removal `json:"removed,omitempty"`    // former members
}

// start is one start of a node: its boot number, and a random nonce, because an older
// copy of a directory can reach the same number.
type start struct {
	Boot  uint64 `json:"boot"`
	Nonce uint64 `json:"nonce"`
}

// openIdentity reads the identity and durably raises the boot number. It
// refuses a directory that belongs to another node.
func openIdentity(stable raft.StableStore, nodeID string) (*identity, error) {
	id := &identity{stable: stable, nonce: mathrand.Uint64()}
	b, err := stable.Get(identityKey)
	if err != nil && !storage.IsNotFound(err) {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	if len(b) > 0 {
		if err := json.Unmarshal(b, &id.state); err != nil {
			return nil, fmt.Errorf("read identity: %w", err)
		}
		if id.state.NodeID != nodeID {
			return nil, fmt.Errorf("the data directory belongs to node %q, not to %q: set NODE_ID to that name, or use another DATA_DIR", id.state.NodeID, nodeID)
		}
		if _, err := id.decodeCluster(); err != nil {
			return nil, err
		}
	}
	id.state.NodeID = nodeID
	id.state.Boot++
	if id.state.Peers == nil {
		id.state.Peers = map[string]start{}
	}
	return id, id.save()
}

// save is called with mu held, or before the identity is shared.
func (id *identity) save() error {
	b, err := json.Marshal(id.state)
	if err != nil {
		return err
	}
	if err := id.stable.Set(identityKey, b); err != nil {
		return err
	}
	cluster, _ := id.decodeCluster() // checked when it was read
	id.shown.Store(&shownIdentity{cluster: cluster, start: start{Boot: id.state.Boot, Nonce: id.nonce}})
	return nil
}

func (id *identity) decodeCluster() (peer.ClusterID, error) {
	var c peer.ClusterID
	if id.state.Cluster == "" {
		return c, nil
	}
	return peer.ParseClusterID(id.state.Cluster)
}

func (id *identity) cluster() peer.ClusterID { return id.shown.Load().cluster }

// start returns what this node shows to its peers.
func (id *identity) start() start { return id.shown.Load().start }

// get returns a copy of all of it.
func (id *identity) get() identityState {
	id.mu.Lock()
	defer id.mu.Unlock()
	s := id.state
	s.Peers, s.Members, s.Removed = maps.Clone(s.Peers), maps.Clone(s.Members), maps.Clone(s.Removed)
	return s
}

// update makes a change durable; change reports whether there is one.
func (id *identity) update(change func(s *identityState) bool) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	if !change(&id.state) {
		return nil
	}
	return id.save()
}

// setCluster makes the cluster's id durable. Another one than before is an error.
func (id *identity) setCluster(c peer.ClusterID) error {
	if now := id.get().Cluster; now != "" && now != c.String() {
		return fmt.Errorf("the data directory belongs to cluster %s, not to %s: to join that one, start with an empty DATA_DIR", now, c)
	}
	return id.update(func(s *identityState) bool {
		changed := s.Cluster == ""
		s.Cluster = c.String()
		return changed
	})
}

// nextBoot increases the boot number, and stores the last index of the log. It calls
// last under the lock, so that truncated cannot come in between.
func (id *identity) nextBoot(last func() uint64) error {
	return id.update(func(s *identityState) bool {
		s.Boot++
		s.Stored = last()
		return true
	})
}

// truncated stores that the log ends at last, or before.
func (id *identity) truncated(last uint64) error {
	return id.update(func(s *identityState) bool {
		changed := s.Stored > last
		s.Stored = min(s.Stored, last)
		return changed
	})
}

// markLost stores that votes or entries are missing, for all later starts.
func (id *identity) markLost() error {
	return id.update(func(s *identityState) bool {
		changed := !s.Lost
		s.Lost = true
		return changed
	})
}

// renewed is added to the boot number of a node that lost its data. It is far more than
// a voter can be ahead of the leader.
const renewed = 1 << 16

// renew gives a node that lost its data a boot number above all earlier ones. floor is
// the highest that the leader knows, which has taken the node's vote away.
func (id *identity) renew(floor uint64) error {
	return id.update(func(s *identityState) bool {
		s.Lost, s.Joining = false, true
		s.Boot = max(s.Boot, floor+renewed)
		return true
	})
}

// rejoined stores that this node is a full member again.
func (id *identity) rejoined() error {
	return id.update(func(s *identityState) bool {
		changed := s.Joining
		s.Joining = false
		return changed
	})
}

// observe stores a peer's start, and reports whether it is not older than the latest
// one that is known. others are the starts that the peer knows, which are stored too.
func (id *identity) observe(peer string, s start, others map[string]start) (ok bool, err error) {
	err = id.update(func(now *identityState) (changed bool) {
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

// maxPeers bounds how many nodes are remembered, because a peer can make up ids.
const maxPeers = 1000

// raise stores the start of a peer if it is later than the known one.
func (s *identityState) raise(peer string, theirs start) bool {
	seen, known := s.Peers[peer]
	later := theirs.Boot > seen.Boot && (known || len(s.Peers) < maxPeers)
	if later {
		s.Peers[peer] = theirs
	}
	return later
}
