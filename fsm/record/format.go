package record

// This file lists all record formats, oldest first.
//
// The effect of a log entry must never change, because nodes of different releases apply the same log. So a new kind
// of record, a new flag, or a correction to apply needs a new record format. Each member reports the newest format
// that it understands, and a node proposes a record only if all members understand the record's format. See
// docs/decisions/0032-record-formats.md.
//
// A format makes two sorts of changes:
//
//   - An addition to the encoding, such as a kind or a flag. FormatOf derives the format that a record needs
//     from its bytes.
//   - A change in the behavior of existing kinds. Unless stated otherwise, it affects only records that are
//     wrapped in a Versioned of at least that format.

// Format is the newest record format that this program understands.
const Format = 16

// FormatVersioned is the newest format that changes how existing kinds of records behave. Such changes
// affect the records for which NeedsVersion is true.
const FormatVersioned = 16

// FormatFloor is the oldest format that a member must understand for this program to write to its log. Apply still
// supports all formats, because old logs must replay. The floor must not exceed the format of the last release.
const FormatFloor = 13

// Format 0 (release 0.1.0) consists of the kinds from KindStatePut to KindStateCheck.

// Format 1 (release 0.2.0) adds KindSQLScript.

// Format 2 (release 0.2.0) adds KindDocPatch and KindDocDelete.
const (
	// FormatRetryOverloaded is the format from which a fault.Overloaded refusal is not stored under the
	// request's idempotency key, so that a retry can succeed. The rule applies to every record for which
	// FormatOf returns at least this format, even without a Versioned wrapper.
	FormatRetryOverloaded = 2
)

// Format 3 (release 0.2.0) lets SQL events list the changed rows.
const (
	// FormatCaptureRowChanges is the format that adds KindCaptureRowChanges.
	FormatCaptureRowChanges = 3
)

// Format 4 (release 0.2.0) adds KindVectorPutTTLs, KindVectorDeleteMatching and VectorPut.TTL.

// Format 5 (release 0.2.0) allows $text in the filters of KindDocDelete and KindVectorDeleteMatching.

// Format 6 (release 0.3.0) adds StatePut.KeepTTL and StatePut.IfExists, and makes the following changes.
const (
	// firstVersioned is the format that adds KindVersioned.
	firstVersioned = 6

	// FormatWords is the format from which $text splits words by the rules of each writing system.
	FormatWords = 6

	// FormatAtomicEvents is the format from which the events of an atomic batch, or of a delete by filter, are
	// marked as one transaction.
	FormatAtomicEvents = 6

	// FormatSQLCounters is the format from which last_insert_rowid() and changes() carry over between the
	// operations of a transaction.
	FormatSQLCounters = 6

	// FormatSQLTables is the format from which SQL events list a renamed table under both names, and omit shadow
	// tables and temporary tables.
	FormatSQLTables = 6
)

// Format 7 (release 0.3.0) adds SQL transactions (KindSQLBegin, KindSQLStep, KindSQLAdvance), KindSQLExpect,
// KindSelection, KindVectorPatch, KindStateAdd, KindStateTouch, KindDocInsert, KindDocUpdate and the metric
// Euclidean, and makes the following changes.
const (
	// FormatQueued is the format that adds KindQueued.
	FormatQueued = 7

	// FormatGuarded is the format that adds KindGuarded.
	FormatGuarded = 7

	// FormatDeleteStep is the format that adds DocDelete.Step and DocDelete.ID.
	FormatDeleteStep = 7

	// FormatLag is the format that adds Entry.Lag.
	FormatLag = 7

	// FormatSQLCodes is the format from which the error of a refused SQL statement includes SQLite's result code.
	FormatSQLCodes = 7

	// FormatSQLKeys is the format from which SQL events include the primary keys of the changed rows.
	FormatSQLKeys = 7

	// FormatNoOverload is the format from which a fault.Overloaded refusal is never stored under an
	// idempotency key. It extends the rule of FormatRetryOverloaded to all kinds of records.
	FormatNoOverload = 7
)

