package engine

import (
	"encoding/binary"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// Host isolates a connection from the machine. SQLite normally gets the time of day from its VFS, the time
// zone from the C library, and its random seed from the operating system. Here the store supplies all
// three, so that every node gets the same values for 'now', CURRENT_TIMESTAMP, 'localtime', and the random
// row ids that SQLite picks once the largest row id is taken. SQLite's date functions are not replaced, so
// their rules about where 'now' is allowed still apply.
//
// To set up a connection, call Install, EnlargeStack, ReplaceFunctions, RegisterModules, Verify and WrapFunctions, in
// that order. Like its connection, a Host is used by one goroutine at a time. It must not be copied after Install.
type Host struct {
	Now   int64  // time of day in Unix ms
	Draws uint64 // how many random numbers statements have drawn
	IOErr error  // the first I/O error on any file; see hookFiles
	Meter Meter  // counts the work of SQL functions

	// ClockReads counts how often statements have read Now.
	ClockReads uint64

	// KeepsHistory is true if this is the writing connection, and its last record was older than
	// record.FormatFreshStatements.
	KeepsHistory  bool
	NativeFloats  bool // true while a record before record.FormatPortableModules runs
	HidesCounters bool // true while FTS5's counters are hidden; see hidingCounters
	HidesFirstUse bool // true while a record of at least record.FormatFirstUse runs; see modules.go
	Shrinking     bool // true if the connection writes to an auto-vacuum file

	// Updated, unless it is nil, is called with the arguments of every xUpdate of a virtual table.
	Updated func(Arguments)
	// Written, unless it is nil, is called for every page that is written to the WAL, or to the database file itself if
	// WithoutWAL is set. It may occasionally be called for a page that was not written.
	Written    func(page uint32)
	WithoutWAL bool
	// BeforeWrite, unless it is nil, is called with the size of every write to a file.
	BeforeWrite func(bytes int)
	// MayAccess, unless it is nil, is called before every read and write. Returning false interrupts the statement.
	MayAccess func(bytes int, write bool) bool
	// MayGrow, unless it is nil, is called before the engine's memory grows by the given size. It may block. Returning
	// false makes the allocation fail.
	MayGrow func(bytes int64) bool
	// Yield, unless it is nil, replaces runtime.Gosched, which a running statement calls regularly.
	Yield func()
	// TracksCalls enables CurrentCall. It may change only while the engine is idle.
	TracksCalls bool

	mapping       mapping
	currentCall   atomic.Uint64
	calls         uint64 // the number of calls that have been tracked
	generator     generator
	limits        Limits
	env           *sqlite3.ExtEnv
	maxPages      int64  // the value of env.Max before LimitMemory, or 0 if there is no such limit
	db            int32  // address of the connection in the engine's memory
	mainFile      uint32 // address of the sqlite3_file of the main database
	reads         readRecorder
	seeks         seekRecorder
	frames        frameBuffer
	otherStack    int32        // the stack pointer of the inactive stack; see SwapStacks
	zoneCalls     int          // number of local time conversions
	phraseCounts  phraseCounts // see portableScores
	fullTextPlans int          // how often SQLite has planned a search of an FTS5 table
	viewResets    [2]viewReset // the last resets in the main and the temporary database
	// modulePrograms holds the compiled statements that virtual tables keep. The value is true if the statement may
	// search an FTS5 table; see recursion.go.
	modulePrograms map[Program]bool
}

// Limits holds the store's limits, and the costs that are derived from them. They must be equal on all nodes.
type Limits struct {
	Pattern      int // the maximum size of a LIKE or GLOB pattern in bytes
	SearchSteps  int // the flat cost, in VM steps, of a search whose work cannot be measured
	CommandSteps int // the flat cost, in VM steps, of an FTS5 command that processes a whole index
}

// julianMS is the Unix epoch in SQLite's time: milliseconds since -4713-11-24.
const julianMS = 210866760000000

var errEngine = errors.New("sqlite: cannot make this build of the engine deterministic")

// Install attaches h to db. It replaces the clock, the time zone and the source of random numbers, and hooks the file
// methods and the growth of the memory.
func (h *Host) Install(db *sqlite3.Conn, limits Limits) error {
	h.limits = limits
	if err := h.attach(db); err != nil {
		return err
	}
	h.mapping.set(h.env.Buf[:cap(h.env.Buf)])
	vfs := h.pointer(h.db, fcntlVFSPointer)
	h.hookTime(vfs)
	if !h.hookGrowth() || !h.hookFiles(vfs) || !h.hookRandomness(vfs) {
		return errEngine
	}
	return nil
}

// attach gives h access to the memory of db, by loading an extension that changes nothing.
func (h *Host) attach(db *sqlite3.Conn) error {
	noMemory := func() (int64, int64, int64, int64) { return 0, 0, 0, 0 }
	//nolint:staticcheck // The replacement of ExtensionInit needs generic methods.
	return sqlite3.ExtensionInit(db, func(env *sqlite3.ExtEnv) extension {
		h.env = env
		return extension{h}
	}, noMemory)
}

// extension tells a Host the address of its connection.
type extension struct{ h *Host }

// Xsqlite3_extension_init is called by the engine to load the extension.
func (e extension) Xsqlite3_extension_init(db, _, _ int32) int32 {
	e.h.db = db
	return 0
}

// Verify returns an error unless Install has taken effect. It loads the schema.
func (h *Host) Verify(db *sqlite3.Conn) error {
	h.Now = 1
	probe, _, err := db.Prepare("SELECT unixepoch('now','subsec')*1000, unixepoch(0,'unixepoch','localtime')")
	if err != nil {
		return err
	}
	replaced := probe.Step() && probe.ColumnInt64(0) == h.Now && probe.ColumnInt64(1) == 0 && h.zoneCalls == 1
	if err := errors.Join(probe.Err(), probe.Close()); err != nil {
		return err
	}
	h.SetChanges(1)
	defer h.SetChanges(0)
	if first, again := h.engineRandom(1), h.engineRandom(1); !replaced || first != again || db.Changes() != 1 {
		return errEngine
	}
	return nil
}

// hookTime makes the engine take the time of day from h.Now, and use UTC as its local time.
func (h *Host) hookTime(vfs uint32) {
	h.replace(vfs+vfsCurrentTime, func(_, out int32) int32 {
		h.ClockReads++
		h.put64(out, uint64(h.Now+julianMS))
		return 0
	})
	h.replace(zoneFunction, func(at, out int32) int32 {
		h.zoneCalls++
		h.putTime(out, time.Unix(int64(binary.LittleEndian.Uint64(h.env.Memory.Buf[uint32(at):])), 0).UTC())
		return 0
	})
	h.put32(zoneReplaced, 1)
}

// putTime writes t as a C struct tm.
func (h *Host) putTime(out int32, t time.Time) {
	fields := [...]int{
		t.Second(), t.Minute(), t.Hour(),
		t.Day(), int(t.Month()) - 1, t.Year() - 1900,
		int(t.Weekday()), t.YearDay() - 1, 0,
	}
	for i, v := range fields {
		h.put32(uint32(out)+uint32(4*i), uint32(v))
	}
}

// ReplaceFunctions replaces the SQL functions whose results would differ between nodes, because they return random
// numbers or counters of the connection. It also removes the SQL functions that the driver provides only
// with some versions of Go.
func (h *Host) ReplaceFunctions(db *sqlite3.Conn, totalChanges func() int64) error {
	return errors.Join(
		db.CreateFunction("uuid", 0, 0, nil),
		db.CreateFunction("uuid", 1, 0, nil),
		db.CreateFunction("uuid_str", 1, 0, nil),
		db.CreateFunction("uuid_blob", 1, 0, nil),
		db.CreateFunction("random", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
			// Never return math.MinInt64, because abs() would overflow on it.
			ctx.ResultInt64(max(int64(h.random()), -math.MaxInt64))
		}),
		db.CreateFunction("randomblob", 1, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, arg ...sqlite3.Value) {
			n := max(arg[0].Int64(), 1)
			if n > int64(db.Limit(sqlite3.LIMIT_LENGTH, -1)) { // A negative value only reads the limit.
				ctx.ResultError(sqlite3.TOOBIG)
				return
			}
			h.resultBlob(ctx, n, h.fill)
		}),
		db.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
			ctx.ResultInt64(totalChanges())
		}),
	)
}
