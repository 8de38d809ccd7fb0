package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/reserve"
)

// A StreamSnapshot keeps the items that writes have replaced since its offset alive, for as long as its client takes
// to read it. It must be dropped when these may amount to 1/retainedShare of the memory, and the memory is exhausted.
const retainedShare = 16

// UntilMemoryNeeded returns a context that ends with ctx, or when the node needs the memory that s keeps alive. The caller
// must then drop s. It must call the returned function when it is done with s.
func (s *StreamSnapshot) UntilMemoryNeeded(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for task.Sleep(ctx, reserve.Interval) {
			if s.holdsNeededMemory() {
				return
			}
		}
	}()
	return ctx, cancel
}

func (s *StreamSnapshot) holdsNeededMemory() (needed bool) {
	memory := s.n.State.memory
	if !memory.Exhausted() {
		return false
	}
	s.n.fsm.View(func(v *fsm.View) {
		released := v.State.Size().Released() - s.released // This is negative if a restore has replaced all items.
		needed = released < 0 || released > int64(memory.Limit()/retainedShare)
	})
	return needed
}
