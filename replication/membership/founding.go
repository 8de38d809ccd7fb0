package membership

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// founders returns the configured founding members, or only this node if none are configured.
func (c *Config) founders() []peer.Member {
	if len(c.Peers) == 0 {
		return []peer.Member{{ID: c.ID, Address: c.Address}}
	}
	return c.Peers
}

// foundingHash returns a hash of the list of founders, with which nodes check that they have the same list.
func (g *Gossip) foundingHash() string {
	h := peer.FoundingHash(g.cfg.founders())
	return hex.EncodeToString(h[:])
}

// blank reports whether this node's log is empty or holds only the initial configuration. Bootstrapping writes only
// that configuration. So if one founder bootstraps and the other founders restart before they do the same, all of
// them still count as nodes without data.
func (g *Gossip) blank() bool {
	if g.cfg.Identity.Cluster().Known() {
		return false
	}
	servers, list := g.cfg.Roster.Servers(), g.cfg.founders()
	for _, s := range servers {
		if !slices.Contains(list, peer.Member{ID: string(s.ID), Address: string(s.Address)}) {
			return false
		}
	}
	return len(servers) == 0 || len(servers) == len(list) && g.cfg.Raft.LastIndex() <= 1
}

// founders remembers the peers with which this node is founding a cluster. These are the peers that have reported
// the same list of founders as this node while they had no data (see Gossip.blank). Such a peer still counts as
// having no data until it restarts or joins a cluster. Any data that it gains before then belongs to the cluster
// that it founded together with this node.
type founders struct{ seen sync.Map } // seen maps a peer's id to the nonce of the run in which it was blank.

func (f *founders) note(id string, s identity.Start, blank, joined bool) {
	if blank {
		f.seen.Store(id, s.Nonce)
	} else if nonce, _ := f.seen.Load(id); nonce != s.Nonce || joined {
		f.seen.Delete(id)
	}
}

func (f *founders) has(id string) bool {
	_, seen := f.seen.Load(id)
	return seen
}

// AwaitsAdmission reports whether this node must refuse log entries from the given leader. A node without data
// accepts no entries until the leader has handled its join request, which demotes any voter with the same id.
// Otherwise the node's acknowledgments would count as that voter's and could commit entries. If the voter were
// later restarted on its original data directory, it would lack those entries.
func (g *Gossip) AwaitsAdmission(leader peer.Preface) bool {
	return leader.Cluster.Known() && g.undecided() && !g.founders.has(leader.Node)
}

// found makes one attempt to get a node without data into a cluster. If another node already has a cluster's data,
// found joins that cluster. Otherwise it bootstraps a new cluster, once all founders answer and have no data
// either.
func (j *Joiner) found() error {
	others := j.cfg.contacts()
	var missing []string
	var holder, restored string
	for i, a := range helloAll(others, j.gossip.sayHello) {
		id := others[i].ID
		switch {
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("%s does not answer (%v)", id, shortError(a.err)))
		case j.gossip.founders.has(id):
		case a.reply.Empty || a.reply.Blank:
			missing = append(missing, id+" has another list of peers")
		case a.reply.Restored:
			restored = id
		default:
			holder = cmp.Or(holder, id)
		}
	}
	callers := slices.DeleteFunc(j.gossip.holders(), func(s sighting) bool { return s.Node == restored })
	if holder == "" {
		holder = names(callers)
	}
	switch {
	case holder != "" || restored != "":
		j.quietSince = time.Time{}
		return j.joinHolder(holder, restored)
	case len(missing) > 0:
		j.quietSince = time.Time{}
		return fmt.Errorf("a cluster is founded when all nodes of CLUSTER_PEERS answer "+
			"and have the same list, but %s. "+
			"Start what is missing; only if there has never been a cluster, you can take it out of the list on all "+
			"nodes instead", strings.Join(missing, ", "))
	case j.listens():
		return errListening
	}
	if err := j.becomeFounder(); err != nil {
		return err
	}
	return j.cfg.Roster.Bootstrap(j.cfg.founders())
}

// becomeFounder durably records that this node is one of the founders of its cluster.
func (j *Joiner) becomeFounder() error {
	return j.cfg.Identity.Founded(j.gossip.formats.lowest(j.cfg.founders()))
}

// joinHolder tries to join an existing cluster. If that cluster has no leader, the error tells the operator what to
// do. The parameters are node names for that error, and one of them may be empty. "holder" lists the nodes that
// have the cluster's data, and "restored" is a node that was restored from a backup.
func (j *Joiner) joinHolder(holder, restored string) error {
	err := j.rejoin()
	switch {
	case !consensus.NotWritten(err):
		return err
	case holder == "":
		return fmt.Errorf("%s was restored, and waits for its peers: its /readyz names them", restored)
	}
	return fmt.Errorf("%s has the data of a cluster that nobody leads: "+
		"start its other members with their data folders. "+
		"If most of them have lost their data, stop all nodes, "+
		"and continue from the data folder of %s (kissvdb restore). "+
		"To begin an empty cluster instead, stop it and remove its data", holder, holder)
}

