package engine

// This file holds every number that is private to one build of SQLite. Pointers have 4 bytes. Each constant needs a
// probe in TestLayout, which names the constant if it is wrong.

// These are the addresses of global variables.
const (
	zoneReplaced = 161672 // sqlite3Config.bLocaltimeFault, which _toLocaltime reads
	zoneFunction = 161676 // sqlite3Config.xAltLocaltime, which _toLocaltime reads
	randomSeed   = 161688 // sqlite3Config.iPrngSeed, which Xsqlite3_randomness reads; if it is 0, the VFS is asked
)

// These offsets belong to the random number generator. The local variables are those of sqlite3ColumnsFromExprList,
// and are relative to the stack pointer of sqlite3_randomness.
const (
	generatorKey = 16      // the key in sqlite3PrngType, whose first word is zero until the generator has a key
	localColumns = 64 + 32 // ht.count, the number of columns that have been named
	localSuffix  = 64 + 44 // cnt, the suffix that was tried last
)

// These offsets and flags belong to struct sqlite3, which represents a connection.
const (
	dbPrograms    = 4   // sqlite3.pVdbe, the head of the list of compiled statements, newest first
	dbDatabases   = 16  // sqlite3.aDb
	dbFlags       = 32  // sqlite3.flags
	lastChanges   = 104 // sqlite3.nChange
	dbExecuting   = 208 // sqlite3.nVdbeExec
	dbPreupdate   = 280 // sqlite3.pPreUpdate
	dbInterrupted = 312 // sqlite3.u1.isInterrupted
	dbDeferred    = 536 // sqlite3.nDeferredCons
	dbPostponed   = 544 // sqlite3.nDeferredImmCons

	flagForeignKeys = 0x4000  // SQLITE_ForeignKeys
	flagDefensive   = 1 << 28 // SQLITE_Defensive
	flagDoomed      = 1 << 33 // SQLITE_CorruptRdOnly
)

// These offsets lead from a database to its pages.
const (
	databaseTree    = 4  // Db.pBt
	treeShared      = 4  // Btree.pBt
	treeDataVersion = 20 // Btree.iBDataVersion, which is added to the result of PRAGMA data_version
	sharedPager     = 0  // BtShared.pPager
	sharedPage1     = 12 // BtShared.pPage1, which stays in memory during a transaction
	pageData        = 56 // MemPage.aData
	cachedData      = 4  // PgHdr.pData

	getReadOnly = 2 // PAGER_GET_READONLY
)

// These offsets lead from a database to its schema, and to the names of its tables.
const (
	databaseSchema = 12 // Db.pSchema
	schemaTables   = 8  // Schema.tblHash
	schemaFlags    = 78 // Schema.schemaFlags
	schemaCache    = 80 // Schema.cache_size
	hashSize       = 0  // Hash.htsize, the number of buckets
	hashList       = 4  // Hash.count and Hash.first, which have the layout of a bucket
	hashBuckets    = 12 // Hash.ht
	bucketCount    = 0  // _ht.count
	bucketFirst    = 4  // _ht.chain
	bucketBytes    = 8  // the size of struct _ht
	elementNext    = 0  // HashElem.next
	elementKey     = 12 // HashElem.pKey

	flagSchemaLoaded = 0x01 // DB_SchemaLoaded
)

// These offsets and constants lead to the views of the main and the temporary database.
const (
	databaseBytes    = 16 // the size of struct Db
	schemaGeneration = 4  // Schema.iGeneration
	elementData      = 8  // HashElem.data
	tableAffinities  = 12 // Table.zColAff
	tableFlags       = 28 // Table.tabFlags
	tableRows        = 38 // Table.nRowLogEst
	tableType        = 43 // Table.eTabType

	flagViewsUsed  = 0x02 // DB_UnresetViews
	flagsOfColumns = 0x62 // TF_HasHidden, TF_HasVirtual and TF_HasStored, which a view gets with its columns
	typeView       = 2    // TABTYP_VIEW
	defaultRows    = 200  // the first value of Table.nRowLogEst
)

// These offsets belong to struct Vdbe, which represents a compiled statement.
const (
	programNext      = 8   // Vdbe.pVNext
	registerCount    = 20  // Vdbe.nMem
	programRegisters = 88  // Vdbe.aMem; points to a trigger's registers while the trigger runs
	programCode      = 104 // Vdbe.aOp
	programLength    = 108 // Vdbe.nOp
	programResult    = 120 // Vdbe.pResultRow
	programExpired   = 152 // Vdbe.expired, in the lowest two bits
	programSteps     = 180 // Vdbe.aCounter[SQLITE_STMTSTATUS_VM_STEP]
	programMasks     = 220 // Vdbe.expmask and the mask that follows it
)

// These numbers belong to struct VdbeOp, which represents an instruction and begins with its opcode.
const (
	instructionOperands = 4  // VdbeOp.p1, which is followed by p2, p3 and p4
	instructionSize     = 20 // the size of a VdbeOp
)

// These offsets lead from the arguments of the preupdate hook to the row that is about to change.
const (
	preupdateCursor = 4  // PreUpdate.pCsr
	cursorTree      = 36 // VdbeCursor.uc.pCursor
)

// These offsets and flags belong to values, and to the context that SQLite passes to each call of an SQL function.
const (
	valueZeros        = 0  // sqlite3_value.u.nZero, the number of trailing zeros of a zeroblob
	valueBytes        = 8  // sqlite3_value.z
	valueLength       = 12 // sqlite3_value.n
	valueFlags        = 16 // sqlite3_value.flags
	registerSize      = 40 // the size of an sqlite3_value
	contextResult     = 0  // sqlite3_context.pOut
	contextAggregate  = 8  // sqlite3_context.pMem
	accumulatorLength = 16 // GroupConcatCtx.str.nChar

	valueText      = 0x0002 // MEM_Str
	valueBlob      = 0x0010 // MEM_Blob
	valueWithZeros = 0x0400 // MEM_Zero
)

// These offsets and constants belong to FTS5.
const (
	tableConfig   = 12  // Fts5Table.pConfig
	tableGlobal   = 24  // Fts5FullTable.pGlobal
	configContent = 36  // Fts5Config.eContent
	configLock    = 108 // Fts5Config.bLock
	globalNextID  = 32  // Fts5Global.iNextId
	globalCursors = 52  // Fts5Global.pCsr
	cursorPlan    = 24  // Fts5Cursor.ePlan
	cursorSpecial = 64  // Fts5Cursor.iSpecial
	scoreWeights  = 16  // Fts5Bm25Data.aIDF

	externalContent = 2 // FTS5_CONTENT_EXTERNAL
	planSpecial     = 3 // FTS5_PLAN_SPECIAL
)

// This offset and these constants belong to the R*Tree.
const (
	rtreeRows = 56 // Rtree.nRowEst

	rtreeDefaultRows = 1 << 20 // RTREE_DEFAULT_ROWEST
	rtreeByID        = 1       // the number of the query plan that looks up a row by its id
)
