package replication

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Unawaited asks all members whether they wait for the results with the given ids, and returns the ids that no member
// has claimed; see Config.Awaits. A member claims nothing if it is stale, if it does not know the question, or if it does
// not answer within the given time plus an allowance for network latency. silent reports whether that time has
// run out, in which case the ids may belong to a member that is only slow.
func (r *Replica) Unawaited(ctx context.Context, ids []uint64, within time.Duration) (_ []uint64, silent bool) {
	ctx, cancel := r.port.WithTimeout(ctx, within, peer.CallTrips)
	defer cancel()
	servers := r.raft.Roster.Servers()
	claims := make([][]uint64, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { claims[i] = r.askAwaited(ctx, r.raft.Roster.Member(s), ids) })
	}
	calls.Wait()
	// A call can notice the deadline before ctx does.
	deadline, _ := ctx.Deadline()
	silent = ctx.Err() != nil || !time.Now().Before(deadline)
	claimed := map[uint64]bool{}
	for _, id := range slices.Concat(claims...) {
		claimed[id] = true
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return claimed[id] }), silent
}

// askAwaited returns the ids that m claims.
func (r *Replica) askAwaited(ctx context.Context, m peer.Member, ids []uint64) []uint64 {
	if m.ID == r.cfg.ID {
		return r.awaited(ids)
	}
	claimed, err := peer.CallJSON[[]uint64](ctx, r.port, m, peer.MethodAwaited, ids)
	if err != nil {
		return nil
	}
	return claimed
}

// serveAwaited serves peer.MethodAwaited.
func (r *Replica) serveAwaited(_ context.Context, _ string, ids []uint64) ([]uint64, error) {
	return r.awaited(ids), nil
}

// awaited returns the ids that this node claims. A stale node claims none, because it would get the results far too
// late, or never.
func (r *Replica) awaited(ids []uint64) (claimed []uint64) {
	if r.cfg.Awaits == nil || r.Staleness() > 0 {
		return nil
	}
	for _, id := range ids {
		if r.cfg.Awaits(id) {
			claimed = append(claimed, id)
		}
	}
	return claimed
}
