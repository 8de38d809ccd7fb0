package replication

import (
	"context"

	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/failover"
)

// StepDown transfers the leadership if this node leads. A process should call it before it stops
// serving, so that no write is refused.
func (r *Replica) StepDown(ctx context.Context) error { return r.handover.StepDown(ctx) }

// HandOver transfers the leadership of this node if a voter has no flaw; see election.Flaw. If among is not empty,
// only the voters with those ids are considered. HandOver returns the id of the voter that it has asked to take over,
// or "" if there was none.
func (r *Replica) HandOver(ctx context.Context, among []string) (asked string, err error) {
	return r.handover.To(ctx, election.Choice{Among: among, Accept: election.Flawless})
}

// progressOf asks another member for what matters in the choice of a successor.
func (r *Replica) progressOf(ctx context.Context, m Member) (failover.Progress, error) {
	applied, info, err := r.Members.Ask(ctx, m)
	priority, unfit := r.cfg.Rank(info)
	return failover.Progress{Applied: applied, Priority: priority, Unfit: unfit}, err
}