// Format 8 (release 0.4.0) adds DocUpdate.Expect, and makes the following changes.
const (
	// FormatBounds is the format that adds KindBounds.
	FormatBounds = 8

	// FormatChecksumVersion is the format that adds Checksum.Version.
	FormatChecksumVersion = 8

	// FormatDrafts is the format that adds Queued.Progress.
	FormatDrafts = 8

	// FormatPlans is the format that adds Versioned.Plan and KindDocIndex. From this format on, apply limits the
	// work of updates and deletes by filter.
	FormatPlans = 8

	// FormatUnsetInArrays is the format from which an update cannot unset a path that leads through an array.
	FormatUnsetInArrays = 8

	// FormatShrinking is the format from which DocUpdate.MaxBytes does not apply to a document that the update
	// does not enlarge.
	FormatShrinking = 8

	// FormatStrictRules is the format from which access rules refuse items with ambiguous paths, and hide the
	// existence of unreadable items from writes. See Guard.
	FormatStrictRules = 8
)

// Format 8 also changes the behavior of SQL.
const (
	// FormatCheckedColumns is the format from which ALTER TABLE can add a column whose constraints have to be
	// checked against the existing rows.
	FormatCheckedColumns = 8

	// FormatCatalog is the format from which the store's internal table is hidden from writes that read
	// sqlite_master and similar catalogs, as it is from queries.
	FormatCatalog = 8

	// FormatExactForeignKeys is the first record format with two additional foreign key rules. A record
	// must not leave SQLite's count of violations negative, which would hide the violations of later
	// records. It also must not store rows that reference the store's internal table.
	FormatExactForeignKeys = 8

	// FormatFullTextSettings is the format from which the stored contents of a full-text table are independent of
	// the statements that the connection has run earlier.
	FormatFullTextSettings = 8

	// FormatSearchQuota is the format from which the work inside a single SQLite instruction, such as a
	// full-text search, counts toward a request's cost. That cost decides whether the request runs in
	// the background.
	FormatSearchQuota = 8

	// FormatFullIndex is the format from which SQLITE_FULL is reported with its own message. Older
	// formats use the message for a statement that grows the database too much.
	FormatFullIndex = 8

	// FormatDeepStack is the first record format for which SQLite runs on a larger stack.
	FormatDeepStack = 8

	// FormatPlainExplain is the format from which the output of EXPLAIN omits the operands.
	FormatPlainExplain = 8

	// FormatLoadedSchema is the format from which the schema is always loaded before a CREATE is compiled. SQLite
	// rejects the name of a shadow table only if the schema is loaded, and that could differ between nodes: a
	// rollback unloads the schema, and a query on a single node loads it again.
	FormatLoadedSchema = 8

	// FormatMeterFirst is the format from which an exceeded step limit takes precedence over other errors. A
	// function that is interrupted at the limit returns NULL, which could otherwise be reported as a constraint
	// violation.
	FormatMeterFirst = 8

	// FormatLockedMessage is the format from which a write conflict is reported with SQLite's message "database is
	// locked".
	FormatLockedMessage = 8

	// FormatTemporary is the format from which a client's transaction may create temporary objects.
	FormatTemporary = 8
)

// Format 9 (release 0.5.0) adds fields to log entries. With these fields, nodes compare their results, and
// agree on which SQL requests run in the background.
const (
	// FormatStamps is the format that adds Entry.Stamp and KindNoop.
	FormatStamps = 9

	// FormatScheduled is the format that adds Entry.Schedule and KindSQLAbort. From this format on, one node
	// measures the cost of an SQL request, and the log records that node's decision.
	FormatScheduled = 9
)

// Format 9 also changes the behavior of SQL.
const (
	// FormatFullTextCounters is the format from which FTS5's per-connection counters are hidden from statements.
	FormatFullTextCounters = 9

	// FormatFreshViews is the format from which the columns of a view always reflect the current schema,
	// regardless of what the connection has compiled earlier.
	FormatFreshViews = 9

	// FormatShrinkingFile is the format that the log must have reached before a new database file may use
	// incremental auto-vacuum.
	FormatShrinkingFile = 9
)

// Format 10 (release 0.5.0) changes which results the idempotency table evicts.
const (
	// FormatGroups is the format from which the idempotency table keeps the result of a transaction of
	// small writes for as long as it keeps the key. In older formats, that result can be evicted early
	// if it is large.
	FormatGroups = 10
)

