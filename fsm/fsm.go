// Package fsm is the state machine: it applies entries of the replicated log to all
// stores, and snapshots and restores them together. It is independent of the cluster.
//
// Apply is a pure function of the state and the entry. It does not depend on the clock,
// random numbers, the configuration or the order of a Go map. Its results, its events
// and their bytes are the same on every node. Apply, Snapshot and Restore must be
// called from a single goroutine, the applying goroutine. All other methods are safe
// for concurrent use.
//
//	fsm.go                         the stores, and reading them
//	encode.go                      the leader's side: an entry's time, stamp and schedule
//	apply.go, dispatch.go, tx.go   applying an entry, a request, a transaction
//	failure.go                     an entry that cannot be applied
//	stamp.go                       comparing the results with the leader's at every entry
//	guard.go                       the rules that restrict a record
//	meters.go                      the bytes that a record stores, for the node that proposed it
//	bounds.go                      the bounds of the tables that are not data
//	sql.go                         the connection to the scheduler of SQL writers
//	space.go                       returning the free space of the SQL database
//	plan.go                        the stores, for searches beside apply
//	clock.go, deadline.go          the store's time, and the next expiry
//	checksum.go                    hashes of all data, to compare nodes
//	snapshot.go, restore.go        writing and reading snapshots
//	drop.go                        freeing the old data before a snapshot is read
//	spill.go                       reading a backup in little memory
//	header.go, blocks.go, runs.go  their versions, their blocks, and incremental ones
//	unpack.go, epoch.go            snapshots for backups; offsets after a restore
package fsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/watermark"
)

// Version identifies everything that Apply depends on besides the state and the entry:
// the SQL engine. Nodes of different versions may produce different results, so they
// refuse each other. A release whose Apply has another result for the same entry must
// add a number here. For new kinds of records, there is record.Format.
const Version = "sqlite " + sqlite.Version

// SQLiteVersion is the version of the SQL engine.
const SQLiteVersion = sqlite.Version

// ErrClosed is returned by waiting calls when the FSM is closed.
var ErrClosed = watermark.ErrClosed

// Config holds the settings of the stores.
type Config struct {
	// Dir is the directory of the stores' files; empty = in memory.
	Dir string
	// Clocks are the sources of the store's clock.
	Clocks Clocks
	// Events and Vectors configure the event log and the vector collections. Open sets
	// their Dir and all Loggers.
	Events  event.Config
	Vectors vector.Config
	// CheckSpace returns an error if a file of this size does not fit on the disk. frees
	// is set for snapshots, which allow older ones to be removed. nil = no check.
	CheckSpace func(bytes int64, frees bool) error
	// IncrementalBytes is the total size of keys, or the size of the SQL database, from
	// which a snapshot may share the unchanged keys or pages with earlier ones. 0 = 256
	// MiB.
	IncrementalBytes int64
	// SQL configures the SQL database. Open sets its Path if it is empty.
	SQL sqlite.Config
	// Spill is for reading a backup in little memory: the keys are in a file in Dir, and vectors are
	// loaded when they are needed. Only the applying goroutine may then read the stores. View.Docs
	// stays empty, and there are no snapshots and no checksums.
	Spill bool
	// Audit is for restoring a log without schedules. It may be nil.
	Audit *sqltx.Audit
	// Failpoint lets a test fail an entry whose records are staged. It may be nil.
	Failpoint func(entry []byte) error
	Logger    *slog.Logger
}

// View is the stores after a whole number of entries.
type View struct {
	Index   uint64        // of the last entry that was applied, not restored
	Offset  uint64        // of the newest event
	Time    int64         // the store's time, Unix ms
	State   *state.Store  // read only
	Docs    *doc.Index    // the documents of State
	Vectors *vector.Store // read only; always the same store
	SQL     *sqlite.Store // read only; always the same store
	Format  uint64        // the newest record format in the log so far
	Epoch   uint64        // the offset at which the newest restored backup began; 0 = none

	// Unstamped is set while the log may have results that no later stamp covers.
	Unstamped bool

	Idempotency idempotency.Stats
	Bounds      record.Bounds // that are in effect; Keys is 0 before the first such record
	Examined    uint64        // how many items apply has compared with a filter since Open

	// Dropped is nil, except from when a Restore has dropped the old data until one succeeds, which
	// closes it. Meanwhile State, Docs and Vectors are empty, and no answer may rely on them.
	Dropped chan struct{}
}

// FSM holds all stores of a node.
type FSM struct {
	log       *slog.Logger
	failpoint func(entry []byte) error
	events    *event.Log
	cache     *cache.Cache
	clock     *clock
	offset    watermark.Mark
	deadline  *deadline
	checksums *checksums
	sql       *sqltx.Scheduler
	meters    Meters
	backups   atomic.Int32 // between BeginBackup and its end
	snapshots sync.Map     // its keys are each *snapshot that is not released

	// mu guards view. The applying goroutine holds it for writing only to put prepared
	// changes in place. It never waits for a disk meanwhile, except during a restore.
	mu   sync.RWMutex
	view View

	// writer guards the following fields and the staged changes of the stores. Its holder may read view
	// without mu. The applying goroutine holds it, except while the leader encodes an entry.
	writer         ioLock
	spill          *spill.File // nil without Config.Spill
	change         record.Change
	requestOffsets []uint64 // see RequestOffsets
	format         uint64   // View.Format after the current entry
	agreement      agreement
	idempotency    *idempotency.Table
	repacker       *state.Repacker // of view.State
	queries        plan.Executor
	runs           *runs // of view.State; guarded by mu
	started        bool  // the event log is at the position of the state
	failed         error // permanent, because the stores may be inconsistent
}

