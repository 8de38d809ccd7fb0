package membership

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// A rival is a configured peer that has the data of another cluster, such as a node of the
// old cluster beside a restored one.

// rivalPeriod is how often rivals are looked for while they could have a majority.
const rivalPeriod = 500 * time.Millisecond

// Rivals returns a description of the rivals; empty if there are none.
func (g *Gossip) Rivals() string { return g.rivals.get() }

// Contested returns Rivals if they may be serving, because the members of this cluster are no
// majority of the configured peers. Otherwise it returns the empty string.
func (g *Gossip) Contested() string {
	if rivals := g.rivals.get(); rivals != "" && g.outnumbered() {
		return rivals
	}
	return ""
}

// outnumbered reports whether at least half of the configured peers are not members.
func (g *Gossip) outnumbered() bool {
	outsiders := len(g.configuredNonMembers())
	return outsiders > 0 && 2*outsiders >= len(g.cfg.Peers)
}

// watchRivals probes for rivals until the next tick. It returns false if the replica stops.
func (g *Gossip) watchRivals(tick <-chan time.Time) bool {
	for {
		var probe <-chan time.Time
		if g.outnumbered() {
			probe = time.After(rivalPeriod)
		}
		select {
		case <-g.cfg.Tasks.Done():
			return false
		case <-tick:
			return true
		case <-probe:
			g.probeRivals()
		}
	}
}

// probeRivals says hello to the configured peers that are not members, and records the rivals.
// behind reports whether one of them counts this node as a member, and has seen a later start.
func (g *Gossip) probeRivals() (behind bool) {
	var rivals []string
	outsiders := g.configuredNonMembers()
	for i, a := range helloAll(outsiders, g.sayHello) {
		behind = behind || a.reply.Member && a.reply.Behind
		var refused *peer.RefusedError
		if errors.As(a.err, &refused) && refused.Status == peer.StatusWrongCluster && refused.Remote.Cluster.Known() {
			rivals = append(rivals, fmt.Sprintf("%s at %s", refused.Remote.Node, outsiders[i].Address))
		}
	}
	if len(rivals) == 0 {
		g.rivals.set("")
		return behind
	}
	text := fmt.Sprintf("this node was told to be in a cluster with %s, which has data of another cluster: decide whose data is to stay, and start the other with an empty DATA_DIR. To keep both clusters, give them different addresses in CLUSTER_PEERS", strings.Join(rivals, " and "))
	g.rivals.set(text)
	return behind
}

// configuredNonMembers returns the nodes of CLUSTER_PEERS and CLUSTER_JOIN that are not
// members.
func (g *Gossip) configuredNonMembers() []peer.Member {
	var outsiders []peer.Member
	for _, p := range g.cfg.Peers {
		if p.ID != g.cfg.ID && !g.cfg.Roster.IsMember(p.ID) {
			outsiders = append(outsiders, p)
		}
	}
	// A larger cluster has joined already. An empty node has no other way to learn of its removal.
	if n := len(g.cfg.Roster.Servers()); n == 1 || n == 0 && g.cfg.elastic() {
		for _, a := range g.cfg.Join {
			if a != g.cfg.Address {
				outsiders = append(outsiders, peer.Member{Address: a})
			}
		}
	}
	return outsiders
}
