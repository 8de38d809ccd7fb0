package node

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// countedSnapshots counts the snapshots that a compactor asks for.
type countedSnapshots struct {
	snapshots
	taken atomic.Int64
}

func (s *countedSnapshots) Take(context.Context) error {
	s.taken.Add(1)
	return nil
}

// TestLargeResultsCauseASnapshot sends writes that hardly fill the log, but whose results fill the SQL database.
func TestLargeResultsCauseASnapshot(t *testing.T) {
	n := open(t, func(s *settings) { s.SQL.Open = true })
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	counted := &countedSnapshots{}
	for _, loop := range (&compactor{}).loops(n.fsm, counted) {
		running.Go(func() { loop(t.Context()) })
	}
	const resultBytes = 8_000_000
	x := record.NewSQLScript(
		record.SQLStatement{SQL: []byte("SELECT zeroblob(2000000) FROM generate_series(1, 4)")},
	)
	for range maxSavedResults/resultBytes + 1 {
		if counted.taken.Load() != 0 {
			t.Fatal("a snapshot is taken too early")
		}
		if _, err := n.SQL.Exec(timeout(t), x, nil); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Eventually(t, "a snapshot", func() bool { return counted.taken.Load() == 1 })
}
