package membership

import "github.com/kissvdb/kissvdb/replication/election"

// Nodes of version 0.1 can work in the same cluster during an update. This file handles
// what they do not send.

// setTime also sets Wall, for nodes of 0.1.
func (h *helloReply) setTime(now Reading) { h.Wall, h.Time = now.Wall*1000, &now }

// time returns the reading of the node that sent h.
func (h *helloReply) time() Reading {
	if h.Time == nil {
		return Reading{Wall: h.Wall / 1000}
	}
	return *h.Time
}

// foundsWith reports whether a peer has the same list of founders. Nodes of 0.1 do not
// send theirs.
func (g *Gossip) foundsWith(list string) bool { return list == "" || list == g.foundingHash() }

// inferRemoval marks this node as removed if so many voters do not count it as a member that
// the others are no majority. Nodes of 0.1 do not send removals.
func (g *Gossip) inferRemoval(votersWithoutUs int) error {
	if g.cfg.elastic() {
		return nil // the replies may be older than its return
	}
	voters := g.cfg.Roster.Voters()
	others, needed := len(voters), election.Majority(len(voters))
	if g.cfg.Roster.IsVoter(g.cfg.ID) {
		others, needed = others-1, needed-1
	}
	if votersWithoutUs == 0 || others-votersWithoutUs >= needed || g.cfg.Self.rejoining.Load() { // its log may be older than its membership
		return nil
	}
	return g.cfg.Self.markRemoved()
}
