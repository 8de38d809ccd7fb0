package engine

import (
	"strconv"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The functions with which SQLite searches a tree cannot be wrapped, so RecordSeeks sets breakpoints, as a debugger does.
// For the duration of one run, it replaces each seek of the program by a jump to a detour:
//
//	Trace          calls atTrace, which reads the key from the registers
//	(the seek)     jumps to its original target, or continues with one of the next two instructions
//	Goto seek+1
//	Goto seek+2    A successful seek for an equality skips the instruction that follows it.
//
// All other instructions keep their addresses. A SeekScan reads the operands of the seek that follows it, and can skip
// that seek, so the detour begins at the SeekScan and holds both instructions. An IfEmpty jumps to its detour only if its
// tree is empty, and then counts as a scan.

const (
	// MaxKeyValues is how many leading values of a key RecordSeeks reports.
	MaxKeyValues = 4
	// maxSeeks is how many keys RecordSeeks reports in one run. After that, a seek counts as a scan, and loses its
	// breakpoint, so that a large join runs at its usual speed.
	maxSeeks = 1024
	// detourSize is the size of the longest detour in bytes.
	detourSize = 5 * instructionSize
)

// A SeekFunc is told that a query may have read the entries of a tree that begin with key, or has found that there are
// none. The key of a table with row ids is a row id. An empty key stands for the whole tree. A SeekFunc must neither
// retain key nor call the engine.
type SeekFunc func(root uint32, key []record.SQLValue)

// A seekRecorder holds the state of RecordSeeks.
type seekRecorder struct {
	program Program // 0 outside RecordSeeks
	report  SeekFunc
	// complete is true if the program has started with its breakpoints, and no other statement has read a page.
	complete bool
	seeks    int // the number of keys that have been reported

	plan seekPlan
	// code is the address of the program's instructions, and detours the address of the detour of plan.seeks[0].
	code, detours uint32
	allocation    int32 // the memory that holds the detours, or 0

	key [MaxKeyValues]record.SQLValue
}

// RecordSeeks calls run, which runs the query program once, and reports the parts of the main database that the query
// reads. A row that the query reaches from an index entry is covered by the key of that entry. The result is false if
// the reports are incomplete, as they are if a virtual table has read the database.
//
// RecordSeeks must be called within RecordReads. If run panics, the connection must not be used again.
func (h *Host) RecordSeeks(program Program, report SeekFunc, run func()) (complete bool) {
	h.seeks = seekRecorder{program: program, report: report}
	h.env.Xsqlite3_trace_go(h.db, int32(sqlite3.TRACE_STMT))
	run()
	h.env.Xsqlite3_trace_go(h.db, 0)
	h.clearBreakpoints()
	// If a program finds its schema outdated, SQLite replaces it, and runs the replacement without calling atTrace.
	complete = h.seeks.complete && !h.isReplaced()
	h.seeks = seekRecorder{}
	return complete
}

// recordingSeeks wraps entry, an element of the engine's function table, if it is the callback for traces.
func (h *Host) recordingSeeks(name string, _ any) any {
	if name != "_go_trace" {
		return nil
	}
	return func(_, _, program, text int32) int32 {
		if Program(program) == h.seeks.program {
			h.atTrace(uint32(text))
		}
		return 0
	}
}

// notePageOfSeeks is called for each page that is fetched during RecordReads. A fetch by a nested statement, such as the
// query of a virtual table, makes the reported seeks incomplete.
func (h *Host) notePageOfSeeks() {
	if h.seeks.complete && !h.InOutermostStatement() {
		h.seeks.complete = false
	}
}

// atTrace is called when the program starts, and at each breakpoint. At a breakpoint, text is the address of its
// detour. The breakpoints cannot be set before the start, because SQLite may compile the program again for the values
// of its parameters.
func (h *Host) atTrace(text uint32) {
	r := &h.seeks
	if i := (text - r.detours) / detourSize; r.allocation != 0 && i < uint32(len(r.plan.seeks)) {
		h.atBreakpoint(i)
		return
	}
	h.clearBreakpoints()
	r.complete = h.setBreakpoints()
}

// setBreakpoints reports the scans of the program, and sets a breakpoint at each of its other seeks.
func (h *Host) setBreakpoints() (ok bool) {
	r := &h.seeks
	r.code = h.get32(r.program.field(programCode))
	program := make([]instruction, h.get32(r.program.field(programLength)))
	for i := range program {
		program[i] = h.instructionAt(r.code + uint32(i)*instructionSize)
	}
	if r.plan, ok = planSeeks(program); !ok {
		return false
	}
	for _, c := range r.plan.cursors {
		if c.scans {
			r.report(c.root, nil)
		}
	}
	if r.allocation = h.env.Xsqlite3_malloc(int32(len(r.plan.seeks)*detourSize + instructionSize)); r.allocation == 0 {
		return false
	}
	// The target of a jump is an index into the program, so the distance of a detour must be a whole number of instructions.
	misalignment := (int64(uint32(r.allocation)) - int64(r.code)) % instructionSize
	r.detours = uint32(r.allocation) + uint32((instructionSize-misalignment)%instructionSize)
	for i := range r.plan.seeks {
		s, length := &r.plan.seeks[i], uint32(1)
		if program[s.address-1].op == opSeekScan {
			s.address, length = s.address-1, 2
		}
		h.divert(s.address, length, r.detours+uint32(i)*detourSize)
	}
	return true
}

// divert makes the program run the given number of instructions, from the index address on, in a detour.
func (h *Host) divert(address, length, detour uint32) {
	original := h.seeks.code + address*instructionSize
	target := uint32((int64(detour) - int64(h.seeks.code)) / instructionSize) // It wraps if the detour precedes the program.
	h.putInstruction(detour, instruction{op: opTrace, p2: target + 1, p4: detour})
	h.copyInstructions(detour+instructionSize, original, length)
	for skipped := range uint32(2) {
		h.putInstruction(detour+(1+length+skipped)*instructionSize, instruction{op: opGoto, p2: address + length + skipped})
	}
	jump := instruction{op: opGoto}
	if in := h.instructionAt(original); in.op.role() == roleShortcut {
		jump = in
	}
	jump.p2 = target
	h.putInstruction(original, jump)
}

// atBreakpoint reports the key of seek i.
func (h *Host) atBreakpoint(i uint32) {
	r := &h.seeks
	s := r.plan.seeks[i]
	var key []record.SQLValue
	if r.seeks < maxSeeks {
		key = h.keyOf(s)
	}
	if len(key) == 0 {
		h.clearBreakpoint(i)
	}
	for _, c := range r.plan.cursors {
		if c.number == s.cursor {
			r.seeks++
			r.report(c.root, key)
		}
	}
}

// keyOf returns the key that s is about to look for, or nil if it is unknown.
func (h *Host) keyOf(s plannedSeek) []record.SQLValue {
	key := h.seeks.key[:min(s.values, MaxKeyValues)]
	registers := h.get32(h.seeks.program.field(programRegisters))
	for i := range key {
		key[i] = h.typedValueAt(registers + (s.first+uint32(i))*registerSize)
	}
	// A seek in an index finds its values already converted, but the seek for a row id converts a text by itself. It
	// accepts forms such as '1.01e2' too.
	if s.byRowID && key[0].Type == record.SQLText {
		id, err := strconv.ParseInt(string(key[0].Bytes), 10, 64)
		if err != nil {
			return nil
		}
		key[0] = record.SQLValue{Type: record.SQLInteger, Int: id}
	}
	return key
}

// clearBreakpoint puts seek i back into the program. Its detour stays valid, so the program may be running in it.
func (h *Host) clearBreakpoint(i uint32) {
	r := &h.seeks
	h.copyInstructions(r.code+r.plan.seeks[i].address*instructionSize, r.detours+i*detourSize+instructionSize, 1)
}

// isReplaced reports whether SQLite has compiled the program again since setBreakpoints.
func (h *Host) isReplaced() bool { return h.seeks.code != h.get32(h.seeks.program.field(programCode)) }

// clearBreakpoints restores the program, unless SQLite has replaced it, and frees the detours.
func (h *Host) clearBreakpoints() {
	r := &h.seeks
	if r.allocation == 0 {
		return
	}
	if !h.isReplaced() {
		for i := range r.plan.seeks {
			h.clearBreakpoint(uint32(i))
		}
	}
	h.env.Xsqlite3_free(r.allocation)
	r.allocation = 0
}
