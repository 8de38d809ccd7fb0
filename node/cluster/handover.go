package cluster

import "context"

// HandOver transfers the leadership to the most up-to-date voter that is reachable, has enough disk space
// and has no damaged files. If there is no such voter, this node remains the leader.
func (ms *Members) HandOver(ctx context.Context, reason string) {
	ctx, cancel := ms.WithTimeout(ctx)
	defer cancel()
	var best string
	var bestOffset uint64
	for _, m := range ms.Poll(ctx) {
		info := DecodeInfo(m.Info)
		if m.ID == ms.self || !m.Voter || !m.Reachable || !info.canLead() {
			continue
		}
		if best == "" || info.Offset > bestOffset {
			best, bestOffset = m.ID, info.Offset
		}
	}
	if best != "" {
		ms.handOverTo(ctx, best, reason)
	}
}

func (ms *Members) handOverTo(ctx context.Context, id, reason string) {
	if err := ms.replica.Members.TransferLeadership(ctx, id); err != nil {
		ms.log.Warn("cannot hand over leadership", "reason", reason, "to", id, "error", err)
		return
	}
	ms.log.Info("leadership handed over", "reason", reason, "to", id)
}
