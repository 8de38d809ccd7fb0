package sqlite

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// replayTable holds the replay log. Clients cannot access it.
const replayTable = syntax.StoreTable

// tempSchema is the database with the temporary objects.
const tempSchema = "temp"

// authorizer decides what client statements may do, and records which tables they affect.
// SQLite calls it while it compiles a statement.
type authorizer struct {
	host        *host        // the host of the same connection
	writer      bool         // the connection may write
	setsRoot    bool         // the last action was an update of a root page
	sql         string       // the text that is being compiled
	client      bool         // the statement is a client's, not an internal one
	inRecord    bool         // it is compiled while a record runs
	format      uint64       // of that record
	quota       *quota       // stops the compiler at the deadline of a rehearsal
	querying    bool         // it is a query on the connection that writes
	validating  bool         // it is compiled only to validate it for the writer
	script      bool         // it is part of a script, which may do more
	open        bool         // it is part of a transaction that may have temporary objects
	onSelect    func()       // is called when the names of a SELECT are resolved; nil = nothing
	temporary   bool         // it creates, changes or drops a temporary object
	listsTables bool         // it is PRAGMA table_list
	scriptOnly  bool         // it does something that is only allowed in scripts
	schema      bool         // it changes the schema or the planner's statistics
	reads       []string     // tables that it reads
	writes      []string     // tables whose rows it may change
	alters      []string     // tables that it creates with rows, alters or drops
	created     string       // the table that it creates, until it is added to alters
	creates     string       // the table or virtual table that it creates
	drops       bool         // it drops alters[0]
	reason      *fault.Error // why it was refused
}

func (a *authorizer) begin(sql string) {
	a.sql = sql
	a.client, a.scriptOnly, a.schema, a.reason = true, false, false, nil
	a.temporary, a.listsTables = false, false
	a.reads, a.writes, a.alters, a.created, a.creates, a.drops = nil, nil, nil, "", "", false
}

func (a *authorizer) end() { a.client, a.sql = false, "" }

// sets reports whether a pragma is given a value. The driver reports an empty one like none. A record has
// been validated, and keeps its effect.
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
		a.created, a.creates = name3rd, cmp.Or(a.creates, name3rd) // sqlite_sequence may follow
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

// authorize implements SQLite's callback. The meaning of the names depends on the
// action.
func (a *authorizer) authorize(
	action sqlite3.AuthorizerActionCode, name3rd, name4th, schema, inner string,
) sqlite3.AuthorizerReturnCode {
	if action == sqlite3.AUTH_SELECT && a.onSelect != nil {
		a.onSelect()
	}
	if a.client && a.quota.overdue() {
		return a.deny(errSlow)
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
		return sqlite3.AUTH_IGNORE // ANALYZE of all tables skips this one
	case syntax.IsStoreTable(name3rd) || syntax.IsStoreTable(name4th):
		return a.deny(errReservedTable)
	}
	if a.open && changesTemporary(action, name3rd, schema) {
		a.temporary = true
		a.schema = a.schema || !changesRows(action)
		return sqlite3.AUTH_OK
	}
	a.recordTables(action, name3rd, name4th)
	switch action {
	case sqlite3.AUTH_READ:
		if name, ok := strings.CutPrefix(strings.ToLower(name3rd), "pragma_"); ok && !a.checksAddedColumn(name) {
			return a.pragma(name, "") // a pragma used as a table is only compiled when it runs
		}
	case sqlite3.AUTH_SELECT, sqlite3.AUTH_FUNCTION, sqlite3.AUTH_RECURSIVE, sqlite3.AUTH_REINDEX:
	case sqlite3.AUTH_INSERT, sqlite3.AUTH_UPDATE, sqlite3.AUTH_DELETE:
		a.schema = a.schema || strings.HasPrefix(strings.ToLower(name3rd), "sqlite_stat")
	case sqlite3.AUTH_CREATE_TABLE, sqlite3.AUTH_CREATE_INDEX, sqlite3.AUTH_CREATE_TRIGGER,
		sqlite3.AUTH_CREATE_VIEW, sqlite3.AUTH_CREATE_VTABLE,
		sqlite3.AUTH_DROP_TABLE, sqlite3.AUTH_DROP_INDEX, sqlite3.AUTH_DROP_TRIGGER,
		sqlite3.AUTH_DROP_VIEW, sqlite3.AUTH_DROP_VTABLE,
		sqlite3.AUTH_ALTER_TABLE, sqlite3.AUTH_ANALYZE:
		if schema == tempSchema {
			return a.deny(errTemp) // a temporary object without the keyword TEMP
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

// hidesRootPage reports whether an action reads a root page and must see NULL, because the number depends on this
// node's file. In a shrinking file, DROP moves another root into the gap, and SQLite records that with UPDATE
// sqlite_master SET rootpage=x WHERE rootpage=y. That read must succeed. No client can update this table.
func (a *authorizer) hidesRootPage(action sqlite3.AuthorizerActionCode, table, column string) bool {
	root := a.writer && column == "rootpage" && strings.EqualFold(table, "sqlite_master")
	own := a.setsRoot && a.host.shrinking
	a.setsRoot = root && action == sqlite3.AUTH_UPDATE
	return root && action == sqlite3.AUTH_READ && !own
}

// formatCheckedColumns is the format from which a record can add a column that existing rows may violate.
const formatCheckedColumns = 8

// checksAddedColumn reports whether SQLite itself reads a pragma, to check the rows after ALTER TABLE has
// added a column. It does if the table is STRICT, or the column has a CHECK, or is generated and NOT NULL.
func (a *authorizer) checksAddedColumn(pragma string) bool {
	return pragma == "quick_check" && syntax.FirstWord(a.sql) == "ALTER" &&
		(!a.inRecord || a.format >= formatCheckedColumns)
}

// changesTemporary reports whether an action changes a temporary table, view, index or trigger.
func changesTemporary(action sqlite3.AuthorizerActionCode, name3rd, schema string) bool {
	switch action {
	case sqlite3.AUTH_ALTER_TABLE:
		return name3rd == tempSchema
	case sqlite3.AUTH_READ, sqlite3.AUTH_PRAGMA, sqlite3.AUTH_CREATE_VTABLE:
		return false
	}
	// Any ALTER TABLE updates the schema table of that database.
	return schema == tempSchema && !(changesRows(action) && strings.HasPrefix(name3rd, "sqlite_"))
}

func changesRows(action sqlite3.AuthorizerActionCode) bool {
	return action == sqlite3.AUTH_INSERT || action == sqlite3.AUTH_UPDATE || action == sqlite3.AUTH_DELETE
}

// readsMachine reports whether an action uses something that differs between nodes. It is for the
// statements that virtual tables compile, in which a client can name any table as their content.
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

// pragma allows pragmas that describe client tables. The others change settings or depend on
// the machine.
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
		strings.ToLower(name))
}
