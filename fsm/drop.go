package fsm

import (
	"errors"
	"runtime/debug"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// ErrDropped means that the old data has been freed for a snapshot that is not loaded yet. Apply and Snapshot return
// it until a Restore succeeds, because they have no data to work on.
var ErrDropped = errors.New("the data in memory was dropped for a snapshot that could not be installed")

// minReturnedBytes is the minimum amount of dropped data for which drop returns the memory to the operating
// system immediately.
const minReturnedBytes = 16 << 20

// drop frees the keys, documents, vectors and idempotency keys before a snapshot is installed, so that the
// old and the new data need not fit in memory together. It keeps the store's offset and time, the events and
// the SQL database. See View.Dropped.
func (f *FSM) drop() error {
	f.checksums.drain()
	for s := range f.snapshots.Range {
		f.release(s.(*snapshot))
	}
	bytes, err := f.emptyStores()
	f.cache.Clear()
	f.log.Info("dropped the data in memory to install a snapshot", "bytes", bytes)
	if bytes >= minReturnedBytes {
		debug.FreeOSMemory()
	}
	return err
}

// emptyStores replaces the in-memory stores with empty stores, and returns the approximate size of the old
// data.
func (f *FSM) emptyStores() (bytes int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &f.view
	if v.Dropped != nil {
		return 0, nil
	}
	bytes = v.State.Memory() + int64(v.Idempotency.Bytes)
	for _, r := range v.Vectors.Readers(v.Offset, v.Time) {
		bytes += r.Memory()
	}
	v.State.DropIndexes() // Running index builds would keep the old items alive.
	v.Dropped, v.State, v.Idempotency = make(chan struct{}), state.New(), idempotency.Stats{}
	v.Docs = doc.New(v.State, f.cache)
	f.idempotency, f.repacker = idempotency.New(), state.NewRepacker(v.State)
	f.runs.observe(state.Size{}, 0)
	return bytes, v.Vectors.NewRestore().Commit()
}

// Interrupt makes Apply give up its entry instead of waiting for slow SQL or for disk space, until resume is called. It
// is for a caller that is about to restore a snapshot. Apply then drops the data in memory, because a part of the entry
// may be staged, and returns ErrDropped. Interrupt must not be called again before resume.
func (f *FSM) Interrupt() (resume func()) { return f.db.Interrupt() }

// giveUp discards what the interrupted entry at index has done. It returns ErrDropped, or a fatal error.
func (f *FSM) giveUp(index uint64) error {
	f.log.Info("giving up an entry that a snapshot replaces", "index", index)
	if err := f.db.RollbackLane(); err != nil {
		return err
	}
	if err := f.drop(); err != nil {
		return err
	}
	return ErrDropped
}

// Vacate drops the data in memory and deletes the SQL database, to make room for a snapshot that is about to be
// received. The stores are then unusable until a Restore succeeds. A restart rebuilds them from the snapshot and the
// log on disk. Vacate waits for a running Apply; see Interrupt.
func (f *FSM) Vacate() error {
	f.writer.lock()
	defer f.writer.unlock()
	if f.failed == nil {
		f.failed = f.drop()
	}
	if f.failed == nil {
		f.failed = f.dropSQL()
	}
	return f.failed
}

// dropSQL deletes the SQL database, and ends the transactions that would keep its file open.
func (f *FSM) dropSQL() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log.Info("low disk: deleting the SQL database before it is restored from a snapshot")
	err := f.db.Drop()
	f.sql.Close()
	return err
}
