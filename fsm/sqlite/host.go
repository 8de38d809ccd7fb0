package sqlite

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// host isolates a connection from the machine. SQLite normally gets the time of day from its VFS, the time
// zone from the C library, and its random seed from the operating system. Here the store supplies all
// three, so that every node gets the same values for 'now', CURRENT_TIMESTAMP, 'localtime', and the random
// row ids that SQLite picks once the largest row id is taken. SQLite's date functions are not replaced, so
// their rules about where 'now' is allowed still apply.
//
// The replacements are installed in the engine's table of function pointers. The offsets are specific to
// the pinned version of the engine, and verify checks that the replacements take effect.
type host struct {
	env        *sqlite3.ExtEnv
	db         int32  // address of the connection in the engine's memory
	now        int64  // time of day in Unix ms
	seed       uint64 // state of the random number generator
	draws      uint64 // how many random numbers statements have drawn
	otherStack int32  // the stack pointer of the inactive stack; see swapStacks
	zoneCalls  int    // number of local time conversions

	ioErr error // the first I/O error on any file; see hookFiles

	// keepsHistory is true if this is the writing connection, and its last record was older than
	// record.FormatFreshStatements.
	keepsHistory bool
	// nativeFloats is true while a record before record.FormatPortableModules runs.
	nativeFloats bool
	phraseCounts phraseCounts // see portableScores

	meter         meter // counts the work of SQL functions
	shrinking     bool  // true if the connection writes to an auto-vacuum file
	hidesCounters bool  // true while FTS5's counters are hidden; see hidingCounters
	hidesFirstUse bool  // true while a record of at least record.FormatFirstUse runs; see modules.go
	fullTextPlans int   // how often SQLite has planned a search of an FTS5 table
	// modulePrograms holds the addresses of the compiled statements that virtual tables keep. The value is true if
	// the statement may search an FTS5 table; see recursion.go.
	modulePrograms map[uint32]bool
	// updated is called with the arguments of every xUpdate of a virtual table.
	updated func(n, args int32)
	// written is called for every page that is written to the WAL. It may occasionally be called for a page
	// that was not written.
	written func(page uint32)
	// beforeWrite is called with the size of every write to a file.
	beforeWrite func(bytes int)
	// mayAccess is called before every read and write, and can interrupt the statement. It may be nil.
	mayAccess func(bytes int, write bool) bool
}

// These constants are opcodes, addresses, offsets and flags of the engine. The opcodes and the offset in
// sqlite3_vfs are part of SQLite's public interface. The other addresses and offsets are specific to this
// build.
const (
	fcntlFilePointer = 7
	fcntlVFSPointer  = 27

	vfsCurrentTime = 72

	zoneReplaced = 161672 // sqlite3Config.bLocaltimeFault
	zoneFunction = 161676 // sqlite3Config.xAltLocaltime

	dbFlags       = 32  // sqlite3.flags
	lastChanges   = 104 // sqlite3.nChange
	dbInterrupted = 312 // sqlite3.u1.isInterrupted
	dbDeferred    = 536 // sqlite3.nDeferredCons
	dbPostponed   = 544 // sqlite3.nDeferredImmCons

	flagForeignKeys = 0x4000  // SQLITE_ForeignKeys
	flagDefensive   = 1 << 28 // SQLITE_Defensive
	flagDoomed      = 1 << 33 // SQLITE_CorruptRdOnly

	// julianMS is the Unix epoch in SQLite's time: milliseconds since -4713-11-24.
	julianMS = 210866760000000

	resultError = 1
)

var errEngine = errors.New("sqlite: cannot make this build of the engine deterministic")

// install loads h into db as an extension, which replaces the clock and the time zone and hooks the file
// methods.
func (h *host) install(db *sqlite3.Conn) error {
	noMemory := func() (int64, int64, int64, int64) { return 0, 0, 0, 0 }
	//nolint:staticcheck // its replacement needs generic methods
	return sqlite3.ExtensionInit(db, func(env *sqlite3.ExtEnv) *host {
		h.env = env
		return h
	}, noMemory)
}

// verify returns errEngine unless install has taken effect. It loads the schema.
func (h *host) verify(db *sqlite3.Conn) error {
	h.now = 1
	probe, _, err := db.Prepare("SELECT unixepoch('now','subsec')*1000, unixepoch(0,'unixepoch','localtime')")
	if err != nil {
		return err
	}
	replaced := probe.Step() && probe.ColumnInt64(0) == h.now && probe.ColumnInt64(1) == 0 && h.zoneCalls == 1
	if err := errors.Join(probe.Err(), probe.Close()); err != nil {
		return err
	}
	h.setChanges(1)
	defer h.setChanges(0)
	if first, again := h.engineRandom(1), h.engineRandom(1); !replaced || first != again || db.Changes() != 1 {
		return errEngine
	}
	return nil
}

