package api

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// maxBacklog is the expected running time of the visitors' waiting queries, beyond which further queries are refused.
	maxBacklog = time.Second
	// maxCrowdWait limits the wait of a query if the queries before it take longer than expected.
	maxCrowdWait = 5 * time.Second
)

// A crowd gives the queries of all visitors the scan time of one account. A query has passed the same limits for its
// address before, so each address has only a few queries in the queue, and the addresses take turns.
type crowd struct {
	account *access.Token
	limiter *access.Limiter
	refused prometheus.Counter

	waiting atomic.Int64
	average atomic.Int64 // the running time of recent queries, in nanoseconds
}

// gateFor returns the node.Crowd of the request whose response is w.
func (c *crowd) gateFor(w *response) node.Crowd {
	header := w.Header()
	return func(ctx context.Context) (leave func(ran time.Duration), err error) {
		if leave, ok := c.enter(ctx); ok {
			return leave, nil
		}
		wait := c.limiter.TimeOwed(c.account, access.Requests)
		return nil, errRateLimited(header, c.refused, wait, "the queries without a credential take too long together on this node")
	}
}

// enter waits for a turn. It fails at once if the backlog exceeds maxBacklog, and otherwise after maxCrowdWait or when ctx
// ends.
func (c *crowd) enter(ctx context.Context) (leave func(ran time.Duration), ok bool) {
	ahead := c.waiting.Add(1) - 1
	defer c.waiting.Add(-1)
	if time.Duration(ahead*c.average.Load()) > maxBacklog {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, maxCrowdWait)
	defer cancel()
	leaveSlot, err := enterScans(ctx, c.limiter, c.account)
	if err != nil {
		return nil, false
	}
	return func(ran time.Duration) {
		const smoothing = 8
		c.average.Add((int64(ran) - c.average.Load()) / smoothing)
		c.limiter.ChargeTime(c.account, access.Requests, ran-freeTime)
		leaveSlot()
	}, true
}
