package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// A holder is a node that has the data of a cluster to which this node does not belong. This node learns of a
// holder when the holder calls it or answers at a configured address, or when a peer reports it. An empty node
// joins the holder's cluster. A node that already has data regards the holder as a rival, and warns the operator
// (see Gossip.Rivals).

// sightingTTL is how long a node is remembered after it was last heard from. A running member calls the
// voters and its configured peers at least once per gossipPeriod.
const sightingTTL = 2 * gossipPeriod

// maxSightings limits the nodes that are remembered, because a peer can make up ids.
const maxSightings = 256

// sighting says to which cluster a node belonged when it was last heard of.
type sighting struct {
	Node    string        `json:"node"`
	Address string        `json:"address,omitempty"` // the node's peer address; empty if unknown
	Cluster string        `json:"cluster"`           // the node's cluster id; empty if it has no cluster
	Age     time.Duration `json:"age"`               // the age of the sighting when it is sent to a peer

	at time.Time
}

// String names the node for an operator.
func (s sighting) String() string {
	if s.Address == "" {
		return s.Node
	}
	return s.Node + " at " + s.Address
}

// sightings holds the newest sighting of each node. It is safe for concurrent use.
type sightings struct {
	mu     sync.Mutex
	byNode map[string]sighting
}

// note stores s, unless a newer sighting of the same node is already stored.
func (all *sightings) note(s sighting) {
	all.mu.Lock()
	defer all.mu.Unlock()
	last, known := all.byNode[s.Node]
	if !known && len(all.byNode) >= maxSightings {
		maps.DeleteFunc(all.byNode, func(_ string, old sighting) bool { return time.Since(old.at) > sightingTTL })
	}
	if last.at.After(s.at) || !known && (s.Cluster == "" || len(all.byNode) >= maxSightings) {
		return
	}
	if all.byNode == nil {
		all.byNode = map[string]sighting{}
	}
	s.Address = cmp.Or(s.Address, last.Address)
	all.byNode[s.Node] = s
}

// clusterOf returns the cluster in which the node with the given id was last seen.
func (all *sightings) clusterOf(id string) string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byNode[id].Cluster
}

// outside returns the recent sightings of nodes that belong to a cluster other than the given one, sorted
// by node id.
func (all *sightings) outside(cluster string) (found []sighting) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.byNode {
		if s.Cluster == "" || s.Cluster == cluster {
			continue
		}
		if s.Age = time.Since(s.at); s.Age <= sightingTTL {
			found = append(found, s)
		}
	}
	slices.SortFunc(found, func(a, b sighting) int { return cmp.Compare(a.Node, b.Node) })
	return found
}

// Met records the cluster of the node that sent p. It must be called for every handshake, even a refused
// one. It does not block.
func (g *Gossip) Met(p peer.Preface) {
	s := sighting{Node: p.Node, at: time.Now()}
	if p.Cluster.Known() {
		s.Cluster = p.Cluster.String()
	}
	if i := slices.IndexFunc(g.cfg.Peers, func(m peer.Member) bool { return m.ID == p.Node }); i >= 0 {
		s.Address = g.cfg.Peers[i].Address
	}
	g.sightings.note(s)
}

// noteCluster records the cluster id that m has sent in a hello or in the reply to a hello. It fails if this node
// belongs to a different cluster. The handshake compares cluster ids too, but misses the mismatch if either node
// had no cluster id yet when the connection was opened.
func (g *Gossip) noteCluster(m peer.Member, cluster string) error {
	if m.ID != "" {
		// Release 0.3 sends its cluster id only in the handshake.
		cluster = cmp.Or(cluster, g.sightings.clusterOf(m.ID))
		g.sightings.note(sighting{Node: m.ID, Address: m.Address, Cluster: cluster, at: time.Now()})
	}
	if own := g.cfg.Identity.State().Cluster; own == "" || cluster == "" || cluster == own {
		return nil
	}
	if m.ID != "" {
		g.cfg.Port.Disconnect(m.ID)
	}
	return fault.New(fault.InvalidArgument, "the two nodes belong to different clusters")
}

// learnSightings records the nodes of other clusters that a peer has reported in its reply to a hello. sent
// is the time at which the hello was sent.
func (g *Gossip) learnSightings(reported []sighting, sent time.Time) {
	for _, s := range reported {
		s.at = sent.Add(-max(s.Age, 0))
		if s.Node != g.cfg.ID && len(s.Node) <= peer.MaxNodeID {
			g.sightings.note(s)
		}
	}
}

// holders returns the recently seen nodes that have the data of a cluster to which this node does not belong. While
// this node has no cluster id, the nodes with which it is founding a cluster are omitted, since they may merely
// have learned the id first.
func (g *Gossip) holders() []sighting {
	cluster := g.cfg.Identity.State().Cluster
	return slices.DeleteFunc(g.sightings.outside(cluster), func(s sighting) bool {
		return cluster == "" && g.founders.has(s.Node)
	})
}

// names joins the names of nodes for a message.
func names(nodes []sighting) string {
	all := make([]string, len(nodes))
	for i, s := range nodes {
		all[i] = s.String()
	}
	return strings.Join(all, " and ")
}

// Rivals returns a warning that names the known nodes of other clusters, or "" if there are none.
func (g *Gossip) Rivals() string {
	rivals := g.holders()
	if len(rivals) == 0 || !g.cfg.Identity.Cluster().Known() {
		return ""
	}
	return fmt.Sprintf("the data of another cluster is on %s, which this node lists or was contacted by: "+
		"decide which cluster to keep, and start the nodes of the other cluster with an empty DATA_DIR. "+
		"To keep both clusters, give them different addresses in CLUSTER_PEERS", names(rivals))
}

// Contested returns the same warning as Rivals, but only if this cluster's members are not a majority of the
// configured peers. In that case the other cluster may be serving clients too. Otherwise Contested returns "".
func (g *Gossip) Contested() string {
	if rivals := g.Rivals(); rivals != "" && g.outnumbered() {
		return rivals
	}
	return ""
}

// outnumbered reports whether at least half of the configured peers are not members.
func (g *Gossip) outnumbered() bool {
	outsiders := len(g.configuredPeers(g.cfg.Roster.IsMember))
	return outsiders > 0 && 2*outsiders >= len(g.cfg.Peers)
}

// configuredPeers returns the other nodes of CLUSTER_PEERS and CLUSTER_JOIN, omitting the ids for which
// except returns true.
func (g *Gossip) configuredPeers(except func(id string) bool) []peer.Member {
	// Addresses from CLUSTER_JOIN have no node id, so the callback cannot filter them. They are included only in
	// two cases. In the first case, this node is the sole member of its cluster. (If there are more members, this
	// node has already joined the nodes at those addresses.) In the second case, this node has no configuration and
	// the cluster is elastic. The node then has no other way to learn that it was removed.
	members := len(g.cfg.Roster.Servers())
	joining := members == 1 || members == 0 && g.cfg.elastic()
	return slices.DeleteFunc(g.cfg.contacts(), func(m peer.Member) bool {
		return m.ID == "" && !joining || m.ID != "" && except(m.ID)
	})
}
