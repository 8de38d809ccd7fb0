package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// maxPatience is the longest time for which a caller in a rush waits. Most callers leave much sooner.
const maxPatience = time.Second

// A rush collects the requests between the command "rush" and the next command. They are sent at the same time, by
// callers that give up early. No oracle can predict their results, but the node and its twin must still agree, and
// later requests must not hang.
type rush struct{ requests []*grammar.Request }

// endRush sends the requests of the current rush, if there is one, and waits until they can have no more effects.
func (r *runner) endRush() error {
	if r.rush == nil {
		return nil
	}
	requests := r.rush.requests
	r.rush = nil
	r.requests.Add(int64(len(requests)))
	r.primary.advance(time.Millisecond)
	random := rand.New(rand.NewPCG(uint64(r.session.Serial), 0))
	calls := make([]*call, len(requests))
	var callers sync.WaitGroup
	for i, req := range requests {
		patience := maxPatience >> random.IntN(16)
		callers.Go(func() { calls[i] = r.sendImpatiently(req, patience) })
	}
	callers.Wait()
	for _, c := range calls {
		if c == nil {
			fmt.Fprintln(r.trace, "# the caller has left")
			continue
		}
		if err := r.checkResponse(c); err != nil {
			return err
		}
		fmt.Fprintln(r.trace, "#", c.res)
		if c.res.Code == http.StatusOK {
			r.accepted.Add(1)
		}
	}
	return r.awaitAbandoned()
}

// sendImpatiently sends a request, and cancels it after the given time, as a closed connection does. It returns nil
// if the caller has left before the response.
func (r *runner) sendImpatiently(req *grammar.Request, patience time.Duration) *call {
	ctx, leave := context.WithCancel(r.ctx)
	defer leave()
	timer := time.AfterFunc(patience, leave)
	res, err := r.primary.serve(ctx, req)
	if !timer.Stop() {
		return nil
	}
	return &call{res: res, err: err}
}

// awaitAbandoned waits for the abandoned writes that are on their way to the log or run in the background, because
// they would change the data under the oracles of later requests.
func (r *runner) awaitAbandoned() error {
	for {
		if err := r.checksum(); err != nil { // The checksum follows all earlier writes in the log.
			return err
		}
		stats := r.primary.tap.SQLTransactions().Stats()
		if stats.Open > 0 || !stats.Locked && stats.Waiting == 0 {
			return nil
		}
	}
}
