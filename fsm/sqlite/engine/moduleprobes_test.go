package engine

import (
	"math"
	"slices"
)

func fullTextProbes() []probe {
	return []probe{
		{"tableConfig", tableConfig, offset, "", func(x *experiment) {
			x.onFullText("SELECT * FROM f", func(table, _ uint32) {
				x.expect(x.get32(x.field(table)) == uint32(x.db)) // Fts5Config begins with the connection.
			})
		}},
		{"tableGlobal", tableGlobal, offset, "tableConfig", func(x *experiment) {
			x.onFullText("SELECT * FROM f", func(table, _ uint32) {
				x.expect(x.field(table) == x.get32(x.get32(table+tableConfig)+4)) // This is Fts5Config.pGlobal.
			})
		}},
		{"configContent", configContent, offset, "tableConfig", func(x *experiment) {
			var modes []uint32
			x.onFullText("SELECT * FROM f; SELECT * FROM contentless", func(table, _ uint32) {
				modes = append(modes, x.field(x.get32(table+tableConfig)))
			})
			x.expect(slices.Equal(modes, []uint32{0, 1}))
		}},
		{"externalContent", externalContent, number, "configContent", func(x *experiment) {
			x.onFullText("SELECT * FROM external", func(table, _ uint32) {
				x.expect(x.get32(x.get32(table+tableConfig)+configContent) == x.at)
			})
		}},
		{"configLock", configLock, offset, "tableConfig", func(x *experiment) {
			var config uint32
			x.onFullText("SELECT * FROM external", func(table, _ uint32) { config = x.get32(table + tableConfig) })
			x.expect(x.field(config) == 0)
			x.afterCall("_typeofFunc", "SELECT * FROM external", func(_, _ uint32) { x.expect(x.field(config) == 1) })
		}},
		{"globalNextID", globalNextID, offset, "tableGlobal", func(x *experiment) {
			var ids []uint64
			x.onFullText("SELECT * FROM f; SELECT * FROM f", func(table, _ uint32) {
				ids = append(ids, x.get64(int32(x.get32(table+tableGlobal)+x.at)))
			})
			x.expect(slices.Equal(ids, []uint64{1, 2}))
		}},
		{"globalCursors", globalCursors, offset, "tableGlobal", func(x *experiment) {
			x.onFullText("SELECT * FROM f", func(table, cursor uint32) { x.expect(x.field(x.get32(table+tableGlobal)) == cursor) })
		}},
		{"cursorPlan", cursorPlan, offset, "", func(x *experiment) {
			var plans []uint32
			x.onFullText("SELECT * FROM f('one'); SELECT * FROM f", func(_, cursor uint32) { plans = append(plans, x.field(cursor)) })
			x.expect(slices.Equal(plans, []uint32{1, 5})) // These are FTS5_PLAN_MATCH and FTS5_PLAN_SCAN.
		}},
		{"planSpecial", planSpecial, number, "cursorPlan", func(x *experiment) {
			x.onFullText("SELECT f FROM f('*reads')", func(_, cursor uint32) { x.expect(x.get32(cursor+cursorPlan) == x.at) })
		}},
		{"cursorSpecial", cursorSpecial, offset, "", func(x *experiment) {
			var reads uint64
			x.onFullText("SELECT * FROM f('one'); SELECT f FROM f('*reads')", func(_, cursor uint32) {
				reads = x.get64(int32(cursor + x.at))
			})
			s := x.prepare("SELECT f FROM f('*reads')")
			x.expect(reads > 0 && s.Step() && uint64(s.ColumnInt64(0)) == reads)
		}},
		{"scoreWeights", scoreWeights, offset, "", func(x *experiment) {
			x.createFullText()
			intercept(x, "_fts5ApiSetAuxdata", "SELECT bm25(f) FROM f('one')", func(call method3) method3 {
				return func(cursor, data, destructor int32) int32 {
					weight := math.Float64frombits(x.get64(int32(x.field(uint32(data)))))
					x.expect(math.Abs(weight-math.Log(2.5/1.5)) < 1e-9)
					return call(cursor, data, destructor)
				}
			})
		}},
	}
}

func (x *experiment) createFullText() {
	x.loadModules()
	x.exec(`CREATE VIRTUAL TABLE f USING fts5(a);
		INSERT INTO f VALUES ('one'), ('two'), ('three');
		CREATE VIRTUAL TABLE contentless USING fts5(a, content='');
		CREATE VIEW v AS SELECT 1 AS rowid, typeof(1) AS a;
		CREATE VIRTUAL TABLE external USING fts5(a, content=v)`)
}

// onFullText runs sql on the tables of createFullText, and calls fn whenever a search has started.
func (x *experiment) onFullText(sql string, fn func(table, cursor uint32)) {
	x.createFullText()
	intercept(x, "_fts5FilterMethod", sql, func(call method5) method5 {
		return func(cursor, plan, text, n, args int32) int32 {
			code := call(cursor, plan, text, n, args)
			fn(x.get32(uint32(cursor)+cursorTable), uint32(cursor))
			return code
		}
	})
}

func rtreeProbes() []probe {
	return []probe{
		{"rtreeRows", rtreeRows, offset, "", func(x *experiment) {
			x.exec("ANALYZE; INSERT INTO sqlite_stat1 VALUES ('r_rowid', NULL, '777')")
			x.onRTreeLookup(func(table, _ int32) { x.expect(x.get64(table+int32(x.at)) == 777) })
		}},
		{"rtreeDefaultRows", rtreeDefaultRows, bit, "rtreeRows", func(x *experiment) {
			x.onRTreeLookup(func(table, _ int32) { x.expect(x.get64(table+rtreeRows) == x.value) })
		}},
		{"rtreeByID", rtreeByID, number, "", func(x *experiment) {
			x.onRTreeLookup(func(_, plan int32) { x.expect(uint32(plan) == x.at) })
		}},
	}
}

// onRTreeLookup creates the R*Tree r, and calls fn when it looks up a row by its id.
func (x *experiment) onRTreeLookup(fn func(table, plan int32)) {
	x.loadModules()
	x.exec("CREATE VIRTUAL TABLE r USING rtree(id, low, high)")
	intercept(x, "_rtreeFilter", "SELECT * FROM r WHERE id = 7", func(call method5) method5 {
		return func(cursor, plan, text, n, args int32) int32 {
			fn(int32(x.get32(uint32(cursor)+cursorTable)), plan)
			return call(cursor, plan, text, n, args)
		}
	})
}
