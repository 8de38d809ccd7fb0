package engine

import (
	"encoding/binary"
	"unsafe"
)

// The compiler stores what it learns about a view in the schema: its columns, their affinities, and the number of rows
// that the last query has expected from it. Later statements are compiled with these leftovers.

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
		schema := h.follow(dbDatabases, uint32(database)*databaseBytes+databaseSchema)
		flags := h.env.Buf[schema+schemaFlags]
		// Loading a schema counts as a use, because sqlite_stat1 can have a row for a view.
		now := viewReset{valid: flags&flagSchemaLoaded != 0, generation: h.get32(schema + schemaGeneration)}
		if now == last && flags&flagViewsUsed == 0 {
			continue
		}
		for at := h.get32(schema + schemaTables + hashList + bucketFirst); at != 0; at = h.get32(at + elementNext) {
			if table := h.get32(at + elementData); h.env.Buf[table+tableType] == typeView {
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
