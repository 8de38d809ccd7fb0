// Package sqldb reads the schema and the rows of a SQLite database, which is either a [Cluster] or a [File].
//
//	database.go, sqlitefile.go  queries on a cluster; on a file
//	schema.go                   tables, indexes, views and triggers, in the order of their dependencies
//	virtual.go, rowid.go        virtual tables; rowids
//	groups.go                   the order in which rows can be inserted without violating a foreign key
//	tablerows.go                the query that reads the rows of all tables
package sqldb

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"iter"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// A DB is a SQLite database that can be queried: either a cluster's database or a local file.
type DB interface {
	Query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error]
}

// QueryTexts runs a query and returns the first column of each row, which must be text.
func QueryTexts(ctx context.Context, db DB, sql string) (values []string, err error) {
	for r, err := range db.Query(ctx, sql) {
		if err != nil {
			return nil, err
		}
		values = append(values, row.Unquote(r[0]))
	}
	return values, nil
}

// WithMaxTimeout returns a client with the longest possible statement timeout, so that statements on large
// tables can finish.
func WithMaxTimeout(c *client.Client) *client.Client {
	return c.WithStatementTimeout(client.MaxStatementTimeout)
}

// WasAborted reports whether err means that an operator aborted the statement. The import must not retry an
// aborted statement, whereas it retries a statement that exceeds a limit by sending smaller requests. Both
// errors have the same code, so WasAborted checks the message.
func WasAborted(err error) bool {
	return errors.Is(err, client.ErrSQLite) && strings.Contains(err.Error(), sqlite.ErrAborted.Message)
}

// Cluster implements DB by querying a running cluster.
type Cluster struct{ Client *client.Client }

// Query implements DB.
func (c Cluster) Query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error] {
	return func(yield func([]jsontext.Value, error) bool) {
		for r, err := range WithMaxTimeout(c.Client).QueryRows(ctx, sql) {
			if !yield(r.Values, err) {
				return
			}
		}
	}
}
