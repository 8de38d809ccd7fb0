package engine

import (
	"reflect"

	wasm "github.com/ncruces/go-sqlite3-wasm/v6"
)

// SetChanges sets the result of changes(), for which SQLite has no API.
func (h *Host) SetChanges(n int64) { h.put64(h.db+lastChanges, uint64(n)) }

// clearInterrupt resets the flag that sqlite3_interrupt sets. SQLite resets it only when no statement is
// active, but an R*Tree keeps an internal statement active.
func (h *Host) clearInterrupt() { h.put32(uint32(h.db)+dbInterrupted, 0) }

// IsDoomed reports whether SQLite refuses to commit the transaction, as it does after any statement
// has failed with CORRUPT.
func (h *Host) IsDoomed() bool { return h.get64(h.db+dbFlags)&flagDoomed != 0 }

// Violations returns SQLite's two counts of foreign key violations. The first count covers the constraints
// that are declared as deferred. The second covers the constraints that PRAGMA defer_foreign_keys has
// deferred.
func (h *Host) Violations() (deferred, postponed int64) {
	return int64(h.get64(h.db + dbDeferred)), int64(h.get64(h.db + dbPostponed))
}

// ClearViolations sets both counts of Violations to zero.
func (h *Host) ClearViolations() {
	h.put64(h.db+dbDeferred, 0)
	h.put64(h.db+dbPostponed, 0)
}

// suspend clears a connection flag until resume is called, which affects the statements that are compiled
// in between. Unlike SQLite's API, it does not invalidate the statements that are already compiled.
func (h *Host) suspend(flag uint32) (resume func()) {
	at := uint32(h.db) + dbFlags
	before := h.get32(at) & flag
	h.put32(at, h.get32(at)&^flag)
	return func() { h.put32(at, h.get32(at)|before) }
}

// SuspendForeignKeys makes SQLite compile statements without foreign keys until resume is called. Statements that are
// already compiled remain valid.
func (h *Host) SuspendForeignKeys() (resume func()) { return h.suspend(flagForeignKeys) }

// SuspendDefensive is like SuspendForeignKeys, but turns off SQLITE_DBCONFIG_DEFENSIVE.
func (h *Host) SuspendDefensive() (resume func()) { return h.suspend(flagDefensive) }

// SetHeapLimit limits the memory that SQLite may allocate for the connection.
func (h *Host) SetHeapLimit(bytes int64) { h.env.Xsqlite3_hard_heap_limit64(bytes) }

// Memory returns how many bytes the engine holds, not counting its stack.
func (h *Host) Memory() int64 { return int64(len(h.env.Buf)) - StackSpace }

// LimitMemory makes allocations fail that would raise Memory above the given size, until UnlimitMemory is called. Unlike
// the limit of SetHeapLimit, it includes the gaps between the allocations.
func (h *Host) LimitMemory(bytes int64) {
	h.UnlimitMemory()
	h.maxPages = h.env.Max
	h.env.Max = min(h.maxPages, (bytes+StackSpace)/growthUnit)
}

// UnlimitMemory removes the limit of LimitMemory, if there is one.
func (h *Host) UnlimitMemory() {
	if h.maxPages != 0 {
		h.env.Max, h.maxPages = h.maxPages, 0
	}
}

// withoutMemoryLimit suspends h.MayGrow and the limit of LimitMemory until resume is called.
func (h *Host) withoutMemoryLimit() (resume func()) {
	limit, mayGrow := h.env.Max, h.MayGrow
	h.env.Max, h.MayGrow = max(limit, h.maxPages), nil
	return func() { h.env.Max, h.MayGrow = limit, mayGrow }
}

// growthUnit is the number of bytes in whose multiples the engine's memory grows.
const growthUnit = 64 << 10

// hookGrowth makes the engine call h.MayGrow. It uses reflection, because the engine does not export the interface through
// which it enlarges its memory. It returns false if that interface is not found.
func (h *Host) hookGrowth() bool {
	field := reflect.ValueOf(h.env.Module).Elem().FieldByName("memImp")
	if !field.IsValid() || field.Type() != reflect.TypeFor[wasm.Memory]() {
		return false
	}
	memory := (*wasm.Memory)(field.Addr().UnsafePointer())
	*memory = hookedMemory{Memory: *memory, h: h}
	return true
}

type hookedMemory struct {
	wasm.Memory
	h *Host
}

// Grow implements wasm.Memory.
func (m hookedMemory) Grow(units, maxUnits int64) (oldUnits int64) {
	if m.h.MayGrow != nil && !m.h.MayGrow(units*growthUnit) {
		return -1
	}
	return m.Memory.Grow(units, maxUnits)
}

// Free closes the files of the connection and frees its memory without calling the engine, which may have failed.
// Neither h nor the connection may run anything afterwards.
func (h *Host) Free() error {
	h.mapping.set(nil)
	return h.env.Close()
}
