package budget

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/admission"
)

const (
	// The bodies between two pools may take 1/movingShare of the size of the budget.
	movingShare = 2
	// A pool is stuck if it has served no transfer for the time of stuckLooks looks.
	stuckLooks = stallLooks / 3
)

// MoveToSQL changes the kind of the transfer to SQLWrites. body is the size of the body that has arrived. The transfer
// returns all other memory, and must call Hold again.
//
// Until Hold succeeds, the body is charged to neither pool, but to limited room of its own. If that room is full, the
// transfer waits as long as SQL writes make progress. Otherwise the error is a fault.Overloaded, because waiting would
// make the requests of its previous kind wait for the SQL write lock.
func (t *Transfer) MoveToSQL(ctx context.Context, body int64) error {
	b := t.pool.budget
	b.moving.SetCapacity(b.Size() / movingShare)
	b.moving.SetSpare(b.Size() / spareShare)
	grant := b.moving.TryAcquire(body)
	switch {
	case grant != nil:
	case t.Urgent:
		grant = b.moving.Take(body)
	default:
		if grant = b.awaitMove(ctx, body); grant == nil {
			return b.refuse("the SQL write lock")
		}
	}
	t.Release()
	t.pool, t.moving = b.pools[SQLWrites], grant
	return nil
}

// awaitMove waits for room in b.moving. It returns nil if ctx ends or the SQL writes are stuck.
func (b *Budget) awaitMove(ctx context.Context, body int64) *admission.Grant {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for ctx.Err() == nil && !b.pools[SQLWrites].isStuck() {
			select {
			case <-ctx.Done():
			case <-time.After(b.lookInterval()):
			}
		}
	}()
	grant, err := b.moving.Await(ctx, body)
	if err != nil {
		return nil
	}
	// Replace the grant, because the queue would take the end of ctx for a caller that gave up.
	defer grant.Release()
	return b.moving.Take(body)
}

// isStuck reports whether transfers wait for the pool, and none has been served for a while.
func (p *pool) isStuck() bool {
	served := p.lastServed.Load()
	return p.stats().Waiting > 0 && (served == nil || time.Since(*served) >= stuckLooks*p.budget.lookInterval())
}
