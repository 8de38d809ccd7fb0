package sqlite

import "github.com/kissvdb/kissvdb/fsm/record"

// rules says how a record runs. The effect of a record never changes, so every correction is a rule that holds from some
// record format on, and all rules hold for the current format. No other file of the package compares formats. The
// constants in rulesOf describe the rules in full.
type rules struct {
	format uint64 // distinguishes formats that have the same rules

	capturesRows       bool // Events list the changed rows.
	sharesCounters     bool // Counters carry over between the operations of a record.Tx.
	exactTables        bool // Events list renamed tables, but no shadow tables.
	resultCodes        bool // Refusals include SQLite's result code.
	primaryKeys        bool // Events include the primary keys of rows.
	checkedColumns     bool // An added column may have constraints that need a check.
	hidesReplayLog     bool // The catalogs omit the replay log.
	exactForeignKeys   bool // A record cannot hide the violations of later records.
	fullTextSettings   bool // FTS5 uses its stored settings.
	countsHiddenWork   bool // The work inside one instruction counts toward the quota.
	reportsFull        bool // SQLITE_FULL has a message of its own.
	deepStack          bool // SQLite runs on the larger stack.
	plainExplain       bool // EXPLAIN omits the operands.
	loadsSchema        bool // The schema is loaded before a CREATE is compiled.
	meterFirst         bool // An exceeded step limit takes precedence over other errors.
	temporaryObjects   bool // Open transactions may create temporary objects.
	digestsRows        bool // The values of changed rows are hashed.
	scheduled          bool // One node measures the cost, and the log records its decision.
	hidesCounters      bool // Statements cannot see FTS5's counters.
	freshViewColumns   bool // Views forget their columns after a change of the schema.
	shrinkingFile      bool // A database file is created with auto-vacuum.
	uncappedFile       bool // The diskGuard replaces the cap on the size of the file.
	hidesFirstUse      bool // It does not matter when a virtual table was first used.
	freshStatements    bool // No plan is reused for other values or transactions.
	checksRepeats      bool // A repeated record must have the same result.
	separateRandomness bool // Random row ids and column names have their own generators.
	portableModules    bool // Scores and polygons are equal on all processors.
	digestsSchema      bool // The definitions of CREATE and ALTER are hashed.
	allowsOrphans      bool // PRAGMA foreign_keys=UNCHECKED keeps violating rows.
	resetsViews        bool // Each statement finds the views as if they had never been used.
	keepsEstimates     bool // CREATE INDEX changes a row estimate only if it runs.
	undoesStatistics   bool // Undoing an ANALYZE also unloads its statistics.
	usesSecret         bool // Random numbers derive from a secret.
	largeResults       bool // Only the size of the returned rows is limited.
	savesMemory        bool // Names, sorters and measured records take little memory.
	checksChangedKeys  bool // Foreign keys are checked only where rows have changed.
	largeValues        bool // A value or a row may have MaxValueBytes.
	current            bool // No newer format changes the behavior of records.
}

// rulesOf returns the rules for the records of the given format.
func rulesOf(format uint64) rules {
	return rules{
		format: format,

		capturesRows:       format >= record.FormatCaptureRowChanges,
		sharesCounters:     format >= record.FormatSQLCounters,
		exactTables:        format >= record.FormatSQLTables,
		resultCodes:        format >= record.FormatSQLCodes,
		primaryKeys:        format >= record.FormatSQLKeys,
		checkedColumns:     format >= record.FormatCheckedColumns,
		hidesReplayLog:     format >= record.FormatCatalog,
		exactForeignKeys:   format >= record.FormatExactForeignKeys,
		fullTextSettings:   format >= record.FormatFullTextSettings,
		countsHiddenWork:   format >= record.FormatSearchQuota,
		reportsFull:        format >= record.FormatFullIndex,
		deepStack:          format >= record.FormatDeepStack,
		plainExplain:       format >= record.FormatPlainExplain,
		loadsSchema:        format >= record.FormatLoadedSchema,
		meterFirst:         format >= record.FormatMeterFirst,
		temporaryObjects:   format >= record.FormatTemporary,
		digestsRows:        format >= record.FormatStamps,
		scheduled:          format >= record.FormatScheduled,
		hidesCounters:      format >= record.FormatFullTextCounters,
		freshViewColumns:   format >= record.FormatFreshViews,
		shrinkingFile:      format >= record.FormatShrinkingFile,
		uncappedFile:       format >= record.FormatSQLLimits,
		hidesFirstUse:      format >= record.FormatFirstUse,
		freshStatements:    format >= record.FormatFreshStatements,
		checksRepeats:      format >= record.FormatCheckedRepeats,
		separateRandomness: format >= record.FormatSeparateRandomness,
		portableModules:    format >= record.FormatPortableModules,
		digestsSchema:      format >= record.FormatSchemaStamps,
		allowsOrphans:      format >= record.FormatOrphans,
		resetsViews:        format >= record.FormatUnusedViews,
		keepsEstimates:     format >= record.FormatKeptEstimates,
		undoesStatistics:   format >= record.FormatUndoneStatistics,
		usesSecret:         format >= record.FormatSecrets,
		largeResults:       format >= record.FormatLargeResults,
		savesMemory:        format >= record.FormatSQLMemory,
		checksChangedKeys:  format >= record.FormatChangedKeys,
		largeValues:        format >= record.FormatLargeValues,
		current:            format >= record.FormatVersioned,
	}
}

func (s *Step) rules() rules { return rulesOf(s.Format) }
