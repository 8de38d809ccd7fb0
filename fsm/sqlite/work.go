package sqlite

import (
	"encoding/binary"
	"math"
	"reflect"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// A single step of SQLite's virtual machine can call a function that processes megabytes, so
// the sizes of arguments and results count as steps too. Like the steps, they are the same on
// every node.
const (
	// bytesPerStep is roughly how many bytes a function reads in the time of a step, and
	// writtenPerStep how many it writes.
	bytesPerStep   = 16
	writtenPerStep = 8
	// movedPerStep is roughly how many bytes are compared or copied in the time of a step.
	movedPerStep = 256
	// wordsPerStep is roughly how many bytes of text are tokenized and indexed in the time of a step.
	wordsPerStep = 1
	// matchesPerStep converts the cost of LIKE, GLOB and REGEXP to VM steps. The cost is estimated as the
	// length of the text times the square of the pattern's length. Squaring penalizes long patterns, which
	// can be crafted to force a comparison at every position of the text. Short patterns rarely need that
	// many comparisons.
	matchesPerStep = 1024
	// shortPair applies to SQL functions such as instr and replace, whose cost is the length of the first
	// argument times the length of the second. This many bytes of the second argument are left out of that
	// calculation. See pairsPerStep.
	shortPair = 16
)

// pairsPerStep returns how many pairs of bytes the named SQL function processes in the time of a step, if
// its work is the product of the lengths of its first two arguments. It returns 0 for other functions.
func pairsPerStep(function string) int {
	switch function {
	case "_instrFunc", "_replaceFunc":
		return 1024
	case "_jsonPatchFunc":
		return 32
	case "_trimFunc", "_decimalMulFunc":
		return 1
	}
	return 0
}

// meter counts the work that SQL functions and virtual tables do on a connection, expressed in VM steps.
type meter struct {
	steps int
	limit int // the number of steps after which the statement is interrupted

	counts      hiddenWork // which kinds of work within a VM step are counted; reset by stopMeter
	hiddenSteps int        // the cost of the work that m.counts selects, converted to VM steps
	commanded   bool       // FTS5 has run a command, which may have changed a setting
}

// start resets the meter for a statement that is allowed the given number of steps.
func (m *meter) start(limit int) { *m = meter{limit: limit, counts: m.counts} }

// stopMeter removes the meter's limit and clears any interrupt that the limit has caused, so that internal
// statements can run.
func (h *host) stopMeter() {
	h.meter.limit, h.meter.counts = math.MaxInt, hiddenWork{}
	h.clearInterrupt()
}

// Offsets in sqlite3_value, and its flags.
const (
	valueZeros  = 0 // number of trailing zeros of a zeroblob
	valueBytes  = 8
	valueLength = 12
	valueFlags  = 16

	valueText      = 0x0002
	valueBlob      = 0x0010
	valueWithZeros = 0x0400
)

// These constants are field offsets in SQLite's C structs. The first two belong to sqlite3_context, which
// SQLite passes to each call of an SQL function. accumulatorLength belongs to the struct in which
// group_concat builds its result.
const (
	contextResult     = 0
	contextAggregate  = 8
	accumulatorLength = 16
)

// lengthOf returns the size in bytes of the value at the given address, or 0 for a number.
func (h *host) lengthOf(value uint32) int {
	flags := binary.LittleEndian.Uint16(h.env.Memory.Buf[value+valueFlags:])
	length := 0
	if flags&(valueText|valueBlob) != 0 {
		length = int(h.get32(value + valueLength))
	}
	if flags&valueWithZeros != 0 {
		length += int(h.get32(value + valueZeros))
	}
	return length
}

// lengthsOf returns the size of the first value, the size of the second value, and the total size of the n
// values at args.
func (h *host) lengthsOf(n, args int32) (first, second, total int) {
	for i := range uint32(n) {
		length := h.lengthOf(h.get32(uint32(args) + 4*i))
		total += length
		switch i {
		case 0:
			first = length
		case 1:
			second = length
		}
	}
	return first, second, total
}

// resultOf returns the size of a function's result.
func (h *host) resultOf(ctx int32) int {
	if result := h.get32(uint32(ctx) + contextResult); result != 0 {
		return h.lengthOf(result)
	}
	return 0
}

// accumulatedLength returns the size of the text that group_concat has accumulated.
func (h *host) accumulatedLength(ctx int32) int {
	if aggregate := h.get32(uint32(ctx) + contextAggregate); aggregate != 0 {
		if text := h.get32(aggregate + valueBytes); text != 0 {
			return int(h.get32(text + accumulatorLength))
		}
	}
	return 0
}

// These constants locate fields in two of SQLite's C structs. The names that begin with "db" are offsets in
// struct sqlite3, which represents a connection. The others describe struct Vdbe, which represents a compiled
// statement.
const (
	dbPrograms   = 4   // the head of the list of compiled statements, newest first
	dbExecuting  = 208 // sqlite3.nVdbeExec
	programNext  = 8
	programSteps = 180

	programRegisters = 88 // Vdbe.aMem; points to a trigger's registers while the trigger runs
	registerCount    = 20 // Vdbe.nMem
	registerSize     = 40 // the size of an sqlite3_value
)

// programOf returns the address of the compiled statement, which the driver does not export.
func programOf(s *sqlite3.Stmt) uint32 {
	return uint32(reflect.ValueOf(s).Elem().FieldByName("handle").Uint())
}

// longestRegister returns the size of the longest value in the registers of a running statement.
func (h *host) longestRegister(program uint32) (longest int) {
	registers := h.get32(program + programRegisters)
	for i := range h.get32(program + registerCount) {
		longest = max(longest, h.lengthOf(registers+i*registerSize))
	}
	return longest
}

// These offsets lead from the connection to the first page of the database, which stays in memory during a
// transaction.
const (
	dbDatabases  = 16 // sqlite3.aDb
	databaseTree = 4  // Db.pBt
	treeShared   = 4  // Btree.pBt
	sharedPage1  = 12 // BtShared.pPage1
	pageData     = 56 // MemPage.aData
)

// follow starts at the connection struct, and dereferences the pointer at each of the given offsets in
// turn. It returns the final address, or 0 if any pointer is null.
func (h *host) follow(offsets ...uint32) uint32 {
	at := uint32(h.db)
	for i := 0; i < len(offsets) && at != 0; i++ {
		at = h.get32(at + offsets[i])
	}
	return at
}

// usedPages returns how many pages of the database are in use. It must be called within
// a transaction.
func (h *host) usedPages() int64 {
	at := h.follow(dbDatabases, databaseTree, treeShared, sharedPage1, pageData)
	if at == 0 {
		return 0 // there is no transaction
	}
	return dbfile.UsedPages(h.env.Memory.Buf[at:])
}

// inOutermostStatement reports whether the engine is running a top-level statement, as opposed to a nested
// statement such as the internal query of a virtual table.
func (h *host) inOutermostStatement() bool { return h.get32(uint32(h.db)+dbExecuting) == 1 }

// firstProgram returns the head of the connection's list of compiled statements.
func (h *host) firstProgram() uint32 { return h.get32(uint32(h.db) + dbPrograms) }

// resetSteps resets the step counters of all statements of the connection. This includes the long-lived
// internal statements of virtual tables, whose accumulated counts differ between nodes and must not be
// charged to the next statement.
func (h *host) resetSteps() {
	for at := h.firstProgram(); at != 0; at = h.get32(at + programNext) {
		h.put32(at+programSteps, 0)
	}
}

// steps returns how many steps all statements have taken since resetSteps.
func (h *host) steps() (steps int) {
	for at := h.firstProgram(); at != 0; at = h.get32(at + programNext) {
		steps += int(h.get32(at + programSteps))
	}
	return steps
}
