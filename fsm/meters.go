package fsm

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Meters reports what a record costs to the node that proposed it. That is not part of the record's
// result, and has no effect on apply. The zero value is ready to use.
type Meters struct {
	watched atomic.Int64 // the number of watches

	mu      sync.Mutex
	watches map[uint64][]*watch // by the hash of a record, oldest first
}

// Report receives the bytes that a record has stored, and the time for which it has held apply. The
// time includes work that was refused or undone. It runs on the applying goroutine and must not block.
type Report func(stored int64, took time.Duration)

// watch is a call of Meters.Watch.
type watch struct{ report Report }

// Watch calls report when rec has been staged, unless forget was called before. A request with slow
// SQL is staged twice. rec is the Body of a record.Request.
func (m *Meters) Watch(rec []byte, report Report) (forget func()) {
	hash, w := xxhash.Sum64(rec), &watch{report}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watches == nil {
		m.watches = map[uint64][]*watch{}
	}
	m.watches[hash] = append(m.watches[hash], w)
	m.watched.Add(1)
	return func() { m.remove(hash, w) }
}

// remove ends a watch, unless it has ended.
func (m *Meters) remove(hash uint64, w *watch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.Index(m.watches[hash], w)
	if i < 0 {
		return
	}
	m.watches[hash] = slices.Delete(m.watches[hash], i, i+1)
	if len(m.watches[hash]) == 0 {
		delete(m.watches, hash)
	}
	m.watched.Add(-1)
}

// oldest returns the first watch of a record, or nil.
func (m *Meters) oldest(hash uint64) *watch {
	m.mu.Lock()
	defer m.mu.Unlock()
	if watches := m.watches[hash]; len(watches) > 0 {
		return watches[0]
	}
	return nil
}

// measure is called before rec is staged, and done afterwards.
func (m *Meters) measure(rec []byte, c *record.Change, sql *sqlite.Runner) (done func()) {
	if m.watched.Load() == 0 {
		return func() {}
	}
	hash := xxhash.Sum64(rec)
	w := m.oldest(hash)
	if w == nil {
		return func() {}
	}
	began, first, sqlCost := time.Now(), len(c.Events), sql.Measure()
	return func() {
		took, events := time.Since(began), c.Events[first:]
		cost := sqlCost()
		var stored int64
		if len(events) > 0 {
			stored = cost.Stored
		}
		for i := range events {
			stored += int64(events[i].StoredBytes())
		}
		if mayReturn := len(events) == 0 && record.HasSQL(rec); !mayReturn {
			m.remove(hash, w)
		}
		w.report(stored, took+cost.LaneTime)
	}
}
