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

// founders returns the configured founders; without any, this node alone.
func (c *Config) founders() []peer.Member {
	if len(c.Peers) == 0 {
		return []peer.Member{{ID: c.ID, Address: c.Address}}
	}
	return c.Peers
}

// foundingHash is equal on nodes with the same founders.
func (g *Gossip) foundingHash() string {
	h := peer.FoundingHash(g.cfg.founders())
	return hex.EncodeToString(h[:])
}

// blank reports whether this node has at most the founding configuration. A founder
// that bootstrapped before the others restarted still counts as blank.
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

// founders remembers which peers with the same list were blank, by the nonce of their
// start. They count as blank until they restart or join a cluster: any data is of the one
// that they founded with this node.
type founders struct{ seen sync.Map } // from a node's id to that nonce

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

// AwaitsAdmission reports whether this node must refuse the log of a leader. An empty node takes none
// before that leader has admitted it, and so has taken its vote: its acknowledgments would otherwise
// commit entries that its member lacks when it starts on its own directory again.
func (g *Gossip) AwaitsAdmission(leader peer.Preface) bool {
	return leader.Cluster.Known() && g.undecided() && !g.founders.has(leader.Node)
}

// found is the step of an empty node. It joins a holder, or bootstraps the cluster if all founders
// answer and are blank.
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
			missing = append(missing, id+" has another list")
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
	if err := j.cfg.Identity.SetFresh(false); err != nil {
		return err
	}
	return j.cfg.Roster.Bootstrap(j.cfg.founders())
}

// joinHolder joins the cluster of a holder, or else that of a restored node, and explains why it cannot.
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

// listenTime is how long the nodes of an elastic cluster wait for calls before they begin a new one:
// most voters of an existing cluster may be nodes that they do not list.
const listenTime = gossipPeriod + time.Second

var errListening = errors.New("listening for a few seconds, in case the members of an existing cluster call")

// listens is called while nothing else keeps this node from beginning a cluster. It reports whether
// that has lasted less than listenTime.
func (j *Joiner) listens() bool {
	if j.quietSince.IsZero() {
		j.quietSince = time.Now()
	}
	return j.cfg.elastic() && time.Since(j.quietSince) < listenTime
}

// startAlone ends the messages of a restored node that waits.
const startAlone = "To start this node alone, leave out CLUSTER_PEERS, CLUSTER_JOIN and CLUSTER_ELASTIC"

// openRestored is the step of a restored node. It leads once a majority of the listed nodes answers,
// and takes writes once they have joined; neither while there is a rival.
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

// Withheld returns an error while this node must neither read nor write although it may lead: it waits
// after a restore, or it is a leader whose place another process has taken.
func (j *Joiner) Withheld() error {
	switch stored := j.cfg.Identity.State(); {
	case stored.Restored:
		return fault.New(fault.NoLeader, "%s", cmp.Or(j.BlockedBy(), "this node was restored, and asks its peers"))
	case stored.Lost && j.cfg.Leadership.Leads():
		return fault.New(fault.NoLeader, "node %s has been started elsewhere, or on an older copy of its folder",
			j.cfg.ID)
	}
	return nil
}

// gaveUpFounding reports whether a founder is configured to join before it has learned the cluster's
// id. Without the id and the list it cannot exchange raft's messages, so it joins like an empty node.
func (j *Joiner) gaveUpFounding() bool {
	return len(j.cfg.Join) > 0 && !j.cfg.Identity.Cluster().Known() && len(j.cfg.Roster.Servers()) > 1
}

// foundedByOthers reports whether the other founders bootstrapped before this node
// could. It may vote at once, because it has never voted.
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
