package embedding

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/reserve"
)

// During a switch, the cluster stores the passages twice. The next index therefore leaves some memory to users' writes:
// a tenth of each member's memory, or half of the room that the member had at first, if that is less.
const (
	sparedShare = 10
	// The next index may write 1/allowanceShare of the remaining room between two measurements. The share allows for
	// measurements that are a few seconds old, and for passages that take more memory than their bytes.
	allowanceShare = 8

	pausedMessage = "the switch is paused, because its passages would take the memory that writes need: " +
		"free or add memory, or store the active setting again to cancel the switch"
)

// allowance is the memory that the next index may take.
type allowance struct {
	bytes  atomic.Int64 // what remains until the next measurement; the last transaction may overdraw it
	paused atomic.Bool  // whether the last measurement has found no room
}

// watchMemory renews the allowance of the next index from the members' reports.
func (b *builder) watchMemory(ctx context.Context) error {
	spared := map[string]int64{} // by member
	for going := true; going; going = task.Sleep(ctx, reserve.Interval) {
		room := int64(math.MaxInt64)
		for _, m := range b.node.Members.Poll(ctx) {
			info := cluster.DecodeInfo(m.Info)
			if info.DataRoom == 0 {
				continue
			}
			wanted := min(int64(info.MemoryLimit/sparedShare), info.DataRoom/2+1)
			spared[m.ID] = max(spared[m.ID], wanted)
			room = min(room, info.DataRoom-spared[m.ID])
		}
		b.allowance.paused.Store(room < allowanceShare)
		b.allowance.bytes.Store(room / allowanceShare)
	}
	return ctx.Err()
}

// awaitMemory waits until a lane may store more passages. It returns false if ctx ends first.
func (b *builder) awaitMemory(ctx context.Context, l lane) bool {
	const pollInterval = 20 * time.Millisecond
	for b.index.isNext() && b.allowance.bytes.Load() <= 0 {
		if b.allowance.paused.Load() && b.hasQueued(l) {
			b.setProblem(l, pausedMessage)
		}
		if !task.Sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}

func (b *builder) hasQueued(l lane) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.queue.isEmpty(l)
}