// listenTime is how long the nodes of an elastic cluster wait to be contacted before they found a new cluster. A
// cluster may already exist in which most voters are nodes that the founders' settings do not list. The founders
// learn of such a cluster only when one of its members calls them.
const listenTime = gossipPeriod + time.Second

var errListening = errors.New("listening for a few seconds, in case the members of an existing cluster call")

// listens reports whether this node must still wait for a call from an existing cluster before it founds a new
// cluster. Only the nodes of an elastic cluster wait. listens is called when nothing else prevents the founding.
// The wait begins with the first such call, and lasts for listenTime.
func (j *Joiner) listens() bool {
	if j.quietSince.IsZero() {
		j.quietSince = time.Now()
	}
	return j.cfg.elastic() && time.Since(j.quietSince) < listenTime
}

// startAlone is the advice that a restored node appends to its messages while it waits for its peers.
const startAlone = "To start this node alone, leave out CLUSTER_PEERS, CLUSTER_JOIN and CLUSTER_ELASTIC"

// openRestored makes one attempt to start the new cluster of a node that was restored from a backup. The node
// becomes the leader once a majority of the configured peers answer, and accepts writes once a majority have
// joined. It does neither while it knows of a node with another cluster's data.
func (j *Joiner) openRestored() error {
	others, listed := j.cfg.contacts(), j.cfg.listed()
	present := 0
	if slices.Contains(listed, j.cfg.ID) {
		present++
	}
	var missing []string
	for i, a := range helloAll(others, j.gossip.sayHello) {
		if a.err == nil {
			present++
			continue
		}
		who := cmp.Or(others[i].ID, others[i].Address)
		missing = append(missing, fmt.Sprintf("%s does not answer (%v)", who, shortError(a.err)))
	}
	needed := min(election.Majority(len(listed)), len(listed))
	absent := slices.DeleteFunc(slices.Clone(listed), j.cfg.Roster.IsMember)
	switch rivals := j.gossip.holders(); {
	case len(rivals) > 0:
		j.quietSince = time.Time{}
		return fmt.Errorf("this node was restored, and waits while the data of another cluster is on %s. To keep that "+
			"cluster, start this node with an empty DATA_DIR and no restore. "+
			"To keep the restored data, start those nodes with an empty one. %s",
			names(rivals), startAlone)
	case present < needed:
		j.quietSince = time.Time{}
		return fmt.Errorf("this node was restored, and waits for %d of the %d nodes of CLUSTER_PEERS, but %s. "+
			"Start them with an empty DATA_DIR. %s", needed, len(listed), strings.Join(missing, ", "), startAlone)
	case j.listens():
		return errListening
	case !j.cfg.Self.Confirmed():
		return j.confirmStart()
	case len(listed)-len(absent) < needed:
		return fmt.Errorf("this node was restored, and waits for %s to join. %s",
			strings.Join(absent, " or "), startAlone)
	}
	return j.cfg.Identity.SetRestored(false)
}

// Withheld returns an error while this node must not serve reads or writes even if it is the leader. That
// is the case while it waits for its peers after a restore, and when it leads but another process has taken
// over its id.
func (j *Joiner) Withheld() error {
	switch stored := j.cfg.Identity.State(); {
	case stored.Restored:
		return fault.New(fault.NoLeader, "%s",
			cmp.Or(j.BlockedBy(), "this node was restored, and is contacting its peers"))
	case stored.Lost && j.cfg.Leadership.Leads():
		return fault.New(fault.NoLeader, "node %s has been started elsewhere, or on an older copy of its folder",
			j.cfg.ID)
	}
	return nil
}

// gaveUpFounding reports whether this node bootstrapped as a founder, but was reconfigured to join before it
// learned the cluster id. The handshake of a raft connection requires either the cluster id or the list of
// founders. Such a node has neither, so it must join like a node without data.
func (j *Joiner) gaveUpFounding() bool {
	return len(j.cfg.Join) > 0 && !j.cfg.Identity.Cluster().Known() && len(j.cfg.Roster.Servers()) > 1
}

// foundedByOthers reports whether the other founders bootstrapped the cluster before this node could. In
// that case this node may vote at once, because it has no earlier vote that it could have forgotten.
func (j *Joiner) foundedByOthers() bool {
	if j.cfg.Roster.Empty() || j.cfg.Identity.State().Lost || len(j.gossip.holders()) > 0 {
		return false
	}
	blank := 1
	for _, p := range j.cfg.Peers {
		if p.ID != j.cfg.ID && j.gossip.founders.has(p.ID) {
			blank++
		}
	}
	return blank >= election.Majority(len(j.cfg.Peers)) && len(j.cfg.Peers) > 0
}
