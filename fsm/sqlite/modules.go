package sqlite

import (
	"errors"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3-wasm/v6/fts5"
	"github.com/ncruces/go-sqlite3-wasm/v6/rtree"
)

// A virtual table compiles its internal statements and reads its statistics when a connection first needs them,
// and keeps them afterwards. That moment differs between nodes, for example after a restart. This file keeps the
// results of records independent of it.

// Offsets and constants of the engine and of the R*Tree module.
const (
	programExpired   = 152     // Vdbe.expired, in the lowest two bits
	rtreeRows        = 56      // Rtree.nRowEst
	rtreeDefaultRows = 1 << 20 // RTREE_DEFAULT_ROWEST
)

// registerModules adds FTS5 and the R*Tree to the connection. It uses a fixed random seed, because FTS5 draws a
// random prefix for the values of fts5_locale(), and that prefix has to be the same in all connections.
func (c *conn) registerModules() error {
	defer c.host.shareGenerator(0)()
	c.host.modulePrograms = map[uint32]bool{}
	newFullText := func(env *sqlite3.ExtEnv) *fts5.Module { return fts5.New(&moduleEnv{ExtEnv: env, c: c}) }
	newRTree := func(env *sqlite3.ExtEnv) *rtree.Module { return rtree.New(&moduleEnv{ExtEnv: env, c: c}) }
	//nolint:staticcheck // The replacement of ExtensionInit needs generic methods.
	return errors.Join(
		sqlite3.ExtensionInit(c.db, newFullText, fts5.DylinkInfo),
		sqlite3.ExtensionInit(c.db, newRTree, rtree.DylinkInfo),
	)
}

// moduleEnv provides the functions of the engine that a module calls.
type moduleEnv struct {
	*sqlite3.ExtEnv
	fullTextCallbacks // always nil
	c                 *conn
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
	if e.c.host.hidesFirstUse {
		defer e.c.authorizer.suspendClient()()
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
	h := &e.c.host
	if h.hidesFirstUse {
		defer e.c.authorizer.suspendClient()()
		defer h.suspend(flagForeignKeys)()
	}
	plans := h.fullTextPlans
	code := e.ExtEnv.Xsqlite3_prepare_v3(db, sql, length, flags, out, tail)
	program := h.get32(uint32(out))
	if program == 0 {
		return code
	}
	h.modulePrograms[program] = h.fullTextPlans != plans
	if h.hidesFirstUse && e.Xsqlite3_stmt_readonly(int32(program)) == 0 {
		h.expire(program)
	}
	return code
}

// Xsqlite3_finalize frees an internal statement of a virtual table.
func (e *moduleEnv) Xsqlite3_finalize(program int32) int32 {
	delete(e.c.host.modulePrograms, uint32(program))
	return e.ExtEnv.Xsqlite3_finalize(program)
}

// expire makes SQLite compile the statement at the given address again before its next run.
func (h *host) expire(program uint32) {
	h.put32(program+programExpired, h.get32(program+programExpired)|1)
}

func (h *host) isExpired(program uint32) bool { return h.get32(program+programExpired)&3 != 0 }

// expireModulePrograms expires the statements that virtual tables keep. It must be called when the rules for
// compiling statements change, so that a record never runs a statement that was compiled for a query or for
// another record format. No statement may be running.
func (h *host) expireModulePrograms() {
	for program := range h.modulePrograms {
		h.expire(program)
	}
}

// hidingStatistics wraps the method that tells the query planner the cost of searching an R*Tree, so that the
// method ignores the results of ANALYZE. It returns nil for other functions. The cost decides the order of a join,
// and thereby the order of its rows.
func (h *host) hidingStatistics(name string, entry any) any {
	call, ok := entry.(func(int32, int32) int32)
	if !ok || name != "_rtreeBestIndex" {
		return nil
	}
	return func(table, plan int32) int32 {
		if h.hidesFirstUse {
			estimate := h.get64(table + rtreeRows)
			h.put64(table+rtreeRows, rtreeDefaultRows)
			defer h.put64(table+rtreeRows, estimate)
		}
		return call(table, plan)
	}
}
