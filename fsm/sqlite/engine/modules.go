package engine

import (
	"errors"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3-wasm/v6/fts5"
	"github.com/ncruces/go-sqlite3-wasm/v6/rtree"
)

// A virtual table compiles its internal statements and reads its statistics when a connection first needs them,
// and keeps them afterwards. That moment differs between nodes, for example after a restart. This file keeps the
// results of records independent of it.

// RegisterModules adds FTS5 and the R*Tree to the connection. It uses a fixed random seed, because FTS5 draws a
// random prefix for the values of fts5_locale(), and that prefix has to be the same in all connections.
//
// While h.HidesFirstUse is set, a virtual table calls suspendClient before it compiles an internal statement, and
// resume afterwards.
func (h *Host) RegisterModules(db *sqlite3.Conn, suspendClient func() (resume func())) error {
	defer h.ShareGenerator(0)()
	h.modulePrograms = map[Program]bool{}
	hooked := func(env *sqlite3.ExtEnv) *moduleEnv {
		return &moduleEnv{ExtEnv: env, h: h, suspendClient: suspendClient}
	}
	newFullText := func(env *sqlite3.ExtEnv) *fts5.Module { return fts5.New(hooked(env)) }
	newRTree := func(env *sqlite3.ExtEnv) *rtree.Module { return rtree.New(hooked(env)) }
	//nolint:staticcheck // The replacement of ExtensionInit needs generic methods.
	return errors.Join(
		sqlite3.ExtensionInit(db, newFullText, fts5.DylinkInfo),
		sqlite3.ExtensionInit(db, newRTree, rtree.DylinkInfo),
	)
}

// moduleEnv provides the functions of the engine that a module calls.
type moduleEnv struct {
	*sqlite3.ExtEnv
	fullTextCallbacks // always nil
	h                 *Host
	suspendClient     func() (resume func())
}

// fullTextCallbacks are the functions through which FTS5 calls tokenizers and auxiliary functions that are written
// in Go. The store registers neither, so FTS5 never calls them.
type fullTextCallbacks interface {
	Xgo_fts5_create(_, _, _, _ int32) int32
	Xgo_fts5_function(_, _, _, _, _ int32)
	Xgo_fts5_token(_, _, _, _, _, _ int32) int32
	Xgo_fts5_tokenize(_, _, _, _, _, _, _, _ int32) int32
}

// Xsqlite3_prepare_v2 compiles an internal statement that a virtual table uses once, for example to read its
// settings.
func (e *moduleEnv) Xsqlite3_prepare_v2(db, sql, length, out, tail int32) int32 {
	if e.h.HidesFirstUse {
		defer e.suspendClient()()
	}
	return e.ExtEnv.Xsqlite3_prepare_v2(db, sql, length, out, tail)
}

// Xsqlite3_prepare_v3 compiles an internal statement that a virtual table keeps, and stores its address at out.
//
// A foreign key that refers to a shadow table pulls other tables into the statement. The compilation can then fail,
// which does not happen on a connection that has compiled the statement earlier. The statement is therefore compiled
// without foreign keys. If it writes, it is marked as expired, so that SQLite compiles it again, with foreign keys,
// before running it.
func (e *moduleEnv) Xsqlite3_prepare_v3(db, sql, length, flags, out, tail int32) int32 {
	h := e.h
	if h.HidesFirstUse {
		defer e.suspendClient()()
		defer h.suspend(flagForeignKeys)()
	}
	plans := h.fullTextPlans
	code := e.ExtEnv.Xsqlite3_prepare_v3(db, sql, length, flags, out, tail)
	program := Program(h.get32(uint32(out)))
	if program == 0 {
		return code
	}
	h.modulePrograms[program] = h.fullTextPlans != plans
	if h.HidesFirstUse && e.Xsqlite3_stmt_readonly(int32(program)) == 0 {
		h.expire(program)
	}
	return code
}

// Xsqlite3_finalize frees an internal statement of a virtual table.
func (e *moduleEnv) Xsqlite3_finalize(program int32) int32 {
	delete(e.h.modulePrograms, Program(program))
	return e.ExtEnv.Xsqlite3_finalize(program)
}

// HasModulePrograms reports whether any virtual table keeps a compiled statement.
func (h *Host) HasModulePrograms() bool { return len(h.modulePrograms) > 0 }

// ExpireModulePrograms expires the statements that virtual tables keep. It must be called when the rules for
// compiling statements change, so that a record never runs a statement that was compiled for a query or for
// another record format. No statement may be running.
func (h *Host) ExpireModulePrograms() {
	for program := range h.modulePrograms {
		h.expire(program)
	}
}

// hidingStatistics wraps the method that tells the query planner the cost of searching an R*Tree, so that the
// method ignores the results of ANALYZE. It returns nil for other functions. The cost decides the order of a join,
// and thereby the order of its rows.
func (h *Host) hidingStatistics(name string, entry any) any {
	call, ok := entry.(func(int32, int32) int32)
	if !ok || name != "_rtreeBestIndex" {
		return nil
	}
	return func(table, plan int32) int32 {
		if h.HidesFirstUse {
			estimate := h.get64(table + rtreeRows)
			h.put64(table+rtreeRows, rtreeDefaultRows)
			defer h.put64(table+rtreeRows, estimate)
		}
		return call(table, plan)
	}
}

// hidingCounters wraps the FTS5 methods that expose per-connection counters, which differ between nodes. It
// returns nil for other functions. There are two such counters: the hidden column that is named after the
// table returns the cursor's serial number, and the query '*reads' returns the number of pages read.
func (h *Host) hidingCounters(name string, entry any) any {
	if call, ok := entry.(func(int32, int32) int32); ok && name == "_fts5OpenMethod" {
		return func(table, out int32) int32 {
			global := h.get32(uint32(table) + tableGlobal)
			if h.HidesCounters && h.get32(global+globalCursors) == 0 {
				h.put64(int32(global+globalNextID), 0)
			}
			return call(table, out)
		}
	}
	if call, ok := entry.(func(int32, int32, int32, int32, int32) int32); ok && name == "_fts5FilterMethod" {
		return func(cursor, plan, text, n, args int32) int32 {
			rc := call(cursor, plan, text, n, args)
			if h.HidesCounters && h.get32(uint32(cursor)+cursorPlan) == planSpecial {
				h.put64(cursor+cursorSpecial, 0)
			}
			return rc
		}
	}
	return nil
}

// reportingUpdates wraps the xUpdate method of a virtual table so that it calls h.Updated. It returns nil
// for other functions. Observing the shadow tables instead would not work, because the writes to them
// depend on caches.
func (h *Host) reportingUpdates(name string, entry any) any {
	call, ok := entry.(func(int32, int32, int32, int32) int32)
	if !ok || name != "_fts5UpdateMethod" && name != "_rtreeUpdate" && name != "_geopolyUpdate" {
		return nil
	}
	return func(table, n, args, row int32) int32 {
		if h.Updated != nil {
			h.Updated(Arguments{h, n, args})
		}
		return call(table, n, args, row)
	}
}
