package membership

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"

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
// start. They count as blank while they run: any data is of the cluster that they
// founded with this node.
type founders struct{ seen sync.Map } // from a node's id to that nonce

func (f *founders) note(id string, s identity.Start, blank bool) {
	if blank {
		f.seen.Store(id, s.Nonce)
	} else if nonce, _ := f.seen.Load(id); nonce != s.Nonce {
		f.seen.Delete(id)
	}
}

func (f *founders) has(id string) bool {
	_, seen := f.seen.Load(id)
	return seen
}

// foundCluster bootstraps the cluster if all founders answer and are blank. If one of
// them has data, it is returned as holder, and its cluster is to be joined. Otherwise
// the error says what is missing.
func (j *Joiner) foundCluster() (holder string, err error) {
	list := j.cfg.founders()
	others := slices.DeleteFunc(slices.Clone(list), func(m peer.Member) bool { return m.ID == j.cfg.ID })
	var missing []string
	for i, a := range helloAll(others, j.gossip.sayHello) {
		p := others[i]
		switch {
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("%s does not answer (%v)", p.ID, shortError(a.err)))
		case j.gossip.founders.has(p.ID):
		case a.reply.Empty || a.reply.Blank:
			missing = append(missing, fmt.Sprintf("%s has another list", p.ID))
		default:
			return p.ID, nil
		}
	}
	if len(missing) > 0 {
		return "", fmt.Errorf("a cluster is founded when all nodes of CLUSTER_PEERS answer and have the same list, but %s. Start what is missing; only if there has never been a cluster, you can take it out of the list on all nodes instead", strings.Join(missing, ", "))
	}
	if err := j.cfg.Identity.SetFresh(false); err != nil {
		return "", err
	}
	return "", j.cfg.Roster.Bootstrap(list)
}

// gaveUpFounding reports whether a founder is configured to join before it has learned the cluster's
// id. Without the id and the list it cannot exchange raft's messages, so it joins like an empty node.
func (j *Joiner) gaveUpFounding() bool {
	return len(j.cfg.Join) > 0 && !j.cfg.Identity.Cluster().Known() && len(j.cfg.Roster.Servers()) > 1
}

// foundedByOthers reports whether the other founders bootstrapped before this node
// could. It may vote at once, because it has never voted.
func (j *Joiner) foundedByOthers() bool {
	blank := 1
	for _, p := range j.cfg.Peers {
		if p.ID != j.cfg.ID && j.gossip.founders.has(p.ID) {
			blank++
		}
	}
	return blank >= election.Majority(len(j.cfg.Peers)) && len(j.cfg.Peers) > 0 && !j.cfg.Identity.State().Lost
}
