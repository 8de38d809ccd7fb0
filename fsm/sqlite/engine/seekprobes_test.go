package engine

import "github.com/ncruces/go-sqlite3"

// seekProbes cover the constants with which live queries find their keys.
func seekProbes() []probe {
	// The program of this query is Init, Integer, ResultRow, Halt and Goto.
	const query, length = "SELECT 1234567", 5
	code := func(x *experiment) uint32 { return x.get32(ProgramOf(x.prepare(query)).field(programCode)) }
	return []probe{
		{"programLength", programLength, offset, "", func(x *experiment) {
			x.expect(x.programField(x.prepare(query)) == length)
		}},
		{"programCode", programCode, offset, "", func(x *experiment) {
			s := x.prepare("EXPLAIN " + query)
			x.env.Buf[x.programField(s)] = 0
			x.expect(s.Step() && s.ColumnText(1) != "Init")
		}},
		{"instructionOperands", instructionOperands, offset, "programCode", func(x *experiment) {
			x.expect(x.get32(code(x)+x.at+4) == length-1) // Init jumps to the last instruction.
		}},
		{"instructionSize", instructionSize, offset, "programCode instructionOperands", func(x *experiment) {
			x.expect(x.get32(code(x)+x.at+instructionOperands) == 1234567)
		}},
		{"dbPreupdate", dbPreupdate, offset, "", func(x *experiment) {
			x.expect(x.field(uint32(x.db)) == 0)
			x.beforeDelete(func(program Program) { x.expect(Program(x.follow(x.at, 0)) == program) })
		}},
		{"preupdateCursor", preupdateCursor, offset, "dbPreupdate", func(x *experiment) {
			// The cursor is the only element of Vdbe.apCsr, which follows Vdbe.aMem and Vdbe.apArg.
			x.beforeDelete(func(program Program) {
				x.expect(x.follow(dbPreupdate, x.at) == x.get32(x.get32(program.field(programRegisters+8))))
			})
		}},
		{"cursorTree", cursorTree, offset, "dbPreupdate preupdateCursor", func(x *experiment) {
			x.beforeDelete(func(Program) {
				x.expect(x.payloadSizeAt(x.follow(dbPreupdate, preupdateCursor, x.at)) == deletedRowSize)
			})
		}},
	}
}

// deletedRowSize is the size of a record with a blob of 777 bytes.
const deletedRowSize = 780

// beforeDelete calls fn from the preupdate hook of a statement that deletes one row.
func (x *experiment) beforeDelete(fn func(Program)) {
	x.exec("CREATE TABLE t AS SELECT zeroblob(777)")
	s := x.prepare("DELETE FROM t WHERE rowid = 1")
	x.conn.PreUpdateHook(func(sqlite3.PreUpdateData) { fn(ProgramOf(s)) })
	x.must(s.Exec())
}