// setChanges sets the result of changes(), for which SQLite has no API.
func (h *host) setChanges(n int64) { h.put64(h.db+lastChanges, uint64(n)) }

// clearInterrupt resets the flag that sqlite3_interrupt sets. SQLite resets it only when no statement is
// active, but an R*Tree keeps an internal statement active.
func (h *host) clearInterrupt() { h.put32(uint32(h.db)+dbInterrupted, 0) }

// isDoomed reports whether SQLite refuses to commit the transaction, as it does after any statement
// has failed with CORRUPT.
func (h *host) isDoomed() bool { return h.get64(h.db+dbFlags)&flagDoomed != 0 }

// violations returns SQLite's two counts of foreign key violations. The first count covers the constraints
// that are declared as deferred. The second covers the constraints that PRAGMA defer_foreign_keys has
// deferred.
func (h *host) violations() (deferred, postponed int64) {
	return int64(h.get64(h.db + dbDeferred)), int64(h.get64(h.db + dbPostponed))
}

func (h *host) clearViolations() {
	h.put64(h.db+dbDeferred, 0)
	h.put64(h.db+dbPostponed, 0)
}

// suspend clears a connection flag until resume is called, which affects the statements that are compiled
// in between. Unlike SQLite's API, it does not invalidate the statements that are already compiled.
func (h *host) suspend(flag uint32) (resume func()) {
	at := uint32(h.db) + dbFlags
	before := h.get32(at) & flag
	h.put32(at, h.get32(at)&^flag)
	return func() { h.put32(at, h.get32(at)|before) }
}

// Xsqlite3_extension_init is called by the engine to load an extension.
func (h *host) Xsqlite3_extension_init(db, _, _ int32) int32 {
	vfs := h.pointer(db, fcntlVFSPointer)
	h.replace(vfs+vfsCurrentTime, func(_, out int32) int32 {
		h.put64(out, uint64(h.now+julianMS))
		return 0
	})
	h.replace(zoneFunction, func(at, out int32) int32 {
		h.zoneCalls++
		h.putTime(out, time.Unix(int64(binary.LittleEndian.Uint64(h.env.Memory.Buf[uint32(at):])), 0).UTC())
		return 0
	})
	h.put32(zoneReplaced, 1)
	h.db = db
	if !h.hookFiles(vfs) || !h.hookRandomness(vfs) {
		return resultError
	}
	return 0
}

// pointer runs the file control op on the main database, and returns the resulting pointer.
func (h *host) pointer(db, op int32) uint32 {
	out := h.env.Xsqlite3_malloc(4)
	defer h.env.Xsqlite3_free(out)
	h.put32(uint32(out), 0)
	h.env.Xsqlite3_file_control(db, 0, op, out)
	return h.get32(uint32(out))
}

// replace makes the function pointer at the given address refer to fn.
func (h *host) replace(at uint32, fn any) {
	table := h.env.X__indirect_function_table()
	*table = append(*table, fn)
	h.put32(at, uint32(len(*table)-1))
}

// putTime writes t as a C struct tm.
func (h *host) putTime(out int32, t time.Time) {
	fields := [...]int{
		t.Second(), t.Minute(), t.Hour(),
		t.Day(), int(t.Month()) - 1, t.Year() - 1900,
		int(t.Weekday()), t.YearDay() - 1, 0,
	}
	for i, v := range fields {
		h.put32(uint32(out)+uint32(4*i), uint32(v))
	}
}

func (h *host) get32(at uint32) uint32    { return binary.LittleEndian.Uint32(h.env.Memory.Buf[at:]) }
func (h *host) put32(at uint32, v uint32) { binary.LittleEndian.PutUint32(h.env.Memory.Buf[at:], v) }
func (h *host) get64(at int32) uint64 {
	return binary.LittleEndian.Uint64(h.env.Memory.Buf[uint32(at):])
}
func (h *host) put64(at int32, v uint64) {
	binary.LittleEndian.PutUint64(h.env.Memory.Buf[uint32(at):], v)
}

// functions replaces the SQL functions whose results would differ between nodes, because they return random
// numbers or counters of the connection. It also removes the SQL functions that the driver provides only
// with some versions of Go.
func (h *host) functions(db *sqlite3.Conn, totalChanges func() int64) error {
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
			if n > maxLength {
				ctx.ResultError(sqlite3.TOOBIG)
				return
			}
			b := make([]byte, n)
			h.fill(b)
			ctx.ResultBlob(b)
		}),
		db.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
			ctx.ResultInt64(totalChanges())
		}),
	)
}
