// Package sqlite is the SQL store: one SQLite database on each node, changed only by the
// records of the log, and identical on all nodes.
//
// Statements are replicated and run on every node. Everything that a statement can observe
// must therefore be the same everywhere: the version of the engine; the clock, the time zone
// and random numbers, which come from the entry; the limits on values and rows; and the
// counters of a connection, which are reset for each record. The sqlite3 program can read the
// file.
//
//	sqlite.go, apply.go, writer.go               the store, and the connection that writes
//	runner.go, operation.go                      the records of one request; one record
//	rules.go                                     what differs between the record formats
//	statement.go, fulltext.go, views.go          one statement of a record
//	failure.go                                   which errors are refusals, and which stop the node
//	rollback.go                                  undoing a record, and repeating the earlier records
//	rehearsal.go, quick.go, hiddenwork.go        which requests are too slow for apply
//	approval.go                                  running what another node has measured
//	long.go, diskguard.go                        statements without limits; stopping them before the disk is full
//	legacy.go                                    old logs, in which each node decided what was slow
//	transaction.go, lane.go, session.go          transactions that span entries and run in the background
//	pin.go                                       earlier versions, for transactions that only read
//	temporary.go                                 the temporary objects of a transaction
//	conn.go, addressspace.go, stack.go           a connection to the engine, and its memory
//	writermemory.go                              how much memory a record may use
//	compile.go, rows.go                          compiling a client's statement; its parameters and rows
//	statementcache.go                            which compiled statements a connection may reuse
//	replaylog.go                                 which entries the file contains, and their results
//	catalog.go                                   hiding the replay log from the lists of tables
//	validate.go                                  checks before a statement is proposed
//	scriptexec.go, foreignkeys.go, orphans.go    results of a script; foreign keys
//	suspects.go, recheck.go, references.go       checking only the foreign keys that a transaction may have violated
//	scratch.go                                   temporary files that behave alike on all nodes
//	limits.go, growth.go                         the limits on a statement's work, and on the growth of the tables
//	valuelimit.go, resultlimit.go                the limits on values, and on returned rows
//	changelog.go, tables.go, counters.go         the rows and tables that a record changes
//	primarykey.go, rowdigest.go                  the keys of changed rows, and the hash of their values
//	authorize.go, codes.go                       what statements may do; result codes
//	reader.go, query.go, stream.go, linger.go    the type Queries, which reads concurrently with writes
//	deadline.go, halt.go                         ending a statement on time, whatever it is doing
//	allowance.go                                 the small limits of queries that anybody may send
//	eviction.go                                  ending queries whose disk space the writes need
//	readtransaction.go                           fixing the version that a query sees, and loading its schema
//	basis.go, basiskeys.go                       what a live query depends on
//	readercache.go, querymemory.go               the memory of read connections, and of running queries
//	frozen.go, restore.go, digest.go             snapshots and checksums
//	dirtypages.go                                what the next snapshot has to copy
//	volume.go                                    writing to a small disk that holds only the database
//	waiting.go                                   ending the waits of apply, for a shutdown or a snapshot
//	checkpoint.go                                the type WAL, and its checkpoints
//	restart.go                                   restarting the WAL although its readers overlap
//	filekind.go, reclaim.go, trimmer.go          returning free space to the file system
//
// Package syntax reads the text of statements, and sqlmath has the mathematical functions. Package dbfile measures
// the database and its disk, copies the file for snapshots, and handles its free list. Package readergap tracks the users
// of the WAL, and package watch tracks the changed pages and keys. Package watchdog measures processor time. Only package
// engine reaches into SQLite's private memory.
//
// # What the package assumes about SQLite
//
// The code relies on the following properties of SQLite 3.54.1, as built by go-sqlite3 v0.36.0, which no API
// promises. Each item names the code and the test that fails if the property is lost. The tests are in this
// package, in package engine or in package fsm. All fixed addresses and offsets are in engine/layout.go, and
// TestLayout probes each of them.
//
// The data depends on these properties:
//
//  1. The VFS's clock, the local time function and the random seed can be replaced at fixed addresses
//     (engine/host.go; TestDeterminism, and Host.Verify in every connection). Only two callers of sqlite3_randomness
//     affect results, and two of their local variables are at fixed offsets (engine/random.go;
//     TestColumnNamesNeverChange, TestRowIDsIgnoreTheWAL).
//  2. No other SQL function reads from the machine (Host.ReplaceFunctions; TestReviewed). Of the modules' functions,
//     only bm25 calls the C library's mathematics, and its weights are at a fixed offset (engine/portable.go;
//     TestModulesPortable).
//  3. The connection has its count of changes, its flags and its counts of violated foreign keys at fixed offsets
//     (engine/connection.go; Host.Verify, TestForeignKeyViolations, TestHarmfulSQLIsAResult).
//  4. A savepoint makes virtual tables write what they have buffered, so that the commit cannot fail
//     (writer.prepareCommit; TestHarmfulSQLIsAResult, TestFullTextIndexIsFull).
//  5. An interrupt and OR ROLLBACK roll the whole transaction back (rollback.go; TestRecordIsAtomic, TestBudget).
//  6. PRAGMA writable_schema=RESET leaves the schema as a fresh connection loads it. FTS5 remembers its settings and
//     a count of rows, but nothing else that it stores (writer.reloadSchema, fulltext.go; TestTwinAfterRestart). Its
//     counters of cursors and reads are at fixed offsets, and it draws random bytes only when it is registered
//     (TestFullTextRevealsNothingOfItsConnection). The modules compile the statements that they keep with
//     sqlite3_prepare_v3. A statement's expiry flag, an R*Tree's row estimate and an FTS5 table's lock are at fixed
//     offsets (engine/modules.go, engine/recursion.go; TestTwinAfterRestart).
//  7. Shadow tables are protected only if their module is registered when the schema is loaded (conn.configure,
//     writer.prepare; TestShadowTablesAreProtectedOnEveryConnection, TestShadowNameIsReservedAfterRollback).
//  8. The compiler changes only views, the row estimate of an indexed table, and harmless caches in the schema. It
//     marks the views as used (engine/leftovers.go; TestOwnWorkLeavesTheSchemaAlone, TestHistories). Older records rely
//     on the compilation of a DROP, which clears the cached columns of all views in its schema (views.go;
//     TestQueryDoesNotFixTheColumnsOfAView, TestViewWithTheNameOfAShadowTable, TestColumnNamesHaveNoHistory).
//  9. The preupdate hook reports every written row, except for virtual tables, truncated tables and CREATE TABLE
//     AS. Virtual tables are written through three xUpdate methods (changelog.go, rowdigest.go; TestChanges,
//     TestMirror, TestStampExposesAnotherValue). PRAGMA foreign_key_check compares a child's value in the affinity
//     and the collation of the parent's index (recheck.go; TestSuspectsAgainstFullCheck).
//  10. The authorizer sees every table that a statement may write, and every read of a root page (authorize.go;
//     TestChangesOfCachedStatements, TestRootPageIsHidden). It sees the column that an UPDATE sets just before
//     the columns of its condition (TestDropMovesRootPages).
//  11. The schema's hash of tables, its flags, and the masks by which a statement is compiled again are at fixed
//     offsets (engine/schema.go, engine/program.go; TestCatalogHidesTheReplayLog, TestCatalogInWrites). nameHash
//     equals SQLite's function for that hash (TestSchemaTableAmongManyTables). A statement that SQLite has not
//     compiled again has a plan for all parameter values (statementcache.go; TestWriteIsPlannedForItsValues).
//  12. All files share one table of methods, and the header of a WAL frame is written by a call of its own
//     (engine/filehooks.go; TestFileHooks). A commit writes its commit frame after its other new frames (engine/frames.go;
//     TestFailedWriteFailsTheCommit).
//  13. The WAL, its index and the page checksums have their documented layouts (dbfile/image.go;
//     TestSnapshotDuringWrites, TestIncrementalCopy). So has the free list, and the content of its leaves is never
//     used (dbfile/freelist.go; TestPlainFileGetsHoles). Three functions of the pager can be called by name to
//     rewrite that list (engine/pager.go; TestVacuumSearchesLittle).
//  14. Damaged pages are reported with other codes and texts than malformed virtual tables (failure.go;
//     TestFlippedBit, TestHarmfulSQLIsAResult).
//  15. Temporary files are opened through the VFS without a name (scratch.go; TestWithoutTempDir).
//  16. The stack pointer of an idle engine can be moved. An engine without stack or heap panics, and its files can be
//     closed without calling it (engine/stack.go, conn.abandon; TestNested, TestOutOfMemory). The driver closes a
//     connection properly although its stack pointer has moved (conn.close; TestFlippedBit).
//  17. PRAGMA schema_version starts a read transaction without the schema, and the transaction outlasts a reload
//     of the schema (readtransaction.go; TestBeginReadsNoSchema, TestSchemaOfTheReadTransaction). A read
//     transaction that begins after a complete checkpoint lets the WAL restart (restart.go; TestWALRestartsBeforeLane).
//
// These properties only serve to measure costs. They decide results only in records before
// record.FormatScheduled:
//
//  18. The engine's function table has the C names of its functions (engine/meter.go, engine/hiddenwork.go;
//     TestEngineNames).
//  19. Values, function contexts and step counters are at fixed offsets (engine/value.go, engine/program.go;
//     TestEngineOffsets). So are the first page of the database (TestGrowthWithFreePages), the registers of a
//     statement, the pager and the settings of FTS5 (engine/hiddenwork.go; TestSearchesAreSlow), and the size of the
//     cache (engine/schema.go; TestReaderCache).
//  20. The driver asks a context for its error once in 1,000 steps, and once for each row (limits.go; TestBudget,
//     TestStepsEqual).
//  21. The authorizer can stop the compiler (authorize.go; TestRehearsalStopsTheCompiler).
//
// Live queries depend on these properties, and on property 9:
//
//  22. Apart from pragmas, a query gets all data from the schema, from the pager's xGet or from the file's xRead, and
//     the pager calls xGet even for cached pages. Only FTS5 keeps data between statements, and only while the data
//     version, which is at a fixed offset, stays the same (engine/pagereads.go; TestRecordReads,
//     TestBasisNoticesEveryChange, TestBasisNoticesAnotherFullTextSegment).
//  23. A query moves its cursors only with the reviewed opcodes (engine/opcodes.go; TestOpcodes). It keeps both ends of a
//     range in the same registers, and checks the end before it reads an entry. OP_IfEmpty only saves time
//     (engine/seekplan.go; TestKeysNoticeEveryChange). A seek runs alike at any address, and OP_Trace calls the trace
//     callback and jumps (engine/seeks.go; TestBasisIgnoresTheKeysOfOthers). The values that the preupdate hook reports
//     equal those in the indexes, except for defaults (watch/writes.go; TestBasisAvoidsTheTrapsOfKeys).
//
// The limits on time and memory depend on this property:
//
//  24. The engine keeps all of its state in one mapping that never moves, and enlarges that mapping through one
//     interface. The driver holds no lock without defer, and calls no vDSO, while it accesses the mapping (engine/halt.go,
//     engine/connection.go; TestHaltAtAnyMoment, TestQueriesWaitForMemory).
//
// # Updating SQLite
//
// A log has to be replayed by the engine that wrote it, so a newer SQLite ships beside this one, as
// docs/decisions/0018-replicated-sqlite.md describes. These steps port the package to it, after
// go get github.com/ncruces/go-sqlite3@VERSION:
//
//  1. Run go test ./fsm/sqlite/engine, and correct engine/layout.go until TestLayout passes. Until then, the failures
//     of other packages mean nothing. TestLayout names each wrong constant, and usually its new value. Look the three
//     addresses up in sqlite3.go of go-sqlite3-wasm, where they may be hexadecimal: _toLocaltime loads zoneReplaced
//     and then zoneFunction, and randomSeed is the first address that Xsqlite3_randomness tests after it has found
//     the VFS.
//  2. TestEngineNames lists added, removed and renamed functions. Add those that are not SQL functions to
//     isFunction, and the others to engine/testdata/functions.txt. If the work of a function exceeds its bytes, add
//     it to pairsPerStep and to TestSlowCalls as well. TestOpcodes likewise lists added and renumbered opcodes.
//  3. Run go test ./fsm/... . TestReviewed lists functions that nobody has reviewed. Check what each
//     reads from the machine. Then add it to testdata/reviewed.txt, or remove it in Host.ReplaceFunctions. Repeat this
//     with the next version of Go.
//  4. If another test fails for records of the current format, find it in the list above, and restore the lost
//     property. A test that fails only for an earlier format shows which old logs can no longer be replayed, as does
//     TestStoredData in e2e/upgrade.
//  5. Update the modules e2e/thirdparty/drivers and e2e/benchmarks/peers with go mod tidy. Run .ci/run, an hour of e2e/requests,
//     e2e/compose.sh, and the mutations machine-files, machine-time and machine-random of e2e/mutation.
//
// For go-sqlite3 v0.39.0 (SQLite 3.55.0), step 1 changes three addresses and four offsets, and step 4 needs these
// changes:
//
//   - The driver skips sqlite3_close, and thus the last checkpoint, if the stack pointer has moved (property 16).
//     conn.close must call Host.SwapStacks first.
//   - A DROP clears the columns of views only when it runs (property 8). forgetViewColumns must call
//     sqlite3DeleteColumnNames for each view instead.
//   - When FTS5 deletes a row, it reports why the first compilation of its content query has failed, but not why a
//     later one has (property 6). checkingRecursion must supply the message of the failed step.
//   - concat_ws no longer allocates space for unused separators, so TestOutOfMemory needs another statement.
//
// That version also runs three kinds of old records differently: writes that have used the plan for earlier
// parameters (TestWriteIsPlannedForItsValues), statements that have overflowed the built-in stack, which is now larger
// (TestNested), and refused additions of a column to a STRICT table (TestAddCheckedColumn).
//
// Nodes with different values of Version refuse each other, so Version must name the engine that the log has selected.
package sqlite
