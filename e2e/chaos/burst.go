package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
)

// burstSize is the number of concurrent calls in a burst. It is large enough for the Go client to combine
// some of them into one request.
const burstSize = 20

// burst writes and reads several keys concurrently, through one session.
func (c *coordinator) burst(ctx context.Context) error {
	time.Sleep(burstSize * coordinationPause)
	errs := make([]error, burstSize)
	var callers sync.WaitGroup
	for i := range errs {
		write := check.Write{Name: fmt.Sprint("burst", i), Value: c.value()}
		callers.Go(func() { errs[i] = c.writeAndRead(ctx, write) })
	}
	callers.Wait()
	return errors.Join(errs...)
}

// writeAndRead checks that a write can be read back.
//
// It records even an acknowledged write with the outcome check.Unknown. The outcome check.Done would require
// the write's offset, which the Go client does not report if it combines the put with other calls into one
// request. For an Unknown write, the history checkers verify only that it takes effect at most once.
func (c *coordinator) writeAndRead(ctx context.Context, w check.Write) error {
	op := check.Op{Client: c.id, Call: c.history.Now(), Outcome: check.Unknown, Writes: []check.Write{w}}
	restores := c.restores.Load()
	written, err := c.client.Put(ctx, w.Name, json.RawMessage(w.Value))
	if err != nil {
		op.Outcome, err = c.commits.outcome(err)
		c.history.Add(op)
		return err
	}
	c.history.Add(op)
	read, err := c.client.Get(ctx, w.Name)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return c.tolerate(err)
	}
	if c.restores.Load() != restores {
		// The cluster was restored meanwhile, and the backup may have lacked this write.
		return nil
	}
	if read.Revision < written.Revision || read.Revision == written.Revision && string(read.Value) != w.Value {
		return fmt.Errorf("%s was written as %s at revision %d, but is read as %s at revision %d",
			w.Name, w.Value, written.Revision, read.Value, read.Revision)
	}
	return nil
}
