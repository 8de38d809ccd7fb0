package engine

import (
	"bytes"
	"encoding/binary"
	"iter"
	"unsafe"
)

// The compiler stores what it learns about a view in the schema: its columns, their affinities, and the number of rows
// that the last query has expected from it. Later statements are compiled with these leftovers. CREATE INDEX leaves a
// higher estimate of the rows in a small table, even if it never runs.

//go:linkname deleteColumns github.com/ncruces/go-sqlite3-wasm/v6.(*Module)._sqlite3DeleteColumnNames
func deleteColumns(engine unsafe.Pointer, db, table int32)

// viewReset records the last reset of the views in one schema.
type viewReset struct {
	valid      bool
	generation uint32 // Schema.iGeneration, which changes when the schema is unloaded
}

// ResetViews returns all views to the state in which no statement has used them. It takes constant time unless a view
// has been compiled, or the schema has been loaded, since the last call. No statement may be running, but compiled
// statements stay valid.
func (h *Host) ResetViews() {
	for database, last := range h.viewResets {
		schema := h.schemaOf(database)
		flags := h.env.Buf[schema+schemaFlags]
		// Loading a schema counts as a use, because sqlite_stat1 can have a row for a view.
		now := viewReset{valid: flags&flagSchemaLoaded != 0, generation: h.get32(schema + schemaGeneration)}
		if now == last && flags&flagViewsUsed == 0 {
			continue
		}
		for table := range h.tablesOf(schema) {
			if h.env.Buf[table+tableType] == typeView {
				h.resetView(table)
			}
		}
		h.env.Buf[schema+schemaFlags] &^= flagViewsUsed
		h.viewResets[database] = now
	}
}

// DistrustViews makes the next call of ResetViews visit every view. It must follow a DROP, whose compilation marks the
// views as unused without resetting them completely, and an ANALYZE, which loads the statistics.
func (h *Host) DistrustViews() { clear(h.viewResets[:]) }

func (h *Host) resetView(view uint32) {
	deleteColumns(unsafe.Pointer(h.env.Module), h.db, int32(view))
	h.env.Xsqlite3_free(int32(h.get32(view + tableAffinities)))
	h.put32(view+tableAffinities, 0)
	h.put32(view+tableFlags, h.get32(view+tableFlags)&^flagsOfColumns)
	binary.LittleEndian.PutUint16(h.env.Buf[view+tableRows:], defaultRows)
}

// KeepRowEstimate returns a function that restores the current estimate of the rows in a table. That function does
// nothing if the table has been unloaded meanwhile.
func (h *Host) KeepRowEstimate(name string, temporary bool) (restore func()) {
	schema := h.schemaOf(0)
	if temporary {
		schema = h.schemaOf(1)
	}
	table, generation := h.findTable(schema, name), h.get32(schema+schemaGeneration)
	if table == 0 {
		return func() {} // The index belongs to a CREATE TABLE.
	}
	rows := binary.LittleEndian.Uint16(h.env.Buf[table+tableRows:])
	return func() {
		if h.get32(schema+schemaGeneration) == generation && h.findTable(schema, name) == table {
			binary.LittleEndian.PutUint16(h.env.Buf[table+tableRows:], rows)
		}
	}
}

// schemaOf returns the address of the schema of the main database (0) or of the temporary database (1).
func (h *Host) schemaOf(database int) uint32 {
	return h.follow(dbDatabases, uint32(database)*databaseBytes+databaseSchema)
}

// tablesOf yields the addresses of the tables and views in a schema.
func (h *Host) tablesOf(schema uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		element := h.get32(schema + schemaTables + hashList + bucketFirst)
		for element != 0 && yield(h.get32(element+elementData)) {
			element = h.get32(element + elementNext)
		}
	}
}

// findTable returns the address of the table with exactly the given name, or 0.
func (h *Host) findTable(schema uint32, name string) uint32 {
	terminated := []byte(name + "\x00")
	for table := range h.tablesOf(schema) {
		if bytes.HasPrefix(h.env.Buf[h.get32(table):], terminated) { // Table begins with the name.
			return table
		}
	}
	return 0
}
