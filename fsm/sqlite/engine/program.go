package engine

import (
	"reflect"

	"github.com/ncruces/go-sqlite3"
)

// Program identifies a compiled statement until that statement is closed. Zero stands for no statement.
type Program uint32

// field returns the address of the field of struct Vdbe at the given offset.
func (p Program) field(offset uint32) uint32 { return uint32(p) + offset }

// ProgramOf returns the Program of s. It uses reflection, because the driver does not export that address.
func ProgramOf(s *sqlite3.Stmt) Program {
	return Program(reflect.ValueOf(s).Elem().FieldByName("handle").Uint())
}

// LongestRegister returns the size of the longest value in the registers of a running statement.
func (h *Host) LongestRegister(program Program) (longest int) {
	registers := h.get32(program.field(programRegisters))
	for i := range h.get32(program.field(registerCount)) {
		longest = max(longest, h.lengthOf(registers+i*registerSize))
	}
	return longest
}

// InOutermostStatement reports whether the engine is running a top-level statement, as opposed to a nested
// statement such as the internal query of a virtual table.
func (h *Host) InOutermostStatement() bool { return h.get32(uint32(h.db)+dbExecuting) == 1 }

// firstProgram returns the head of the connection's list of compiled statements.
func (h *Host) firstProgram() uint32 { return h.get32(uint32(h.db) + dbPrograms) }

// ResetSteps resets the step counters of all statements of the connection. This includes the long-lived
// internal statements of virtual tables, whose accumulated counts differ between nodes and must not be
// charged to the next statement.
func (h *Host) ResetSteps() {
	for at := h.firstProgram(); at != 0; at = h.get32(at + programNext) {
		h.put32(at+programSteps, 0)
	}
}

// Steps returns how many steps all statements have taken since ResetSteps.
func (h *Host) Steps() (steps int) {
	for at := h.firstProgram(); at != 0; at = h.get32(at + programNext) {
		steps += int(h.get32(at + programSteps))
	}
	return steps
}

// expire makes SQLite compile the statement again before its next run.
func (h *Host) expire(program Program) {
	h.put32(program.field(programExpired), h.get32(program.field(programExpired))|1)
}

// IsExpired reports whether SQLite will compile the statement again before its next run.
func (h *Host) IsExpired(program Program) bool { return h.get32(program.field(programExpired))&3 != 0 }

// KeepPlan prevents SQLite from recompiling a statement when new parameter values are bound.
func (h *Host) KeepPlan(program Program) { h.put64(int32(program.field(programMasks)), 0) }

// planDependsOnValues reports whether the query planner has examined a parameter of the given statement.
func (h *Host) planDependsOnValues(program Program) bool {
	return h.get32(program.field(programMasks)) != 0
}
