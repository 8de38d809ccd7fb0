package reserve

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// The leader limits how many bytes it writes per second, in proportion to the free memory of the member that has
// the least. This has two purposes. Data cannot use up the reserve before the leader learns that it must refuse
// writes. And if a member's heap fills with something that is not data, such as the old versions that a snapshot
// keeps alive or the entries that it has not applied yet, writes slow down instead of failing.

const (
	// paceSeconds is the time in which writes may fill the free memory. It is a multiple of Interval, because the
	// reports of the members are that old.
	paceSeconds = 4
	// Writes may always take 1/leastPaceShare of the memory per second, so that small writes hardly ever wait.
	leastPaceShare = 256
	// longestPause limits the delay of one entry.
	longestPause = time.Second
	// paceCredit is how far writes may run ahead of their pace after an idle time.
	paceCredit = 100 * time.Millisecond
)

// pacer delays the entries of a leader.
type pacer struct {
	rate atomic.Uint64 // bytes per second, or zero for no limit

	// The following fields are used only by wait.
	due     time.Time // when the entries so far have used up their time
	written int64     // the argument of the previous call
}

// update sets the pace from the members' reports.
func (p *pacer) update(members []replication.MemberStatus) {
	var slowest uint64
	for _, m := range members {
		i := cluster.DecodeInfo(m.Info)
		free := i.MemoryLimit - min(i.Memory, i.MemoryLimit)
		if rate := max(free/paceSeconds, i.MemoryLimit/leastPaceShare); rate > 0 && (slowest == 0 || rate < slowest) {
			slowest = rate
		}
	}
	p.rate.Store(slowest)
}

// wait delays an entry of the given size until the earlier entries have used up their time, or ctx ends. written is
// the size of all items that the store has written so far. It reveals small entries that write much, such as
// patches of large documents.
func (p *pacer) wait(ctx context.Context, bytes int, written int64) {
	cost := max(int64(bytes), written-p.written)
	if time.Since(p.due) > Interval {
		cost = int64(bytes) // The items were written long ago, or under another leader.
	}
	p.written = written
	rate := p.rate.Load()
	if rate == 0 {
		return
	}
	if pause := time.Until(p.due); pause > 0 {
		task.Sleep(ctx, pause)
	}
	if earliest := time.Now().Add(-paceCredit); p.due.Before(earliest) {
		p.due = earliest
	}
	seconds := min(float64(cost)/float64(rate), longestPause.Seconds())
	p.due = p.due.Add(time.Duration(seconds * float64(time.Second)))
}