// Format 11 (release 0.5.0) lets SQL run under a timeout instead of fixed limits, and corrects virtual tables.
const (
	// FormatSQLLimits is the format that adds Versioned.SQLLimits. From this format on, an SQLAbort can also end a
	// client's transaction.
	FormatSQLLimits = 11

	// FormatFirstUse is the format from which a virtual table behaves the same regardless of when the connection
	// first used the table, and of the foreign keys and statistics that were in effect then.
	FormatFirstUse = 11
)

// Format 12 (release 0.5.0) adds batches of vectors to transactions.
const (
	// FormatVectorPutAll is the format that adds KindVectorPutAll.
	FormatVectorPutAll = 12
)

// Format 13 (release 0.6.0) makes the results of SQL independent of the connection's history and of the processor.
const (
	// FormatFreshStatements is the format from which a statement never runs with a plan that was made for other
	// parameter values, or in an earlier SQLite transaction.
	FormatFreshStatements = 13

	// FormatCheckedRepeats is the format from which a record that runs again after a rollback must have the same
	// result as before.
	FormatCheckedRepeats = 13

	// FormatSeparateRandomness is the format from which the row ids and column names that SQLite picks at random do
	// not depend on which other random numbers the connection has drawn.
	FormatSeparateRandomness = 13

	// FormatPortableModules is the format from which full-text scores and computed polygons are the same on all
	// types of processors.
	FormatPortableModules = 13

	// FormatSchemaStamps is the format from which SQLChanges.Digest covers the definitions that CREATE and ALTER
	// have written.
	FormatSchemaStamps = 13
)

// Format 13 also changes the check of foreign keys.
const (
	// FormatOrphans is the format from which PRAGMA foreign_keys=UNCHECKED lets a transaction store rows that
	// violate a foreign key. Later transactions that turn foreign keys off may keep those rows.
	FormatOrphans = 13
)

// Format 13 also lets snapshots keep files that earlier formats have to rewrite.
const (
	// FormatKeptFiles is the format from which a snapshot may mark items of a run file as dead, and may append any
	// number of patches to a chunk of the SQL database.
	FormatKeptFiles = 13
)

// Format 13 also lets the first entry of a new cluster's log carry an Entry, which sets the format and has no time.

// Format 14 (release 0.7.0) makes SQL writes independent of what the compiler has left in SQLite's in-memory schema.
const (
	// FormatUnusedViews is the format from which each statement is compiled as if no statement had used a view before.
	FormatUnusedViews = 14

	// FormatKeptEstimates is the format from which compiling CREATE INDEX leaves the row estimate of its table as it is.
	FormatKeptEstimates = 14

	// FormatUndoneStatistics is the format from which every rollback of an ANALYZE also unloads its statistics, before
	// other records run or are repeated.
	FormatUndoneStatistics = 14
)

// Format 15 (release 0.9.0) lets the leader withdraw queued SQL requests.
const (
	// FormatClaims changes no record. From this format on, every member tells the leader which queued SQL requests it
	// waits for, and proposes a withdrawn request again. The leader may therefore withdraw those that nobody claims.
	FormatClaims = 15
)

// Format 15 also makes the random numbers of SQL unpredictable.
const (
	// FormatSecrets is the format that adds Entry.Secret and SQLDraft.Salt. From this format on, the random numbers of
	// a request derive from the secret of the entry in which the request runs.
	FormatSecrets = 15
)

// Format 15 also lets SQL writes return more rows.
const (
	// FormatLargeResults is the format from which only the size of the rows that a write returns is limited, and not
	// their number.
	FormatLargeResults = 15
)

// Format 15 also limits the memory that SQL takes on each node.
const (
	// FormatSQLMemory is the format from which the names in a result or an event have a lower limit, sorters use
	// temporary files sooner, and a node measures a request within the memory that it has free.
	FormatSQLMemory = 15
)

// Format 15 also adds a member to the setting of an embedded collection.
const (
	// FormatTitles changes no record. From this format on, every member understands a setting with title_field.
	FormatTitles = 15
)

// Format 16 (release 0.10.0) is the newest format. It can gain additions and changes until it is released.
const (
	// FormatChangedKeys is the format from which a transaction that has turned foreign keys off checks only the
	// references that its changes may have broken.
	FormatChangedKeys = 16

	// FormatLargeValues is the format from which an SQL value or row may have 8 MiB instead of 2 MiB, the refusal of
	// a larger one names that limit, and a write may return any one row.
	FormatLargeValues = 16
)
