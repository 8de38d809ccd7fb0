package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// SQL runs SQL statements, or starts an interactive SQL shell.
type SQL struct {
	Statement string         `arg:"" optional:"" help:"What to run. Several statements are one transaction. Without it, the standard input is run; if that is a terminal, a shell begins."`
	Params    string         `placeholder:"JSON" help:"Values of the parameters: an array for ?, or an object for :name."`
	Timeout   *time.Duration `placeholder:"DURATION" help:"Let each statement or script run this long, such as 90s or 2h, in place of the usual limits on steps, growth and time."`
	Abort     bool           `help:"End the statement or the transaction that holds the write lock. It then has no effect."`
	Live      bool           `help:"Print the result of a query again whenever it changes. Continues on another node if one fails."`
	Reading
}

// Help returns the long text of --help.
func (*SQL) Help() string {
	return "Examples:\n\n" +
		"  kissvdb sql 'SELECT * FROM books WHERE author = ?' --params '[\"Borges\"]'\n" +
		"  kissvdb sql < changes.sql\n" +
		"  kissvdb sql --timeout 1h 'DELETE FROM visits WHERE year < 2020'\n" +
		"  kissvdb sql --live 'SELECT count(*) FROM visits'\n" +
		"  kissvdb sql"
}

// Run executes the SQL in the argument or on standard input, or else starts the shell.
func (c *SQL) Run(ctx context.Context, s *Session) error {
	if c.Live {
		return c.live(ctx, s)
	}
	if c.Abort {
		return c.abort(ctx, s)
	}
	if c.Timeout != nil {
		if err := checkTimeout(*c.Timeout); err != nil {
			return err
		}
		s.Client = s.WithStatementTimeout(*c.Timeout)
	}
	text := c.Statement
	if text == "" {
		if s.Prompt != nil {
			return s.shell(ctx)
		}
		text = "-"
	}
	script, err := s.read("<statement>", text)
	if err != nil {
		return err
	}
	params, err := s.params(c.Params)
	if err != nil {
		return err
	}
	if params == nil && dotCommands.Match(script) {
		return s.runLines(ctx, string(script))
	}
	return s.runSQL(ctx, string(script), params)
}

// checkTimeout returns an error unless the nodes accept the value of --timeout as a statement timeout.
func checkTimeout(timeout time.Duration) error {
	if timeout < time.Millisecond || timeout > client.MaxStatementTimeout {
		return usage.Invalid("--timeout", "must be from 1ms to 7d")
	}
	return nil
}

// abort aborts the statement or transaction that holds the SQL write lock, and prints whether the lock was
// held.
func (c *SQL) abort(ctx context.Context, s *Session) error {
	if c.Statement != "" || c.Params != "" || c.Timeout != nil {
		return usage.Invalid("--abort", "takes no statement, --params or --timeout")
	}
	aborted, err := s.AbortSQL(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return errors.New("the node is too old to abort a statement: upgrade the cluster")
	}
	if err != nil {
		return err
	}
	note := "nothing holds the write lock"
	if aborted {
		note = "aborted"
	}
	return s.Out.Note(map[string]bool{"aborted": aborted}, "%s", note)
}

// params parses the value of --params.
func (s *Session) params(argument string) ([]any, error) {
	if argument == "" {
		return nil, nil
	}
	var value any
	if err := s.decode("--params", argument, "", &value); err != nil {
		return nil, err
	}
	switch value := value.(type) {
	case []any:
		return value, nil
	case map[string]any:
		return []any{client.Named(value)}, nil
	}
	return nil, usage.Invalid("--params", `is neither an array such as [1,"a"] nor an object such as {"id":1}`)
}

