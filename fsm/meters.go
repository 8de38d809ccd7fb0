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

// Meters tells the node that proposed a record how much storage and time the record has used. These costs
// are not part of the record's result, and do not affect apply. The zero value is ready to use.
type Meters struct {
	watched atomic.Int64 // the number of watches

	mu      sync.Mutex
	watches map[uint64][]*watch // keyed by the hash of the record; oldest watch first
}

// Report is a callback that receives the number of bytes that a record has stored and the time that it took
// to apply, including work that was refused or undone. It runs on the applying goroutine and must not
// block.
type Report func(stored int64, took time.Duration)

// watch is a callback that was registered with Meters.Watch.
type watch struct{ report Report }

// Watch registers a callback that receives the cost of rec when rec is applied. rec is the Body of a
// record.Request. Calling the returned function cancels the registration. If the request's SQL is slow
// enough to run in the background, the callback is called twice: when the SQL moves to the background, and
// when it completes.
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

// remove unregisters w. It does nothing if w has already been removed.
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

// oldest returns the oldest watch for the record with the given hash, or nil.
func (m *Meters) oldest(hash uint64) *watch {
	m.mu.Lock()
	defer m.mu.Unlock()
	if watches := m.watches[hash]; len(watches) > 0 {
		return watches[0]
	}
	return nil
}

// measure starts measuring the cost of rec. The caller stages rec and then calls done, which reports the
// cost.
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
		if mayBeStagedAgain := len(events) == 0 && record.HasSQL(rec); !mayBeStagedAgain {
			m.remove(hash, w)
		}
		w.report(stored, took+cost.LaneTime)
	}
}
