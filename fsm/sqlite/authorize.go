package sqlite

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/chars"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// replayTable is the name of the internal table that holds the replay log: the saved results of recent
// entries. Clients cannot access it.
const replayTable = syntax.StoreTable

// tempSchema is SQLite's name for the database that holds temporary tables, views, indexes and triggers.
const tempSchema = "temp"

// authorizer decides what client statements may do, and records which tables they affect.
// SQLite calls it while it compiles a statement.
type authorizer struct {
	host     *engine.Host // the host of the same connection
	writer   bool         // the connection may write
	setsRoot bool         // true if the previous action updated sqlite_master.rootpage
	sql      string       // the text that is being compiled
	client   bool         // the statement comes from a client, not from the store
	inRecord bool         // the statement is being compiled while a record runs
	rules    rules        // the rules of the running record
	// quota carries the deadline of a trial run on the leader (see Rehearsal). Compilation stops at that
	// deadline.
	quota      *quota
	querying   bool // the statement is a query on the writing connection
	validating bool // the statement is a write that is only being validated
	script     bool // the statement is part of a script, which may use more pragmas
	// undo holds functions that revert what the compiler has changed in the schema; see noteLeftovers.
	undo []func()
	// open is true if the statement belongs to a client's open transaction, and is allowed to use temporary
	// objects.
	open        bool
	onSelect    func()   // an optional callback for when SQLite resolves a SELECT
	temporary   bool     // the statement creates, changes or drops a temporary object
	listsTables bool     // the statement is PRAGMA table_list
	scriptOnly  bool     // the statement is allowed only in scripts
	schema      bool     // the statement changes the schema or the planner's statistics
	reads       []string // tables that the statement reads
	writes      []string // tables whose rows the statement may change
	alters      []string // tables that are altered, dropped, or made by CREATE TABLE AS
	redefines   []string // see statement.redefines
	// created is the name in a CREATE TABLE. If the statement turns out to be CREATE TABLE AS SELECT, the
	// name is moved to the list a.alters.
	created string
	creates string       // the table or virtual table that the statement creates
	defines string       // the table, index, view or trigger that the statement creates
	drops   bool         // the statement drops the table alters[0]
	reason  *fault.Error // the reason why the statement was denied
}

func (a *authorizer) begin(sql string) {
	a.sql = sql
	a.client, a.scriptOnly, a.schema, a.reason = true, false, false, nil
	a.temporary, a.listsTables, a.defines, a.redefines = false, false, "", nil
	a.reads, a.writes, a.alters, a.created, a.creates, a.drops = nil, nil, nil, "", "", false
}

// end must follow begin, when the statement has been compiled.
func (a *authorizer) end() {
	if a.querying || a.rules.keepsEstimates {
		for _, undo := range slices.Backward(a.undo) {
			undo()
		}
	}
	a.client, a.sql, a.undo = false, "", nil
}

// suspendClient treats statements as internal until resume is called. A virtual table compiles its own statements
// in the middle of the first client statement that uses the table, and they must not count as part of it.
func (a *authorizer) suspendClient() (resume func()) {
	client, onSelect := a.client, a.onSelect
	a.client, a.onSelect = false, nil
	return func() { a.client, a.onSelect = client, onSelect }
}

// sets reports whether the statement assigns a value to the given pragma. The driver passes an empty value
// both when nothing is assigned and when an empty string is assigned, so the SQL text is inspected too.
// That inspection is skipped for records in the log, because they were validated earlier and their
// effect must not change.
func (a *authorizer) sets(pragma, value string) bool {
	return value != "" || !a.inRecord && syntax.SetsPragma(a.sql, pragma)
}

