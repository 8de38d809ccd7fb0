package deploy

import (
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// These limits keep a request well below the limits of a node.
const (
	batchItems = 1000
	batchBytes = 256 << 10
)

// A statement is a single SQL statement, and the position at which it begins.
type statement struct {
	sql string
	at  position
}

func (s statement) size() int { return len(s.sql) }

// batches divides items into parts that each fit into a request.
func batches[T any](items []T, size func(T) int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		for rest := items; len(rest) > 0; {
			n, bytes := 1, size(rest[0])
			for n < min(len(rest), batchItems) && bytes+size(rest[n]) <= batchBytes {
				bytes += size(rest[n])
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// runScript runs statements in one request. Its error has the position of the statement that has failed.
func runScript(ctx context.Context, tx *client.SQLTx, statements []statement, params client.Named) ([]client.Result, error) {
	var script strings.Builder
	for _, s := range statements {
		script.WriteString(s.sql)
		script.WriteString(";\n")
	}
	result, err := tx.Script(ctx, script.String(), params)
	if err != nil {
		return nil, locate(err, statements)
	}
	return result.Results, nil
}

// A refusal is an error that the SQL has caused, unlike a failure of the cluster or of the network.
type refusal string

// Error implements error.
func (r refusal) Error() string { return string(r) }

func isRefusal(err error) bool {
	_, located := errors.AsType[refusal](err)
	return located || errors.Is(err, client.ErrSQLite)
}

// locate adds a position to the error of a script. The position replaces the number of the statement, which means
// nothing to the user.
func locate(err error, statements []statement) error {
	index, message := -1, ""
	if remote, ok := errors.AsType[*client.Error](err); ok && remote.Code == client.ErrSQLite {
		index, message = remote.Operation, remote.Message
	} else if local, ok := errors.AsType[*fault.Error](err); ok {
		message = local.Message
		if local.HasOperation {
			index = local.Operation
		}
	}
	if len(statements) == 1 {
		index = 0
	}
	at := position{origin: statements[0].at.origin}
	isKnown := index >= 0 && index < len(statements)
	if isKnown {
		at = statements[index].at
		numbering := syntax.RefuseStatement(index, []byte(statements[index].sql), "")
		message = strings.TrimPrefix(message, numbering.Message)
		message = explainAddedColumn(message, statements[index].sql)
	}
	if message == "" {
		return at.wrap(err)
	}
	located := at.wrap(refusal(message))
	if isKnown && violatesKey(located) {
		return &keyError{located, statements[:index], statements[index]}
	}
	return located
}

// A querier is a client or a transaction.
type querier interface {
	QueryRows(ctx context.Context, sql string, params ...any) iter.Seq2[client.Row, error]
}

// query returns all rows of a query, each decoded into the struct T.
func query[T any](ctx context.Context, q querier, sql string, params ...any) ([]T, error) {
	var all []T
	for row, err := range q.QueryRows(ctx, sql, params...) {
		if err != nil {
			return nil, err
		}
		var value T
		if err := row.Decode(&value); err != nil {
			return nil, err
		}
		all = append(all, value)
	}
	return all, nil
}

// count returns the number of rows that a query has.
func count(ctx context.Context, q querier, sql string) (int64, error) {
	rows, err := query[struct{ N int64 }](ctx, q, "SELECT count(*) AS n FROM ("+sql+")")
	if err != nil {
		return 0, err
	}
	return rows[0].N, nil
}

func countTable(ctx context.Context, q querier, name string) (int64, error) {
	return count(ctx, q, "SELECT 1 FROM "+quoteTable(name))
}

// quoteTable returns SQL for a table of the main schema.
func quoteTable(name string) string { return "main." + sqlite3.QuoteIdentifier(name) }
