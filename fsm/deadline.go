package fsm

import (
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/task"
)

// deadline is the time at which the next key or vector expires. The applying goroutine sets it, and the
// goroutine that proposes expiry records reads it.
type deadline struct {
	at      atomic.Int64 // Unix ms, or 0 if nothing expires
	changed task.Signal
}

func newDeadline() *deadline { return &deadline{changed: task.NewSignal()} }

func (d *deadline) next() (ms int64, ok bool) {
	ms = d.at.Load()
	return ms, ms != 0
}

func (d *deadline) set(ms int64, ok bool) {
	if !ok {
		ms = 0
	}
	before := d.at.Load()
	if ms == before {
		return
	}
	d.at.Store(ms)
	if ms == 0 || before != 0 && before < ms {
		// No signal is needed: the waiting goroutine wakes at the old, earlier deadline and checks again.
		return
	}
	d.changed.Notify()
}