// recordTables records which tables an action changes.
func (a *authorizer) recordTables(action sqlite3.AuthorizerActionCode, name3rd, name4th string) {
	switch action {
	case sqlite3.AUTH_INSERT, sqlite3.AUTH_UPDATE, sqlite3.AUTH_DELETE:
		if !strings.HasPrefix(name3rd, "sqlite_") && !slices.Contains(a.writes, name3rd) {
			a.writes = append(a.writes, name3rd)
		}
	case sqlite3.AUTH_CREATE_TABLE:
		// Do not overwrite a.creates, because SQLite may go on to create its own table sqlite_sequence in
		// the same statement.
		a.created, a.creates = name3rd, cmp.Or(a.creates, name3rd)
	case sqlite3.AUTH_CREATE_VTABLE:
		a.creates = name3rd
	case sqlite3.AUTH_SELECT: // CREATE TABLE ... AS SELECT
		if a.created != "" {
			a.alters = append(a.alters, a.created)
			a.created = ""
		}
	case sqlite3.AUTH_DROP_TABLE, sqlite3.AUTH_DROP_VTABLE:
		a.alters = append(a.alters, name3rd)
		a.drops = true
	case sqlite3.AUTH_ALTER_TABLE:
		a.alters = append(a.alters, name4th)
	}
}

// recordDefinitions records the tables and views whose definition or indexes an action changes.
func (a *authorizer) recordDefinitions(action sqlite3.AuthorizerActionCode, name3rd, name4th string) {
	switch action {
	case sqlite3.AUTH_CREATE_TABLE, sqlite3.AUTH_CREATE_VTABLE, sqlite3.AUTH_CREATE_VIEW,
		sqlite3.AUTH_DROP_TABLE, sqlite3.AUTH_DROP_VTABLE, sqlite3.AUTH_DROP_VIEW:
		a.redefines = append(a.redefines, name3rd)
	case sqlite3.AUTH_ALTER_TABLE, sqlite3.AUTH_CREATE_INDEX, sqlite3.AUTH_DROP_INDEX:
		a.redefines = append(a.redefines, name4th)
	}
}

// Errors for valid SQL that is not allowed. SQLite itself would only report "not authorized".
var (
	errAttach        = refuse("ATTACH and DETACH are not allowed: there is one database, the same on every node")
	errVacuum        = refuse("VACUUM is not allowed: each node looks after its own file")
	errTemp          = refuse("temporary objects are not allowed: no connection belongs to one client")
	errReservedTable = refuse("the table " + replayTable + " belongs to the store")
	errNotAllowed    = refuse("the statement is not allowed")
)

// deny refuses the statement that is being compiled.
func (a *authorizer) deny(reason *fault.Error) sqlite3.AuthorizerReturnCode {
	a.reason = reason
	return sqlite3.AUTH_DENY
}

// explain replaces SQLite's authorization error with the reason for the refusal.
func (a *authorizer) explain(err error) error {
	if a.reason != nil && errors.Is(err, sqlite3.AUTH) {
		return a.reason
	}
	return err
}