// runSQL runs a statement or a script, and prints the results.
func (s *Session) runSQL(ctx context.Context, text string, params []any) error {
	statements, err := splitScript(text)
	if guarded := s.guardDrops(statements); len(guarded) > len(statements) {
		statements, text = guarded, strings.Join(guarded, ";\n")
	}
	switch {
	case len(statements) == 1 && isControl(statements[0]):
		return usage.Invalid("<statement>",
			"a transaction ends with the command: give all its statements at once, or use the shell")
	case slices.ContainsFunc(statements, needsSavepoints):
		return s.runNested(ctx, statements, params)
	// Text that cannot be split is sent as a script too, so that the node reports the syntax error.
	case err != nil || len(statements) > 1:
		return s.execSQL(ctx, text, params, true)
	case len(statements) == 0:
		return nil
	}
	text = statements[0]
	if hasVerb(text, "INSERT", "REPLACE", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER") ||
		isWritingPragma(text) {
		return s.execSQL(ctx, text, params, false)
	}
	err = s.querySQL(ctx, text, params)
	// The statement may have been refused because it is not read-only, so retry it as a write.
	if !errors.Is(err, client.ErrInvalidArgument) {
		return err
	}
	// A visitor cannot write at all, so that refusal says nothing about the statement.
	if writeErr := s.execSQL(ctx, text, params, false); !errors.Is(writeErr, client.ErrUnauthorized) {
		return writeErr
	}
	return err
}

// isWritingPragma reports whether statement is a PRAGMA that sets a value and therefore cannot be sent as a read-only
// query.
func isWritingPragma(statement string) bool {
	verb := classOf(statement).Verb
	return verb == syntax.VerbPragma || verb == syntax.VerbSetForeignKeys || verb == syntax.VerbDeferForeignKeys
}

// An sqlRunner runs SQL. Both the client and an open transaction implement it.
type sqlRunner interface {
	QueryRows(ctx context.Context, sql string, params ...any) iter.Seq2[client.Row, error]
	Exec(ctx context.Context, sql string, params ...any) (*client.Result, error)
	Script(ctx context.Context, text string, params client.Named) (*client.ScriptResult, error)
}

// sql returns the open transaction, or else the client.
func (s *Session) sql() sqlRunner {
	if s.tx != nil {
		return s.tx
	}
	return s.Arrays()
}

// querySQL runs a read-only statement.
func (s *Session) querySQL(ctx context.Context, text string, params []any) error {
	var rows *results.Rows
	for row, err := range s.sql().QueryRows(ctx, text, params...) {
		if err != nil {
			return err
		}
		if rows == nil {
			rows = s.Out.Rows(row.Columns...)
		}
		if err := s.addRow(rows, row.Columns, row.Values); err != nil {
			return err
		}
	}
	if rows == nil {
		rows = s.Out.Rows()
	}
	return rows.Close()
}

// execSQL runs a statement that writes, or a script, and prints the results.
func (s *Session) execSQL(ctx context.Context, text string, params []any, script bool) error {
	if s.tx == nil {
		pragmas := s.conn.takePragmas()
		text, script = pragmas+text, script || pragmas != ""
	}
	if script {
		result, err := s.script(ctx, text, params)
		if err != nil {
			return err
		}
		return s.printResults(result)
	}
	r, err := s.sql().Exec(ctx, text, params...)
	if err != nil {
		return err
	}
	return s.printResults(&client.ScriptResult{
		RowsAffected: r.RowsAffected,
		LastInsertID: r.LastInsertID,
		Results:      []client.Result{*r},
	})
}

// script runs a script in one request.
func (s *Session) script(ctx context.Context, text string, params []any) (*client.ScriptResult, error) {
	var named client.Named
	if len(params) == 1 {
		named, _ = params[0].(client.Named)
	}
	if params != nil && named == nil {
		return nil, usage.Invalid("--params", `must be an object such as {"id":1} for several statements`)
	}
	return s.sql().Script(ctx, text, named)
}

// printResults prints the rows of each statement that returned a result set. If no statement did, it prints
// the number of changed rows.
func (s *Session) printResults(all *client.ScriptResult) error {
	found := slices.DeleteFunc(all.Results, func(result client.Result) bool { return result.Columns == nil })
	if len(found) == 0 {
		return s.Out.Note(struct {
			RowsAffected int64 `json:"rows_affected"`
			LastInsertID int64 `json:"last_insert_id"`
		}{all.RowsAffected, all.LastInsertID}, "%s changed", results.Count(all.RowsAffected, "row"))
	}
	tables := make([][]sqlRow, len(found))
	for i, result := range found {
		var err error
		if tables[i], err = sqlRows(&result.Rows); err != nil {
			return err
		}
	}
	// JSON output must be a single value, so several result sets are wrapped in an outer array.
	if len(tables) > 1 && s.Out.Format == results.JSON {
		return s.Out.Note(tables, "")
	}
	for i, table := range tables {
		if err := s.printTable(found[i].Columns, table); err != nil {
			return err
		}
	}
	return nil
}

// sqlRows decodes a result whose rows are arrays.
func sqlRows(result *client.Rows) ([]sqlRow, error) {
	table := make([]sqlRow, len(result.Rows))
	for i, array := range result.Rows {
		table[i].columns = result.Columns
		if err := json.Unmarshal(array, &table[i].values); err != nil {
			return nil, err
		}
	}
	return table, nil
}

func (s *Session) printTable(columns []string, table []sqlRow) error {
	rows := s.Out.Rows(columns...)
	for _, row := range table {
		if err := s.addRow(rows, row.columns, row.values); err != nil {
			return err
		}
	}
	return rows.Close()
}

func (s *Session) addRow(rows *results.Rows, columns []string, values []json.RawMessage) error {
	cells := make([]string, len(values))
	for i, value := range values {
		cells[i] = cell(value)
		if string(value) == "null" {
			cells[i] = s.Out.Absent("NULL")
		}
	}
	return rows.Add(sqlRow{columns, values}, cells...)
}

// cell formats a JSON value for a table: a string without its quotes, and null as nothing.
func cell(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// sqlRow marshals a row as a JSON object. Repeated column names get a numeric suffix.
type sqlRow struct {
	columns []string
	values  []json.RawMessage
}

// MarshalJSON implements json.Marshaler.
func (r sqlRow) MarshalJSON() ([]byte, error) {
	object := []byte("{")
	seen := make(map[string]int, len(r.columns))
	for i, column := range r.columns {
		if n := seen[column]; n > 0 {
			seen[column]++
			column = fmt.Sprintf("%s:%d", column, n)
		}
		seen[column]++
		name, err := json.Marshal(column)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			object = append(object, ',')
		}
		object = append(append(append(object, name...), ':'), r.values[i]...)
	}
	return append(object, '}'), nil
}
