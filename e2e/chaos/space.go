package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// churnTables creates and drops tables until ctx ends, so that the nodes move database pages and shrink
// their SQL files while faults are injected. The statements are not recorded in the history, because their
// events list no changed rows for the checkers to explain. Their effect is verified when the nodes'
// checksums are compared.
func (w *worker) churnTables(ctx context.Context) error {
	const create = "CREATE TABLE IF NOT EXISTS %s AS SELECT value, randomblob(20000) FROM generate_series(1, 70)"
	for n := 0; ; n++ {
		// The older table is dropped, so that the pages of the newer table have to move.
		for _, sql := range []string{
			fmt.Sprintf(create, fmt.Sprint("churn", n%2)), fmt.Sprint("DROP TABLE IF EXISTS churn", (n+1)%2),
		} {
			if _, outcome, err := w.send(ctx, "/v1/sql/exec", object{"sql": sql}, nil); outcome == check.Refused {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(between(w.random, time.Second, 15*time.Second)):
		}
	}
}