// Open opens the stores. They are empty until a snapshot is restored or the log is
// applied from its start.
func Open(cfg Config) (*FSM, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Events.Logger = cfg.Logger
	if cfg.Dir != "" {
		cfg.Events.Dir = filepath.Join(cfg.Dir, "events")
	}
	indexes := cache.New()
	cfg.Vectors.Logger, cfg.Vectors.Cache, cfg.Vectors.Deferred = cfg.Logger, indexes, cfg.Spill
	if cfg.Dir != "" {
		cfg.Vectors.Dir = filepath.Join(cfg.Dir, "vectors")
	}
	cfg.SQL.Logger = cfg.Logger
	if cfg.Dir != "" && cfg.SQL.Path == "" {
		cfg.SQL.Path = filepath.Join(cfg.Dir, "sqlite", "rustkiss.db")
	}
	events, err := event.Open(cfg.Events)
	if err != nil {
		return nil, fmt.Errorf("open event log: %w", err)
	}
	vectors, err := vector.Open(cfg.Vectors)
	if err != nil {
		return nil, errors.Join(err, events.Close())
	}
	sql, err := sqlite.Open(cfg.SQL)
	if err != nil {
		return nil, errors.Join(err, vectors.Close(), events.Close())
	}
	if cfg.CheckSpace == nil {
		cfg.CheckSpace = func(int64, bool) error { return nil }
	}
	runs := &runs{checkSpace: cfg.CheckSpace, minBytes: cmp.Or(cfg.IncrementalBytes, 256<<20), ratio: 1}
	var file *spill.File
	if cfg.Spill {
		file, err = createSpill(filepath.Join(cfg.Dir, "state"))
	} else if cfg.Dir != "" {
		runs.dir = filepath.Join(cfg.Dir, "state")
	}
	if err != nil {
		return nil, errors.Join(err, sql.Close(), vectors.Close(), events.Close())
	}
	empty := state.NewSpilled(file)
	f := &FSM{
		log:         cfg.Logger,
		failpoint:   cfg.Failpoint,
		events:      events,
		cache:       indexes,
		clock:       newClock(cfg.Clocks),
		deadline:    newDeadline(),
		checksums:   newChecksums(cfg.Logger),
		view:        View{State: empty, Docs: doc.New(empty, indexes), Vectors: vectors, SQL: sql},
		idempotency: idempotency.New(),
		repacker:    state.NewRepacker(empty),
		runs:        runs,
		spill:       file,
		writer:      newIOLock(),
	}
	f.sql = sqltx.New(sqlMachine{f}, sql)
	f.sql.Audit = cfg.Audit
	return f, nil
}

// Close ends all waiting calls with ErrClosed and closes the stores. It must not run
// concurrently with Apply, Snapshot or Restore. After a panic of Apply it leaves the stores
// as a crash would.
func (f *FSM) Close() error {
	f.offset.Close()
	if f.panicked() {
		return nil
	}
	f.checksums.close()
	f.sql.Close()
	return errors.Join(f.view.SQL.Close(), f.view.Vectors.Close(), f.events.Close(), f.spill.Close())
}

// View calls fn with the stores as they are after a whole entry. They do not change
// until fn returns. fn must be short and must not keep v.
func (f *FSM) View(fn func(v *View)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	fn(&f.view)
}

// Offset returns the offset of the newest applied event.
func (f *FSM) Offset() uint64 { return f.offset.Load() }

// WaitOffset waits until the events up to offset are applied. It fails with the error
// of ctx or ErrClosed.
func (f *FSM) WaitOffset(ctx context.Context, offset uint64) error {
	return f.offset.Wait(ctx, offset)
}

// Events returns the log of all changes.
func (f *FSM) Events() *event.Log { return f.events }

// Cache returns the cache of the indexes that reads build. It has no limit until one is set.
func (f *FSM) Cache() *cache.Cache { return f.cache }

// Meters returns what reports the bytes that records store.
func (f *FSM) Meters() *Meters { return &f.meters }

// SQL returns the SQL store, for its methods that are safe for concurrent use.
func (f *FSM) SQL() *sqlite.Store { return f.view.SQL }

// Vectors returns the vector store, for maintenance.
func (f *FSM) Vectors() *vector.Store { return f.view.Vectors }

// Now returns the store's current time in Unix ms. On a follower it is an estimate.
func (f *FSM) Now() int64 { return f.clock.now() }

// Reading returns this node's clock reading, for the other voters and for its own next
// start.
func (f *FSM) Reading() Reading { return f.clock.reading() }

// NextExpiry returns when the next key or vector expires, in Unix ms.
func (f *FSM) NextExpiry() (deadlineMS int64, ok bool) { return f.deadline.next() }

// ExpiryChanged returns a channel that receives a value when NextExpiry becomes
// earlier. Only one goroutine may receive from it.
func (f *FSM) ExpiryChanged() <-chan struct{} { return f.deadline.changed }
