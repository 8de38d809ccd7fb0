package node

import (
	"context"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The query starts when the time of its request has run out, as it may after a long wait for its turn.
func TestLoadIsNotBlamedOnAQuery(t *testing.T) {
	t.Parallel()
	for limit, want := range map[time.Duration]fault.Code{30 * time.Second: fault.Overloaded, sqlite.QueryTime: fault.SQLite} {
		n := open(t, func(s *settings) { s.SQL.Open, s.RequestTimeout = true, limit })
		query := sqlOf("SELECT sum(value) FROM generate_series(1, 1000000)")
		rows, err := n.SQL.Rows(timeout(t), query.SQL, Read{})
		if err != nil {
			t.Fatal(err)
		}
		expired, cancel := context.WithTimeout(t.Context(), 0)
		_, err = rows.reader.Query(expired, &sqlite.Query{SQLStatement: query})
		if f := n.SQL.fault(expired, err); f.Code != want {
			t.Errorf("with a request timeout of %v, the query has ended with %v, want %v", limit, f, want)
		}
		cancel()
		rows.Close()
	}
}
