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

// A holder is a node that has the data of a cluster to which this node does not belong. It is known
// because it calls this node, because it answers at a listed address, or because a peer has seen it.
// An empty node joins a holder. For all others, it is a rival.

// memory is how long a node counts after it was last heard of. A member calls the voters and the
// listed nodes at least once per gossipPeriod.
const memory = 2 * gossipPeriod

// maxSightings limits the nodes that are remembered, because a peer can make up ids.
const maxSightings = 256

// sighting says to which cluster a node belonged when it was last heard of.
type sighting struct {
	Node    string        `json:"node"`
	Address string        `json:"address,omitempty"` // empty = not known
	Cluster string        `json:"cluster"`           // empty = none
	Age     time.Duration `json:"age"`               // when it is sent to a peer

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

// note stores a sighting, unless a newer one is known.
func (all *sightings) note(s sighting) {
	all.mu.Lock()
	defer all.mu.Unlock()
	last, known := all.byNode[s.Node]
	if !known && len(all.byNode) >= maxSightings {
		maps.DeleteFunc(all.byNode, func(_ string, old sighting) bool { return time.Since(old.at) > memory })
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

// clusterOf returns the cluster in which a node was last seen.
func (all *sightings) clusterOf(id string) string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byNode[id].Cluster
}

// outside returns the recent sightings in other clusters than this one, by node.
func (all *sightings) outside(cluster string) (found []sighting) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.byNode {
		if s.Cluster == "" || s.Cluster == cluster {
			continue
		}
		if s.Age = time.Since(s.at); s.Age <= memory {
			found = append(found, s)
		}
	}
	slices.SortFunc(found, func(a, b sighting) int { return cmp.Compare(a.Node, b.Node) })
	return found
}

// Met must be called for each handshake with a node, also if it is refused. It does not block.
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

// greet notes the cluster that a node names in a hello or its reply. It fails if that is another one than
// this node's, which the handshake has not shown if one of the two was still empty.
func (g *Gossip) greet(m peer.Member, cluster string) error {
	if m.ID != "" {
		cluster = cmp.Or(cluster, g.sightings.clusterOf(m.ID)) // release 0.3 names it only in the handshake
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

// learnSightings notes the holders that a peer has reported, in the reply to a hello that was sent
// at the given time.
func (g *Gossip) learnSightings(reported []sighting, sent time.Time) {
	for _, s := range reported {
		s.at = sent.Add(-max(s.Age, 0))
		if s.Node != g.cfg.ID && len(s.Node) <= peer.MaxNodeID {
			g.sightings.note(s)
		}
	}
}

// holders returns the holders. The nodes with which an empty node founds a cluster are none.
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

// Rivals returns a description of the rivals; empty if there are none.
func (g *Gossip) Rivals() string {
	rivals := g.holders()
	if len(rivals) == 0 || !g.cfg.Identity.Cluster().Known() {
		return ""
	}
	return fmt.Sprintf("the data of another cluster is on %s, which this node lists or was contacted by: "+
		"decide whose data is to stay, and start the others with an empty DATA_DIR. "+
		"To keep both clusters, give them different addresses in CLUSTER_PEERS", names(rivals))
}

// Contested returns Rivals if they may be serving, because the members of this cluster are no
// majority of the configured peers. Otherwise it returns the empty string.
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

// configuredPeers returns the other nodes of CLUSTER_PEERS and CLUSTER_JOIN, but for those with certain ids.
func (g *Gossip) configuredPeers(except func(id string) bool) []peer.Member {
	// The nodes of Join have no id. A larger cluster has joined them already, and an empty node has
	// no other way to learn of its removal.
	members := len(g.cfg.Roster.Servers())
	joining := members == 1 || members == 0 && g.cfg.elastic()
	return slices.DeleteFunc(g.cfg.contacts(), func(m peer.Member) bool {
		return m.ID == "" && !joining || m.ID != "" && except(m.ID)
	})
}
