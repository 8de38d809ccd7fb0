package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// followAccounts runs a visitor's live query of the ledger until ctx is done, and keeps its result in r.live. It records
// each result as a query at its offset, so that the checkers detect wrong rows and partial transactions.
func (r *run) followAccounts(ctx context.Context, id int) error {
	c, err := r.client("")
	if err != nil {
		return err
	}
	defer c.Close()
	var offset uint64
	for live, err := range c.MinOffset(prepared).LiveQuery(ctx, "CALL accounts") {
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return fmt.Errorf("live query: %w", err)
		}
		if live.Offset < offset {
			return fmt.Errorf("the offset of a live query fell from %d to %d", offset, live.Offset)
		}
		var saw check.Accounts
		if err := live.Decode(&saw); err != nil {
			return err
		}
		// A result may lag behind acknowledged writes, so it counts as a read that began before all of them.
		r.history.Add(accountsRead(id, 0, live.Offset, saw))
		r.live.Store(&saw)
		offset = live.Offset
	}
	return nil
}

// liveAccounts holds the latest result of a live query of the ledger.
type liveAccounts struct{ atomic.Pointer[check.Accounts] }

// await waits until the result is want.
func (l *liveAccounts) await(want check.Accounts) error {
	return eventually(recoveryTimeout, "the last result of a live query", func(context.Context) error {
		switch saw := l.Load(); {
		case saw == nil:
			return errors.New("it has no result")
		case *saw != want:
			return fmt.Errorf("it has %v, want %v", *saw, want)
		}
		return nil
	})
}
