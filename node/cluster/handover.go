package cluster

import "context"

// Rank returns the priority of the member that has reported the given encoded Info, and whether it should avoid the
// leadership. It serves as replication.Config.Rank.
func Rank(info []byte) (priority int, unfit bool) {
	i := DecodeInfo(info)
	return i.Priority, !i.canLead()
}

// HandOver transfers the leadership to the best voter that is up to date, reaches all members that this node
// reaches, has enough disk space and has no damaged files. If there is no such voter, this node remains the leader.
func (ms *Members) HandOver(ctx context.Context, reason string) { ms.HandOverAmong(ctx, nil, reason) }

// HandOverAmong is like HandOver, but considers only the voters in among, unless among is empty. It returns the id of the
// voter that it has asked to take over, or "".
func (ms *Members) HandOverAmong(ctx context.Context, among []string, reason string) string {
	ctx, cancel := ms.WithTimeout(ctx)
	defer cancel()
	to, err := ms.replica.HandOver(ctx, among)
	switch {
	case to == "":
	case err != nil:
		ms.log.Warn("cannot hand over leadership", "reason", reason, "to", to, "error", err)
	default:
		ms.log.Info("leadership handed over", "reason", reason, "to", to)
	}
	return to
}
