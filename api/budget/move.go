package budget

import "context"

// The bodies between two pools may take 1/movingShare of the size of the budget.
const movingShare = 2

// MoveToSQL changes the kind of the transfer to SQLWrites. body is the size of the body that has arrived. The transfer
// returns all other memory, and must call Hold again.
//
// Until Hold succeeds, the body is charged to neither pool, but to limited room of its own. While that room is full, the
// body stays in its previous pool, because it can be neither dropped nor left uncounted. If ctx ends meanwhile, the
// error is a fault.Overloaded.
func (t *Transfer) MoveToSQL(ctx context.Context, body int64) error {
	b := t.pool.budget
	t.Take(body)
	t.Yield()
	if !t.Urgent {
		b.moving.SetCapacity(b.Size() / movingShare)
		turn, err := b.moving.Await(ctx, body)
		if err != nil {
			return err
		}
		defer turn.Release() // The grant below takes its place, because it has to outlast ctx.
	}
	t.Release()
	t.pool, t.moving = b.pools[SQLWrites], b.moving.Take(body)
	return nil
}
