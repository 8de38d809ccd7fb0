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
//	guard.go                       the access rules that restrict a record
//	meters.go                      reporting a record's cost to the node that proposed it
//	bounds.go                      the limits on idempotency keys and tombstones
//	idempotency.go                 reading the result of an idempotency key outside apply
//	sql.go                         the connection to the scheduler of SQL writers
//	sets.go                        noticing changes of the statement sets
//	space.go                       returning the free space of the SQL database
//	plan.go                        access to the stores for searches outside apply
//	clock.go, deadline.go          the store's time, and the next expiry
//	checksum.go                    hashes of all data, to compare nodes
//	snapshot.go, restore.go        writing and reading snapshots
//	drop.go                        freeing the old data, or giving up an entry, for a snapshot
//	spill.go                       reading a backup in little memory
//	header.go, blocks.go, runs.go  the snapshot format, and incremental snapshots
//	runupdate.go, debt.go          snapshots within the disk space, and the space that they need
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
	"time"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/watermark"
)

// Version identifies the SQL engine, which is the only thing that Apply depends on besides the state and the
// entry. Nodes with different versions may produce different results, so they refuse to work together. If a
// release changes the result of Apply for an existing entry, it must change this string by adding a number
// to it. New kinds of records are versioned by record.Format instead.
const Version = "sqlite " + sqlite.Version

// SQLiteVersion is the version of the SQL engine.
const SQLiteVersion = sqlite.Version

// ErrClosed is returned by waiting calls when the FSM is closed.
var ErrClosed = watermark.ErrClosed

// Config holds the settings of the stores.
type Config struct {
	// Dir is the directory for the stores' files. If it is empty, all data is kept in memory.
	Dir string
	// Clocks are the sources of the store's clock.
	Clocks Clocks
	// Events and Vectors configure the event log and the vector collections. Open sets
	// their Dir and all Loggers.
	Events  event.Config
	Vectors vector.Config
	// Space is the account of the disk, to which the stores report their debt. If it is nil, space is not checked.
	Space *space.Account
	// IncrementalBytes is the threshold for incremental snapshots. Once the keys or the SQL database reach
	// this size, a snapshot may share unchanged keys or pages with earlier snapshots. Zero means 256 MiB.
	IncrementalBytes int64
	// SQL configures the SQL database. Open sets its Path if it is empty.
	SQL sqlite.Config
	// Spill lets a tool read a backup with little memory: the keys are kept in a file in Dir, and vectors
	// are loaded on demand. Only the applying goroutine may then read the stores. View.Docs stays empty,
	// and snapshots and checksums are unavailable.
	Spill bool
	// Audit is used when a restore replays a log from before record.FormatScheduled. Such a log does not
	// say which SQL requests were slow enough to run in the background, so the replay decides that
	// again. Audit detects when these decisions differ from those of the original cluster. It may be
	// nil.
	Audit *sqltx.Audit
	// Failpoint lets a test inject an error after the records of an entry have been staged. It may be nil.
	Failpoint func(entry []byte) error
	Logger    *slog.Logger
}