// authorize implements SQLite's authorizer callback. The meaning of name3rd and name4th depends on the
// action. For AUTH_READ, for example, they name a table and a column.
func (a *authorizer) authorize(
	action sqlite3.AuthorizerActionCode, name3rd, name4th, schema, inner string,
) sqlite3.AuthorizerReturnCode {
	if action == sqlite3.AUTH_SELECT && a.onSelect != nil {
		a.onSelect()
	}
	if a.client && a.quota.overdue() {
		return a.deny(errSlow)
	}
	if a.client && a.writer {
		a.noteLeftovers(action, name4th, schema)
	}
	if a.querying && a.client {
		return a.authorizeRead(action, name3rd, name4th, schema, inner)
	}
	if a.client && action == sqlite3.AUTH_READ && !slices.Contains(a.reads, name3rd) {
		a.reads = append(a.reads, name3rd)
	}
	if a.hidesRootPage(action, name3rd, name4th) {
		return sqlite3.AUTH_IGNORE
	}
	if !a.client {
		if a.inRecord && readsMachine(action, name3rd) {
			return sqlite3.AUTH_DENY
		}
		return sqlite3.AUTH_OK
	}
	switch {
	case action == sqlite3.AUTH_ANALYZE && syntax.IsStoreTable(name3rd):
		return sqlite3.AUTH_IGNORE // Make a database-wide ANALYZE skip the replay log.
	case syntax.IsStoreTable(name3rd) || syntax.IsStoreTable(name4th):
		return a.deny(errReservedTable)
	}
	if a.open && changesTemporary(action, name3rd, schema) {
		a.temporary = true
		a.schema = a.schema || !changesRows(action)
		return sqlite3.AUTH_OK
	}
	a.recordTables(action, name3rd, name4th)
	a.recordDefinitions(action, name3rd, name4th)
	switch action {
	case sqlite3.AUTH_READ:
		if name, ok := strings.CutPrefix(strings.ToLower(name3rd), "pragma_"); ok && !a.checksAddedColumn(name) {
			// Check a table-valued pragma function now, because SQLite does not compile the pragma until it
			// runs.
			return a.pragma(name, "")
		}
	case sqlite3.AUTH_SELECT, sqlite3.AUTH_FUNCTION, sqlite3.AUTH_RECURSIVE, sqlite3.AUTH_REINDEX:
	case sqlite3.AUTH_INSERT, sqlite3.AUTH_UPDATE, sqlite3.AUTH_DELETE:
		a.schema = a.schema || strings.HasPrefix(strings.ToLower(name3rd), "sqlite_stat")
	case sqlite3.AUTH_CREATE_TABLE, sqlite3.AUTH_CREATE_INDEX, sqlite3.AUTH_CREATE_TRIGGER,
		sqlite3.AUTH_CREATE_VIEW, sqlite3.AUTH_CREATE_VTABLE:
		a.defines = cmp.Or(a.defines, name3rd) // The later names belong to SQLite's own tables and indexes.
		fallthrough
	case sqlite3.AUTH_DROP_TABLE, sqlite3.AUTH_DROP_INDEX, sqlite3.AUTH_DROP_TRIGGER,
		sqlite3.AUTH_DROP_VIEW, sqlite3.AUTH_DROP_VTABLE,
		sqlite3.AUTH_ALTER_TABLE, sqlite3.AUTH_ANALYZE:
		if schema == tempSchema {
			return a.deny(errTemp) // The prefix "temp." makes an object temporary even without the keyword TEMP.
		}
		a.schema = true
	case sqlite3.AUTH_PRAGMA:
		if a.script && schema == tempSchema {
			return a.deny(errTemp)
		}
		return a.pragma(name3rd, name4th)
	default:
		return a.deny(forbidden(action))
	}
	return sqlite3.AUTH_OK
}

// hidesRootPage reports whether an action is a read of sqlite_master.rootpage that must yield NULL, because
// page numbers differ between nodes.
//
// One read is exempt. In an auto-vacuum file, DROP moves another root page into the gap, and SQLite records
// the move with UPDATE sqlite_master SET rootpage=x WHERE rootpage=y. Clients cannot exploit the exemption,
// because they cannot update this table.
func (a *authorizer) hidesRootPage(action sqlite3.AuthorizerActionCode, table, column string) bool {
	root := a.writer && column == "rootpage" && strings.EqualFold(table, "sqlite_master")
	own := a.setsRoot && a.host.Shrinking
	a.setsRoot = root && action == sqlite3.AUTH_UPDATE
	return root && action == sqlite3.AUTH_READ && !own
}

// checksAddedColumn reports whether pragma is the quick_check that SQLite itself runs after ALTER TABLE has
// added a column. SQLite does so if the table is STRICT, or if the column has a CHECK constraint or is
// generated and NOT NULL.
func (a *authorizer) checksAddedColumn(pragma string) bool {
	return pragma == "quick_check" && syntax.FirstWord(a.sql) == "ALTER" &&
		(!a.inRecord || a.rules.checkedColumns)
}

// changesTemporary reports whether an action changes a temporary table, view, index or trigger.
func changesTemporary(action sqlite3.AuthorizerActionCode, name3rd, schema string) bool {
	switch action {
	case sqlite3.AUTH_ALTER_TABLE:
		return name3rd == tempSchema
	case sqlite3.AUTH_READ, sqlite3.AUTH_PRAGMA, sqlite3.AUTH_CREATE_VTABLE:
		return false
	}
	// Ignore writes to the temp schema table, because every ALTER TABLE updates it.
	return schema == tempSchema && !(changesRows(action) && strings.HasPrefix(name3rd, "sqlite_"))
}

