package commands

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// live prints each result of a live query until ctx is done.
func (c *SQL) live(ctx context.Context, s *Session) error {
	if c.Abort || c.Timeout != nil {
		return usage.Invalid("--live", "takes no --abort or --timeout")
	}
	statement, err := c.liveStatement(s)
	if err != nil {
		return err
	}
	params, err := s.params(c.Params)
	if err != nil {
		return err
	}
	for live, err := range s.Arrays().LiveQuery(ctx, statement, params...) {
		switch {
		case ctx.Err() != nil:
			return nil // interrupted by the user
		case errors.Is(err, client.ErrNotFound):
			return errors.New("the nodes are too old for live queries: upgrade the cluster")
		case err != nil:
			return err
		}
		if err := s.printLive(live); err != nil {
			return err
		}
	}
	return nil
}

// liveStatement returns the only statement in the argument or on standard input.
func (c *SQL) liveStatement(s *Session) (string, error) {
	argument := c.Statement
	if argument == "" && s.Prompt == nil {
		argument = "-"
	}
	text, err := s.read("<statement>", argument)
	if err != nil {
		return "", err
	}
	statements, err := splitScript(string(text))
	if err != nil {
		statements = []string{string(text)} // The node reports the syntax error.
	}
	if len(statements) != 1 {
		return "", usage.Invalid("--live", "needs exactly one statement")
	}
	return statements[0], nil
}

// printLive prints one result: as a line of JSON, as CSV with its own header, or as rows below their offset.
func (s *Session) printLive(live *client.Live) error {
	table, err := sqlRows(&live.Rows)
	if err != nil {
		return err
	}
	switch s.Out.Format {
	case results.JSON, results.JSONLines:
		return s.Out.Line(map[string]any{"offset": live.Offset, "rows": table})
	case results.CSV:
		return s.printTable(live.Columns, table)
	}
	if err := s.Out.Note(nil, "offset %d: %s", live.Offset, results.Count(int64(len(table)), "row")); err != nil {
		return err
	}
	return s.printTable(live.Columns, table)
}
