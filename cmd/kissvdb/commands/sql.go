package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// SQL runs SQL.
type SQL struct {
	Statement string `arg:"" optional:"" help:"What to run. Several statements are one transaction. Without it, the standard input is run; if that is a terminal, a shell begins."`
	Params    string `placeholder:"JSON" help:"Values of the parameters: an array for ?, or an object for :name."`
	Reading
}

// Help returns the long text of --help.
func (*SQL) Help() string {
	return "Examples:\n\n  kissvdb sql 'SELECT * FROM books WHERE author = ?' --params '[\"Borges\"]'\n  kissvdb sql < changes.sql\n  kissvdb sql"
}

// Run runs the statement, the standard input or the shell.
func (c *SQL) Run(ctx context.Context, s *Session) error {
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
	return nil, &ArgumentError{"--params", `is neither an array such as [1,"a"] nor an object such as {"id":1}`}
}

// runSQL runs a statement or a script, and prints the results.
func (s *Session) runSQL(ctx context.Context, text string, params []any) error {
	statements, err := sqlite.Split(text)
	switch {
	case err != nil || len(statements) > 1: // let the node report a syntax error
		return s.execSQL(ctx, text, params, true)
	case len(statements) == 0:
		return nil
	}
	text = string(statements[0].SQL)
	if hasVerb(text, "INSERT", "REPLACE", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER") {
		return s.execSQL(ctx, text, params, false)
	}
	err = s.querySQL(ctx, text, params)
	if errors.Is(err, client.ErrInvalidArgument) { // not read-only after all
		return s.execSQL(ctx, text, params, false)
	}
	return err
}

// querySQL runs a read-only statement.
func (s *Session) querySQL(ctx context.Context, text string, params []any) error {
	var rows *results.Rows
	for row, err := range s.QueryRows(ctx, text, params...) {
		if err != nil {
			return err
		}
		if rows == nil {
			rows = s.Out.Rows(row.Columns...)
		}
		if err := addRow(rows, row.Columns, row.Values); err != nil {
			return err
		}
	}
	if rows == nil {
		rows = s.Out.Rows()
	}
	return rows.Close()
}

// sqlResult is the API's result for one statement.
type sqlResult struct {
	RowsAffected int64               `json:"rows_affected"`
	LastInsertID int64               `json:"last_insert_id"`
	Columns      []string            `json:"columns,omitempty"`
	Rows         [][]json.RawMessage `json:"rows,omitempty"`
}

// execSQL runs a statement that writes, or a script.
func (s *Session) execSQL(ctx context.Context, text string, params []any, script bool) error {
	body := map[string]any{"sql": text, "rows": "arrays", "script": script}
	if len(params) == 1 {
		if named, ok := params[0].(client.Named); ok {
			body["params"] = map[string]any(named)
		}
	}
	if body["params"] == nil && params != nil {
		body["params"] = params
	}
	var response struct {
		sqlResult
		Statements int         `json:"statements"`
		Results    []sqlResult `json:"results"`
	}
	if err := s.Call(ctx, http.MethodPost, "/v1/sql/exec?strict=1", body, &response); err != nil {
		return err
	}
	found := response.Results
	if !script {
		found = []sqlResult{response.sqlResult}
	}
	found = slices.DeleteFunc(found, func(result sqlResult) bool { return result.Columns == nil })
	if len(found) == 0 {
		return s.Out.Note(response.sqlResult, "%d rows changed", response.RowsAffected)
	}
	if len(found) > 1 && s.Out.Format == results.JSON { // one value: an array for each result
		tables := make([][]sqlRow, len(found))
		for i, result := range found {
			tables[i] = []sqlRow{}
			for _, values := range result.Rows {
				tables[i] = append(tables[i], sqlRow{result.Columns, values})
			}
		}
		return s.Out.Note(tables, "")
	}
	for _, result := range found {
		rows := s.Out.Rows(result.Columns...)
		for _, values := range result.Rows {
			if err := addRow(rows, result.Columns, values); err != nil {
				return err
			}
		}
		if err := rows.Close(); err != nil {
			return err
		}
	}
	return nil
}

func addRow(rows *results.Rows, columns []string, values []json.RawMessage) error {
	cells := make([]string, len(values))
	for i, value := range values {
		cells[i] = cell(value)
	}
	return rows.Add(sqlRow{columns, values}, cells...)
}

// cell formats an SQL value for a table: strings without quotes, null as NULL.
func cell(value json.RawMessage) string {
	var text *string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	if text == nil {
		return "NULL"
	}
	return *text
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
