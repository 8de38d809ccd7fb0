package sqlite

import (
	"errors"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// statement is a compiled client statement.
type statement struct {
	*sqlite3.Stmt
	program     engine.Program
	counts      bool     // the statement sets SQLite's count of changed rows
	schema      bool     // the statement changes the schema or the planner's statistics
	readsFrom   []string // tables that are read, including through views and triggers
	writes      []string // tables whose rows may change, including through triggers and foreign keys
	alters      []string // tables that are altered, dropped, or made by CREATE TABLE AS
	redefines   []string // tables and views that are created, altered or dropped, or gain or lose an index
	creates     string   // the table that the statement creates
	defines     string   // the table, index, view or trigger that the statement creates
	drops       bool     // the statement drops the table alters[0]
	temporary   bool     // the statement creates, changes or drops a temporary object
	once        bool     // the statement must not be cached
	listsTables bool     // the statement is PRAGMA table_list
	params      int
	bound       int    // bytes of bound parameters
	size        int    // the size of the compiled program in bytes
	paidBy      *quota // the last quota that was charged for compiling the statement
}

// newStatement compiles a client's text, bypassing the cache.
func (c *conn) newStatement(sql string) (*statement, error) {
	stmt, readsCatalog, err := c.compileWithCatalog(sql)
	if err != nil {
		return nil, err
	}
	a := &c.authorizer
	s := &statement{
		Stmt: stmt, program: engine.ProgramOf(stmt), params: stmt.BindCount(), counts: syntax.CountsRows(sql), schema: a.schema,
		readsFrom: a.reads, writes: a.writes, alters: a.alters, creates: a.creates, drops: a.drops,
		temporary: a.temporary, once: a.scriptOnly || readsCatalog, listsTables: a.listsTables, defines: a.defines,
		redefines: a.redefines,
	}
	s.size = s.Status(sqlite3.STMTSTATUS_MEMUSED, false)
	if readsCatalog {
		c.host.KeepPlan(s.program)
	}
	return s, nil
}

// compile compiles a client's text. It must be a single statement that clients may run.
func (c *conn) compile(sql string) (*sqlite3.Stmt, error) {
	if syntax.FirstWord(sql) == "VACUUM" {
		// VACUUM has to be rejected here, because SQLite does not consult the authorizer while compiling
		// it.
		return nil, errVacuum
	}
	if err := c.resetViews(); err != nil {
		return nil, err
	}
	c.authorizer.begin(sql)
	defer c.authorizer.end()
	stmt, tail, err := c.db.Prepare(sql)
	if err != nil {
		return nil, c.authorizer.explain(err)
	}
	if stmt == nil {
		return nil, errEmpty
	}
	if err := c.checkTail(tail); err != nil {
		return nil, errors.Join(err, stmt.Close())
	}
	return stmt, nil
}

// resetViews removes what earlier compilations have left in the views, if a record is running. It must precede each
// compilation of the record's statements. The leftovers differ between nodes, because of rehearsals, queries and
// restarts, and they would change both the plan of a write and the types of its values.
func (c *conn) resetViews() error {
	if a := &c.authorizer; !a.inRecord || !a.rules.resetsViews {
		return nil
	}
	if err := c.loadSchema(); err != nil {
		return err
	}
	c.host.ResetViews()
	return nil
}

// checkTail returns an error if a statement is followed by more than space and
// comments.
func (c *conn) checkTail(tail string) error {
	for tail != "" {
		next, rest, err := c.db.Prepare(tail)
		if next != nil || err != nil {
			return errors.Join(refuse("there is more behind the end of the statement"), next.Close())
		}
		if len(rest) == len(tail) {
			return nil
		}
		tail = rest
	}
	return nil
}