// noteLeftovers prepares for the changes that the compilation of an action is about to make in the in-memory schema.
func (a *authorizer) noteLeftovers(action sqlite3.AuthorizerActionCode, table, schema string) {
	switch action {
	case sqlite3.AUTH_CREATE_INDEX, sqlite3.AUTH_CREATE_TEMP_INDEX:
		a.undo = append(a.undo, a.host.KeepRowEstimate(table, schema == tempSchema))
	case sqlite3.AUTH_DROP_TABLE, sqlite3.AUTH_DROP_TEMP_TABLE, sqlite3.AUTH_DROP_VIEW, sqlite3.AUTH_DROP_TEMP_VIEW,
		sqlite3.AUTH_DROP_VTABLE:
		a.host.DistrustViews()
	}
}

func changesRows(action sqlite3.AuthorizerActionCode) bool {
	return action == sqlite3.AUTH_INSERT || action == sqlite3.AUTH_UPDATE || action == sqlite3.AUTH_DELETE
}

// readsMachine reports whether an action accesses something that differs between nodes. The check is
// applied to the statements that virtual tables compile internally. Otherwise a client could reach such
// data indirectly, by naming it as the external content of a full-text table.
func readsMachine(action sqlite3.AuthorizerActionCode, name string) bool {
	switch action {
	case sqlite3.AUTH_READ, sqlite3.AUTH_INSERT, sqlite3.AUTH_UPDATE, sqlite3.AUTH_DELETE:
		return syntax.IsStoreTable(name)
	case sqlite3.AUTH_PRAGMA:
		name = strings.ToLower(name)
		return !describesTables(name) && !allowedInScript(name, false) && !usedInternally(name)
	}
	return false
}

// usedInternally reports whether the engine or the store runs a pragma as part of a record.
func usedInternally(pragma string) bool {
	return pragma == "data_version" || pragma == "page_size" || pragma == "quick_check" || pragma == "table_list"
}

func describesTables(pragma string) bool {
	switch pragma {
	case "table_info", "table_xinfo", "index_info", "index_xinfo", "index_list",
		"foreign_key_list", "foreign_key_check":
		return true
	}
	return false
}

// forbidden returns the error for an action that clients may never use.
func forbidden(action sqlite3.AuthorizerActionCode) *fault.Error {
	switch action {
	case sqlite3.AUTH_ATTACH, sqlite3.AUTH_DETACH:
		return errAttach
	case sqlite3.AUTH_TRANSACTION, sqlite3.AUTH_SAVEPOINT:
		return syntax.ErrTxControl
	case sqlite3.AUTH_CREATE_TEMP_TABLE, sqlite3.AUTH_CREATE_TEMP_INDEX,
		sqlite3.AUTH_CREATE_TEMP_TRIGGER, sqlite3.AUTH_CREATE_TEMP_VIEW,
		sqlite3.AUTH_DROP_TEMP_TABLE, sqlite3.AUTH_DROP_TEMP_INDEX,
		sqlite3.AUTH_DROP_TEMP_TRIGGER, sqlite3.AUTH_DROP_TEMP_VIEW:
		return errTemp
	}
	return errNotAllowed
}

// pragma allows the pragmas that describe client tables, and a few more in scripts. It denies all other
// pragmas, because they change settings or depend on the machine.
func (a *authorizer) pragma(name, value string) sqlite3.AuthorizerReturnCode {
	if describesTables(strings.ToLower(name)) {
		return sqlite3.AUTH_OK
	}
	if a.script && allowedInScript(strings.ToLower(name), a.sets(name, value)) {
		a.scriptOnly = true
		return sqlite3.AUTH_OK
	}
	return a.deny(errPragma(name))
}

// allowedInScript reports whether scripts may use a pragma: it applies to the whole database,
// and its result is the same on every node.
func allowedInScript(name string, sets bool) bool {
	return name == "user_version" || name == "application_id" ||
		!sets && (name == "foreign_keys" || name == "defer_foreign_keys")
}

func errPragma(name string) *fault.Error {
	return refuse("PRAGMA %s: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query",
		chars.ToLower(name))
}
