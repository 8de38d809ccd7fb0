package engine

// FTS5 refuses a table whose external content depends on the table itself. It locks the table while it reads the
// content, and checks the lock when a statement that searches the table is compiled. A connection that has compiled
// the statement earlier would skip the check, so the outcome would differ between nodes. In a record, an internal
// statement that searches an FTS5 table is therefore compiled again for each run.

// checkingRecursion wraps the methods of FTS5 that plan a search and that write. It returns nil for other functions.
func (h *Host) checkingRecursion(name string, entry any) any {
	if call, ok := entry.(func(int32, int32) int32); ok && name == "_fts5BestIndexMethod" {
		return func(table, plan int32) int32 {
			h.fullTextPlans++
			return call(table, plan)
		}
	}
	if call, ok := entry.(func(int32, int32, int32, int32) int32); ok && name == "_fts5UpdateMethod" {
		return func(table, n, args, row int32) int32 {
			if h.HidesFirstUse { // In a write, FTS5 itself holds the lock only for the first compilation.
				lock := h.get32(uint32(table)+tableConfig) + configLock
				defer h.put32(lock, h.get32(lock))
				h.put32(lock, 1)
			}
			return call(table, n, args, row)
		}
	}
	return nil
}

// Xsqlite3_step advances an internal statement of a virtual table. SQLite may compile the statement again in this
// call, after which it can search other tables than before.
func (e *moduleEnv) Xsqlite3_step(program int32) int32 {
	h := e.h
	plans := h.fullTextPlans
	code := e.ExtEnv.Xsqlite3_step(program)
	if h.fullTextPlans != plans {
		h.modulePrograms[Program(program)] = true
	}
	return code
}

// Xsqlite3_reset ends a run of an internal statement of a virtual table.
func (e *moduleEnv) Xsqlite3_reset(program int32) int32 {
	h := e.h
	code := e.ExtEnv.Xsqlite3_reset(program)
	if program == 0 {
		return code
	}
	mayRecurse := h.HidesFirstUse && h.modulePrograms[Program(program)]
	specialized := !h.KeepsHistory && h.planDependsOnValues(Program(program)) // See ../statementcache.go.
	if mayRecurse || specialized {
		h.expire(Program(program))
	}
	return code
}
