package replication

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

// Contested returns a description of the rivals if they may be serving: there are some, and
// the members of this cluster are no majority of the configured peers. Empty = not contested.
func (r *Replica) Contested() string {
	if rivals := r.otherCluster.Load(); rivals != nil && r.outnumbered() {
		return *rivals
	}
	return ""
}

// outnumbered reports whether at least half of the configured peers are not members.
func (r *Replica) outnumbered() bool {
	strangers := len(r.configuredNonMembers())
	return strangers > 0 && 2*strangers >= len(r.cfg.Cluster.Peers)
}

// watchRivals probes for rivals until the next tick. It returns false if the replica stops.
func (r *Replica) watchRivals(tick <-chan time.Time) bool {
	for {
		var probe <-chan time.Time
		if r.outnumbered() {
			probe = time.After(rivalPeriod)
		}
		select {
		case <-r.ctx.Done():
			return false
		case <-tick:
			return true
		case <-probe:
			r.probeRivals()
		}
	}
}

// probeRivals says hello to the configured peers that are not members, and records the rivals.
func (r *Replica) probeRivals() {
	var rivals []string
	strangers := r.configuredNonMembers()
	for i, a := range r.helloAll(strangers) {
		var refused *peer.RefusedError
		if errors.As(a.err, &refused) && refused.Status == peer.StatusWrongCluster && refused.Remote.Cluster.Known() {
			rivals = append(rivals, fmt.Sprintf("%s at %s", refused.Remote.Node, strangers[i].Address))
		}
	}
	if len(rivals) == 0 {
		r.otherCluster.Store(nil)
		return
	}
	text := fmt.Sprintf("this node was told to be in a cluster with %s, which has data of another cluster: decide whose data is to stay, and start the other with an empty DATA_DIR. To keep both clusters, give them different addresses in CLUSTER_PEERS", strings.Join(rivals, " and "))
	r.otherCluster.Store(&text)
}

// configuredNonMembers returns the nodes of CLUSTER_PEERS and CLUSTER_JOIN that are not
// members.
func (r *Replica) configuredNonMembers() []Member {
	var strangers []Member
	for _, p := range r.cfg.Cluster.Peers {
		if p.ID != r.cfg.ID && !r.isMember(p.ID) {
			strangers = append(strangers, p)
		}
	}
	if len(r.servers()) == 1 { // a larger cluster has joined already
		for _, a := range r.cfg.Cluster.Join {
			if a != r.cfg.Network.Address {
				strangers = append(strangers, Member{Address: a})
			}
		}
	}
	return strangers
}
