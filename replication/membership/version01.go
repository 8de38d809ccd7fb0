package membership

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
