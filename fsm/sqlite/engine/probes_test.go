package engine

import (
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

const sqlLocalTime = "SELECT datetime(0, 'unixepoch', 'localtime')"

func globalProbes() []probe {
	return []probe{
		{"zoneReplaced", zoneReplaced, offset, "", func(x *experiment) {
			x.expect(x.get32(x.at) == 0)
			x.put32(x.at, 1)
			x.expect(strings.Contains(fmt.Sprint(x.conn.Exec(sqlLocalTime)), "local time unavailable"))
		}},
		{"zoneFunction", zoneFunction, offset, "zoneReplaced", func(x *experiment) {
			x.expect(x.get32(x.at) == 0)
			x.put32(zoneReplaced, 1)
			x.replace(x.at, func(_, _ int32) int32 { x.zoneCalls++; return 1 })
			x.expect(x.conn.Exec(sqlLocalTime) != nil && x.zoneCalls == 1)
		}},
		{"randomSeed", randomSeed, offset, "", func(x *experiment) {
			x.expect(x.get32(x.at) == 0)
			x.put32(x.at, 1)
			out := x.env.Xsqlite3_malloc(16)
			for i := range int32(2) {
				x.env.Xsqlite3_randomness(0, 0)
				x.env.Xsqlite3_randomness(8, out+8*i)
			}
			x.expect(x.get64(out) == x.get64(out+8))
		}},
		{"generatorKey", generatorKey, offset, "", func(x *experiment) {
			x.onRandomSuffix(func(key, _ uint32) { x.expect(x.hasText(key-x.at, "expand 32-byte k")) })
		}},
		{"localColumns", localColumns, offset, "", func(x *experiment) {
			x.onRandomSuffix(func(_, frame uint32) { x.expect(x.field(frame) == 7) })
		}},
		{"localSuffix", localSuffix, offset, "", func(x *experiment) {
			x.onRandomSuffix(func(_, frame uint32) { x.expect(x.field(frame) == 4) })
		}},
	}
}

// onRandomSuffix makes SQLite draw a random suffix after it has named 7 columns and tried the suffix 4. At that moment,
// fn is called with the address of the generator's key and with the stack pointer.
func (x *experiment) onRandomSuffix(fn func(key, frame uint32)) {
	wrap(&x.Host, x.pointer(x.db, fcntlVFSPointer)+vfsRandomness, func(method3) method3 {
		return func(_, n, out int32) int32 {
			fn(uint32(out), uint32(*x.env.X__stack_pointer()))
			return n
		}
	})
	x.env.Xsqlite3_randomness(0, 0)
	x.exec("SELECT * FROM (SELECT 1 b, 1 c, 1 d, 1 a, 1 a, 1 a, 1 a, 1 a)")
}

func connectionProbes() []probe {
	return []probe{
		{"dbPrograms", dbPrograms, offset, "", func(x *experiment) {
			x.expect(ProgramOf(x.prepare("SELECT 1")) == Program(x.follow(x.at)))
		}},
		{"dbDatabases", dbDatabases, offset, "", func(x *experiment) {
			x.expect(x.hasText(x.follow(x.at, 0), "main\x00")) // Db begins with the name.
		}},
		{"lastChanges", lastChanges, offset, "", func(x *experiment) {
			x.exec("CREATE TABLE t(a); INSERT INTO t SELECT * FROM generate_series(1, 99); DELETE FROM t WHERE a <= 77")
			x.expect(x.get64(x.db+int32(x.at)) == 77)
		}},
		{"dbExecuting", dbExecuting, offset, "", func(x *experiment) {
			x.expect(x.prepare("SELECT 1").Step() && x.follow(x.at) == 0) // This statement is active, but is not executing.
			x.afterCall("_typeofFunc", "SELECT typeof(1)", func(_, _ uint32) { x.expect(x.follow(x.at) == 1) })
		}},
		{"dbInterrupted", dbInterrupted, offset, "", func(x *experiment) {
			x.expect(x.follow(x.at) == 0)
			x.env.Xsqlite3_interrupt(x.db)
			x.expect(x.follow(x.at) == 1)
		}},
		{"dbDeferred", dbDeferred, offset, "", func(x *experiment) {
			x.expectViolations("CREATE TABLE child(a REFERENCES parent DEFERRABLE INITIALLY DEFERRED)")
		}},
		{"dbPostponed", dbPostponed, offset, "", func(x *experiment) {
			x.expectViolations("CREATE TABLE child(a REFERENCES parent); PRAGMA defer_foreign_keys=ON")
		}},
		{"dbFlags", dbFlags, offset, "", func(x *experiment) {
			x.expect(uint32(x.flagOf(sqlite3.DBCONFIG_ENABLE_FKEY, int32(x.at))) != 0)
		}},
		{"flagForeignKeys", flagForeignKeys, bit, "dbFlags", func(x *experiment) {
			x.expect(x.flagOf(sqlite3.DBCONFIG_ENABLE_FKEY, dbFlags) == x.value)
		}},
		{"flagDefensive", flagDefensive, bit, "dbFlags", func(x *experiment) {
			x.expect(x.flagOf(sqlite3.DBCONFIG_DEFENSIVE, dbFlags) == x.value)
		}},
		{"flagDoomed", flagDoomed, bit, "dbFlags", func(x *experiment) {
			fail := func(ctx sqlite3.Context, _ ...sqlite3.Value) { ctx.ResultError(sqlite3.CORRUPT) }
			x.must(x.conn.CreateFunction("corrupt", 0, 0, fail))
			x.exec("BEGIN IMMEDIATE")
			before := x.get64(x.db + dbFlags)
			x.expect(x.conn.Exec("SELECT corrupt()") != nil && x.get64(x.db+dbFlags)^before == x.value)
		}},
	}
}

// expectViolations inserts orphans into the table that createChild creates, and expects their count at x.at.
func (x *experiment) expectViolations(createChild string) {
	x.exec("PRAGMA foreign_keys=ON; BEGIN; CREATE TABLE parent(a PRIMARY KEY); " + createChild)
	x.exec("INSERT INTO child SELECT nullif(value, 1) FROM generate_series(1, 78)")
	x.expect(x.get64(x.db+int32(x.at)) == 77)
}

// flagOf returns the bits that an option changes at the given offset of the connection.
func (x *experiment) flagOf(option sqlite3.DBConfig, at int32) (changed uint64) {
	for _, on := range []bool{false, true} {
		_, err := x.conn.Config(option, on)
		x.must(err)
		changed ^= x.get64(x.db + at)
	}
	return changed
}

func pageProbes() []probe {
	return []probe{
		{"databaseTree", databaseTree, offset, "dbDatabases", func(x *experiment) {
			x.expect(x.follow(dbDatabases, x.at, 0) == uint32(x.db)) // Btree begins with the connection.
		}},
		{"treeShared", treeShared, offset, "databaseTree", func(x *experiment) {
			x.expect(x.follow(dbDatabases, databaseTree, x.at, 4) == uint32(x.db)) // The connection is second in BtShared.
		}},
		{"treeDataVersion", treeDataVersion, offset, "databaseTree", func(x *experiment) {
			before := x.dataVersion()
			version := x.follow(dbDatabases, databaseTree) + x.at
			x.put32(version, x.get32(version)+7)
			x.expect(x.dataVersion() == before+7)
		}},
		{"sharedPager", sharedPager, offset, "treeShared", func(x *experiment) {
			x.onPageRead(func(pager, _, _ uint32) { x.expect(x.follow(dbDatabases, databaseTree, treeShared, x.at) == pager) })
		}},
		{"sharedPage1", sharedPage1, offset, "treeShared", func(x *experiment) {
			x.expect(x.follow(dbDatabases, databaseTree, treeShared, x.at) == 0)
			x.exec("BEGIN IMMEDIATE")
			x.expect(x.follow(dbDatabases, databaseTree, treeShared, x.at, 4) == 1) // This is MemPage.pgno.
		}},
		{"pageData", pageData, offset, "sharedPage1", func(x *experiment) {
			x.exec("BEGIN IMMEDIATE")
			x.expect(x.hasText(x.follow(dbDatabases, databaseTree, treeShared, sharedPage1, x.at), "SQLite format 3"))
		}},
		{"cachedData", cachedData, offset, "", func(x *experiment) {
			const emptyLeaf = "\x0d\x00\x00\x00\x00"
			x.onPageRead(func(_, page, _ uint32) { x.expect(x.hasText(x.field(page), emptyLeaf)) })
		}},
		{"getReadOnly", getReadOnly, bit, "", func(x *experiment) {
			x.onPageRead(func(_, _, flags uint32) { x.expect(uint64(flags) == x.value) })
		}},
	}
}

func (x *experiment) dataVersion() int {
	s := x.prepare("PRAGMA data_version")
	defer s.Close()
	x.expect(s.Step())
	return s.ColumnInt(0)
}

// onPageRead queries an empty table, and calls fn when the pager has fetched the page of that table.
func (x *experiment) onPageRead(fn func(pager, page, flags uint32)) {
	intercept(x, "_getPageNormal", "CREATE TABLE t(a); SELECT * FROM t", func(call method4) method4 {
		return func(pager, page, out, flags int32) int32 {
			code := call(pager, page, out, flags)
			if page == 2 && x.conn.TxnState("main") == sqlite3.TXN_READ {
				fn(uint32(pager), x.get32(uint32(out)), uint32(flags))
			}
			return code
		}
	})
}

// schemaProbes returns the probes of the schema. The fields of a hash can only be recognized together, so one wrong
// offset may fail several of them.
func schemaProbes() []probe {
	return []probe{
		{"databaseSchema", databaseSchema, offset, "dbDatabases", func(x *experiment) {
			x.createTables(7)
			x.expect(x.follow(dbDatabases, x.at, 0) == 7) // Schema begins with its version.
		}},
		{"schemaFlags", schemaFlags, number, "databaseSchema", func(x *experiment) {
			x.expect(x.clearedByReset(x.at) != 0)
		}},
		{"flagSchemaLoaded", flagSchemaLoaded, bit, "schemaFlags", func(x *experiment) {
			x.expect(uint64(x.clearedByReset(schemaFlags)) == x.value)
		}},
		{"schemaCache", schemaCache, offset, "databaseSchema", func(x *experiment) {
			x.exec("PRAGMA cache_size=777")
			x.expect(x.follow(dbDatabases, databaseSchema, x.at) == 777)
		}},
		{"schemaTables", schemaTables, offset, "databaseSchema", func(x *experiment) {
			x.createTables(7)
			x.expect(x.follow(dbDatabases, databaseSchema, x.at+hashList+bucketCount) == 8)
		}},
		{"hashList", hashList, offset, "schemaTables", func(x *experiment) {
			x.expect(x.field(x.tableHash(7)+bucketCount) == 8)
		}},
		{"bucketCount", bucketCount, offset, "hashList", func(x *experiment) {
			x.expect(x.field(x.tableHash(7)+hashList) == 8)
		}},
		{"bucketFirst", bucketFirst, offset, "hashList", func(x *experiment) {
			x.expect(x.hasText(x.get32(x.field(x.tableHash(1)+hashList)+elementKey), "t0\x00"))
		}},
		{"elementKey", elementKey, offset, "hashList", func(x *experiment) {
			x.expect(x.hasText(x.field(x.get32(x.tableHash(1)+hashList+bucketFirst)), "t0\x00"))
		}},
		{"elementNext", elementNext, offset, "bucketFirst elementKey", func(x *experiment) {
			second := x.field(x.get32(x.tableHash(1) + hashList + bucketFirst))
			x.expect(x.hasText(x.get32(second+elementKey), schemaName))
		}},
		{"hashSize", hashSize, offset, "bucketCount", func(x *experiment) {
			x.expectBuckets(x.at, hashBuckets, bucketBytes)
		}},
		{"hashBuckets", hashBuckets, offset, "bucketCount", func(x *experiment) {
			x.expectBuckets(hashSize, x.at, bucketBytes)
		}},
		{"bucketBytes", bucketBytes, offset, "bucketCount", func(x *experiment) {
			x.expectBuckets(hashSize, hashBuckets, x.at)
		}},
	}
}

func (x *experiment) createTables(n int) {
	for i := range n {
		x.exec(fmt.Sprintf("CREATE TABLE t%d(a)", i))
	}
}

// tableHash creates n tables, and returns the address of the hash that holds them and the schema table.
func (x *experiment) tableHash(n int) uint32 {
	x.createTables(n)
	return x.follow(dbDatabases, databaseSchema) + schemaTables
}

// clearedByReset returns the bits that unloading the schema clears at the given offset of struct Schema.
func (x *experiment) clearedByReset(at uint32) byte {
	x.createTables(1)
	at += x.follow(dbDatabases, databaseSchema)
	before := x.env.Buf[at]
	x.exec("PRAGMA writable_schema=RESET")
	return before &^ x.env.Buf[at]
}

// expectBuckets expects that the buckets of a hash with the given layout add up to the number of its elements.
func (x *experiment) expectBuckets(size, buckets, stride uint32) {
	hash, sum := x.tableHash(40), uint32(0)
	for i := range min(x.get32(hash+size), 1000) {
		sum += x.get32(x.get32(hash+buckets) + i*stride + bucketCount)
	}
	x.expect(sum == 41)
}

func valueProbes() []probe {
	return []probe{
		{"valueZeros", valueZeros, offset, "", func(x *experiment) {
			x.expect(x.valueField("zeroblob(777)", x.at) == 777)
		}},
		{"valueLength", valueLength, offset, "", func(x *experiment) {
			x.expect(x.valueField("randomblob(777)", x.at) == 777)
		}},
		{"valueBytes", valueBytes, offset, "", func(x *experiment) {
			x.afterCall("_typeofFunc", "SELECT typeof('some text')", func(_, args uint32) {
				x.expect(x.hasText(x.field(x.get32(args)), "some text"))
			})
		}},
		{"valueFlags", valueFlags, offset, "", func(x *experiment) {
			x.expect(x.valueField("'a'", x.at)&0x1f == 2 && x.valueField("7", x.at)&0x1f == 4) // The low bits hold the type.
		}},
		{"valueText", valueText, bit, "valueFlags", func(x *experiment) {
			x.expect(x.valueField("'a'", valueFlags)&^x.valueField("x'61'", valueFlags)&x.at != 0)
		}},
		{"valueBlob", valueBlob, bit, "valueFlags", func(x *experiment) {
			x.expect(x.valueField("x'61'", valueFlags)&^x.valueField("'a'", valueFlags)&x.at != 0)
		}},
		{"valueWithZeros", valueWithZeros, bit, "valueFlags", func(x *experiment) {
			x.expect(x.valueField("zeroblob(1)", valueFlags)&^x.valueField("x'61'", valueFlags)&x.at != 0)
		}},
		{"registerSize", registerSize, offset, "", func(x *experiment) {
			x.afterCall("_instrFunc", "SELECT instr('a', 'b')", func(_, args uint32) {
				x.expect(x.get32(args+4)-x.get32(args) == x.at)
			})
		}},
		{"contextResult", contextResult, offset, "valueBytes", func(x *experiment) {
			x.afterCall("_typeofFunc", "SELECT typeof(1)", func(ctx, _ uint32) {
				x.expect(x.hasText(x.get32(x.field(ctx)+valueBytes), "integer"))
			})
		}},
		{"contextAggregate", contextAggregate, offset, "valueBytes", func(x *experiment) {
			x.afterCall("_groupConcatStep", "SELECT group_concat('a')", func(ctx, _ uint32) {
				x.expect(x.get32(x.field(ctx)+valueBytes) == uint32(x.env.Xsqlite3_aggregate_context(int32(ctx), 0)))
			})
		}},
		{"accumulatorLength", accumulatorLength, offset, "", func(x *experiment) {
			x.afterCall("_groupConcatStep", "SELECT group_concat(printf('%777d', 1))", func(ctx, _ uint32) {
				x.expect(x.field(uint32(x.env.Xsqlite3_aggregate_context(int32(ctx), 0))) == 777)
			})
		}},
	}
}

// valueField returns the word at the given offset in the value of an expression.
func (x *experiment) valueField(expression string, at uint32) (word uint32) {
	x.afterCall("_typeofFunc", "SELECT typeof("+expression+")", func(_, args uint32) { word = x.get32(x.get32(args) + at) })
	return word
}

func programProbes() []probe {
	return []probe{
		{"programNext", programNext, offset, "", func(x *experiment) {
			older, newer := x.prepare("SELECT 1"), x.prepare("SELECT 2")
			x.expect(Program(x.programField(newer)) == ProgramOf(older))
		}},
		{"registerCount", registerCount, offset, "", func(x *experiment) {
			x.expect(x.programField(x.prepare("SELECT 1"+strings.Repeat(", 1", 76))) == 78) // Register 0 holds no column.
		}},
		{"programRegisters", programRegisters, offset, "registerSize", func(x *experiment) {
			// The second part keeps the statement's other arrays from being empty, and thus from sharing an address.
			s := x.prepare("SELECT 1 UNION ALL SELECT value FROM generate_series(1, ?)")
			x.expect(s.Step())
			x.expect(x.programField(s)+registerSize == uint32(x.env.Xsqlite3_column_value(int32(ProgramOf(s)), 0)))
		}},
		{"programResult", programResult, offset, "", func(x *experiment) {
			s := x.prepare("SELECT 1, 2")
			x.expect(x.programField(s) == 0)
			x.expect(s.Step())
			x.expect(x.programField(s) == uint32(x.env.Xsqlite3_column_value(int32(ProgramOf(s)), 0)))
		}},
		{"programExpired", programExpired, offset, "", func(x *experiment) {
			s := x.prepare("SELECT 1")
			x.expect(x.programField(s)&3 == 0)
			x.exec("PRAGMA foreign_keys=OFF")
			x.expect(x.programField(s)&3 == 1)
		}},
		{"programSteps", programSteps, offset, "", func(x *experiment) {
			s := x.prepare("SELECT sum(value) FROM generate_series(1, 100)")
			x.must(s.Exec())
			x.expect(int(x.programField(s)) == s.Status(sqlite3.STMTSTATUS_VM_STEP, false))
		}},
		{"programMasks", programMasks, offset, "", func(x *experiment) {
			x.exec("CREATE TABLE t(a TEXT UNIQUE, b)")
			s := x.prepare("SELECT * FROM t, t AS u WHERE t.a GLOB ?10 AND t.b = ?5")
			// The plan depends on both parameters. The second mask marks the one that matters only as a small integer.
			x.expect(x.programField(s) == 1<<9|1<<4 && x.get32(ProgramOf(s).field(x.at+4)) == 1<<4)
		}},
	}
}

func (x *experiment) programField(s *sqlite3.Stmt) uint32 { return x.field(uint32(ProgramOf(s))) }
