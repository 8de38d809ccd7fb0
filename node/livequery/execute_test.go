package livequery

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

func TestClockStatementsTickTogether(t *testing.T) {
	store := openStore(t)
	statements := []Statement{
		{SQLStatement: record.SQLStatement{SQL: []byte("SELECT unixepoch() AS a")}},
		{SQLStatement: record.SQLStatement{SQL: []byte("SELECT unixepoch() AS b")}},
	}
	for _, viewers := range []int{1, 2} {
		hub := NewHub(sqlite.MaxLiveBytes, DefaultAuditInterval)
		var q *Query
		for range viewers {
			q = hub.Open(statements, firstInteger)
		}
		executeAt(t, store, q, 1000)
		// The second result is younger than the first, as it is after a write to its table.
		first := q.state.results[0]
		first.began = first.began.Add(-clockInterval)
		if got := fmt.Sprintf("%s", executeAt(t, store, q, 2000).Results); got != "[2 2]" {
			t.Errorf("with %d viewers, the tick has the results %s, want [2 2]", viewers, got)
		}
	}
}

// firstInteger encodes only the first value of a result.
var firstInteger = Encoding{Encode: func(res *record.SQLResult, _ int) []byte { return fmt.Append(nil, res.Rows[0][0].Int) }}

// openStore returns an empty database in memory.
func openStore(t *testing.T) *sqlite.Store {
	t.Helper()
	store, err := sqlite.Open(sqlite.Config{Open: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

// executeAt runs q with the given time of day in Unix ms.
func executeAt(t *testing.T, store *sqlite.Store, q *Query, now int64) Run {
	t.Helper()
	reader, err := store.Queries.Reader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := reader.Begin(now); err != nil {
		t.Fatal(err)
	}
	run, _, err := q.Execute(t.Context(), reader, 0)
	if err != nil {
		t.Fatal(err)
	}
	return run
}
