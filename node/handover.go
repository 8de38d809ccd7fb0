package node

import "context"

// handOver makes another voter the leader: of those that are reachable and have neither
// a low disk nor damaged files, the one with the highest offset. If there is none, this
// node continues to lead.
func (n *Node) handOver(ctx context.Context, reason string) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	var best string
	var bestOffset uint64
	for _, m := range n.members(ctx) {
		info := decodeInfo(m.Info)
		if m.ID == n.cfg.ID || !m.Voter || !m.Reachable || info.DiskLow || info.Damaged {
			continue
		}
		if best == "" || info.Offset > bestOffset {
			best, bestOffset = m.ID, info.Offset
		}
	}
	if best == "" {
		return
	}
	if err := n.replica.Members.TransferLeadership(ctx, best); err != nil {
		n.log.Warn("cannot hand over leadership", "reason", reason, "to", best, "error", err)
		return
	}
	n.log.Info("leadership handed over", "reason", reason, "to", best)
}
