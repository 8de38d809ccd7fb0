package engine

import "encoding/binary"

const sqlView = "CREATE TABLE t(a INTEGER, b TEXT); CREATE VIEW v AS SELECT * FROM t LIMIT 8"

func viewProbes() []probe {
	return []probe{
		{"databaseBytes", databaseBytes, offset, "dbDatabases", func(x *experiment) {
			x.expect(x.hasText(x.follow(dbDatabases, x.at), "temp\x00"))
		}},
		{"schemaGeneration", schemaGeneration, offset, "databaseSchema", func(x *experiment) {
			x.createTables(1)
			before := x.follow(dbDatabases, databaseSchema, x.at)
			x.exec("PRAGMA writable_schema=RESET")
			x.expect(x.follow(dbDatabases, databaseSchema, x.at) == before+1)
		}},
		{"flagViewsUsed", flagViewsUsed, bit, "schemaFlags", func(x *experiment) {
			x.exec(sqlView)
			at := x.follow(dbDatabases, databaseSchema) + schemaFlags
			before := x.env.Buf[at]
			x.exec("SELECT * FROM v")
			x.expect(uint64(x.env.Buf[at]^before) == x.value)
		}},
		{"elementData", elementData, offset, "bucketFirst", func(x *experiment) {
			table := x.field(x.get32(x.tableHash(1) + hashList + bucketFirst))
			x.expect(x.hasText(x.get32(table), "t0\x00")) // Table begins with the name.
		}},
		{"tableType", tableType, number, "elementData", func(x *experiment) {
			x.expect(x.env.Buf[x.create("CREATE TABLE u(a)")+x.at] == 0 && x.env.Buf[x.create(sqlView)+x.at] == typeView)
		}},
		{"typeView", typeView, number, "tableType", func(x *experiment) {
			x.expect(uint64(x.env.Buf[x.create(sqlView)+tableType]) == x.value)
		}},
		{"tableRows", tableRows, number, "elementData", func(x *experiment) {
			const eightRows = 30 // ten times the binary logarithm
			view := x.create(sqlView)
			x.exec("SELECT * FROM t, v")
			x.expect(binary.LittleEndian.Uint16(x.env.Buf[view+x.at:]) == eightRows)
		}},
		{"defaultRows", defaultRows, number, "tableRows", func(x *experiment) {
			x.expect(uint64(binary.LittleEndian.Uint16(x.env.Buf[x.create(sqlView)+tableRows:])) == x.value)
		}},
		{"tableAffinities", tableAffinities, offset, "elementData", func(x *experiment) {
			view := x.create(sqlView)
			x.exec("CREATE TRIGGER u INSTEAD OF UPDATE ON v BEGIN SELECT 1; END; UPDATE v SET a = 1")
			x.expect(x.hasText(x.field(view), "DB\x00"))
		}},
		{"tableFlags", tableFlags, offset, "elementData", func(x *experiment) {
			x.expect(x.flagsOfColumns(x.at) == flagsOfColumns)
		}},
		{"flagsOfColumns", flagsOfColumns, bit, "tableFlags", func(x *experiment) {
			x.expect(x.flagsOfColumns(tableFlags) == x.at)
		}},
	}
}

// create runs sql, and returns the address of the table or view that it has created last.
func (x *experiment) create(sql string) uint32 {
	x.exec(sql)
	return x.follow(dbDatabases, databaseSchema, schemaTables+hashList+bucketFirst, elementData)
}

// flagsOfColumns returns the bits that generated and hidden columns set at the given offset of struct Table.
func (x *experiment) flagsOfColumns(at uint32) uint32 {
	const hasHidden = 0x02 // Only a virtual table can declare such a column.
	plain := x.get32(x.create("CREATE TABLE p(a, b, c)") + at)
	generated := x.get32(x.create("CREATE TABLE g(a, b AS (a), c AS (a) STORED)") + at)
	return plain ^ generated | hasHidden
}