// View is a consistent view of all stores. It never shows a partly applied entry.
type View struct {
	Index   uint64        // the log index of the last applied entry; Restore does not set it
	Offset  uint64        // the offset of the newest event
	Time    int64         // the store's time, Unix ms
	State   *state.Store  // the key-value store; read only
	Docs    *doc.Index    // the index of the documents in State
	Vectors *vector.Store // read only; the pointer never changes
	Format  uint64        // the newest record format in the log so far
	// OutdatedSQL is the index of the last entry since Open that has run SQL in a format before
	// record.FormatVersioned, or 0. A replay repeats the bugs of that format, and might have other results.
	OutdatedSQL uint64
	// SavedSQLBytes is the total size of the results that the SQL database has saved for a replay since Open. They take
	// disk space until the next snapshot.
	SavedSQLBytes uint64
	// Epoch is the offset at which the store resumed after it was last restored from a backup, or 0 if it
	// never was.
	Epoch uint64

	// Unstamped is true if the latest results may not have been compared with the leader's yet. The
	// comparison needs a later entry, which carries the leader's hash of those results (see record.Stamp).
	Unstamped bool

	Idempotency idempotency.Stats
	// Bounds holds the current limits on idempotency keys and tombstones. Bounds.Keys is 0 until the first
	// record.Bounds is applied.
	Bounds record.Bounds
	// Examined counts the items that apply has compared with a filter since Open.
	Examined uint64

	// Dropped is normally nil. Restore creates the channel when it drops the old data, and the channel
	// is closed when a Restore succeeds. While the channel is open, State, Docs and Vectors are empty
	// and must not be used to answer requests.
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
	db        *sqlite.Store
	sql       *sqltx.Scheduler
	space     *space.Account
	runs      *runs // the files in which incremental snapshots store view.State
	meters    Meters
	backups   atomic.Int32 // the number of backups in progress; see BeginBackup
	snapshots sync.Map     // the set of unreleased snapshots, with keys of type *snapshot

	setsVersion atomic.Uint64 // changes only while mu is locked

	// mu guards view. The applying goroutine holds it for writing only to put prepared
	// changes in place. It never waits for a disk meanwhile, except during a restore.
	mu   sync.RWMutex
	view View

	// writer guards the fields below and the staged changes of the stores. Its holder may read view without
	// locking mu. It is taken mainly by the applying goroutine, and by the leader while it encodes an
	// entry.
	writer         ioLock
	spill          *spill.File // nil without Config.Spill
	change         record.Change
	requestOffsets []uint64 // see RequestOffsets
	format         uint64   // becomes View.Format when the entry is published
	agreement      agreement
	idempotency    *idempotency.Table
	// repacker frees the replaced values that the B-trees of view.State still point to. It does so by
	// copying the tree nodes.
	repacker *state.Repacker
	queries  plan.Executor
	started  bool // true once the event log is in sync with the state
	// failed is the first fatal error. It is permanent, because the stores may be inconsistent.
	failed error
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
	cfg.SQL.Space, cfg.Vectors.Space = cfg.Space, cfg.Space
	if cfg.Dir != "" {
		cfg.SQL.Path = SQLPath(cfg.Dir, cfg.SQL)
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
	runs := &runs{space: cfg.Space, minBytes: cmp.Or(cfg.IncrementalBytes, 256<<20), runSet: runSet{ratio: 1}}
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
		view:        View{State: empty, Docs: doc.New(empty, indexes), Vectors: vectors},
		db:          sql,
		idempotency: idempotency.New(),
		repacker:    state.NewRepacker(empty),
		runs:        runs,
		space:       cfg.Space,
		spill:       file,
		writer:      newIOLock(),
	}
	f.sql = sqltx.New(sqlMachine{f}, sql)
	f.sql.Audit = cfg.Audit
	cfg.Space.SetDebt(f.debt)
	return f, nil
}

// SQLPath returns the file of the SQL database for the data directory dir.
func SQLPath(dir string, cfg sqlite.Config) string {
	return cmp.Or(cfg.Path, filepath.Join(dir, "sqlite", "rustkiss.db"))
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
	return errors.Join(f.db.Close(), f.view.Vectors.Close(), f.events.Close(), f.spill.Close())
}

// View calls fn with a view of the stores in which no log entry is partly applied. The stores do not change
// until fn returns. fn must return quickly and must not retain v.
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

// Meters returns the Meters that report how many bytes a record stores and how long it takes to apply.
func (f *FSM) Meters() *Meters { return &f.meters }

// SQLQueries returns the connections that read the SQL database.
func (f *FSM) SQLQueries() *sqlite.Queries { return f.db.Queries }

// SQLUsage returns the account of the SQL database's space.
func (f *FSM) SQLUsage() *dbfile.Usage { return f.db.Usage }

// SQLWAL returns the write-ahead log of the SQL database.
func (f *FSM) SQLWAL() *sqlite.WAL { return f.db.WAL }

// SQLBackgroundTime returns how long a replay would have to wait for the slow SQL since Open.
func (f *FSM) SQLBackgroundTime() time.Duration { return f.db.BackgroundTime() }

// StopWaitingForSQL makes Apply fail instead of waiting for slow SQL or for its disk, so that the node can stop.
func (f *FSM) StopWaitingForSQL() { f.db.StopWaiting() }

// Vectors returns the vector store, for maintenance.
func (f *FSM) Vectors() *vector.Store { return f.view.Vectors }

// Now returns the store's current time in Unix ms. On a follower it is an estimate.
func (f *FSM) Now() int64 { return f.clock.now() }

// Estimate is like Now, but for a node that is behind, whose last applied entry may be old. It also draws on the
// voters' clocks, and on the reading that this node saved before it restarted.
func (f *FSM) Estimate() int64 { return f.clock.estimate() }

// Reading returns this node's clock reading. The node shares the reading with the other voters, and saves it
// for use after a restart.
func (f *FSM) Reading() Reading { return f.clock.reading() }

// NextExpiry returns when the next key or vector expires, in Unix ms.
func (f *FSM) NextExpiry() (deadlineMS int64, ok bool) { return f.deadline.next() }

// ExpiryChanged returns a channel that receives a value when NextExpiry becomes
// earlier. Only one goroutine may receive from it.
func (f *FSM) ExpiryChanged() <-chan struct{} { return f.deadline.changed }
