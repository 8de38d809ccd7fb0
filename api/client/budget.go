package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// The JavaScript and Python clients have the same budget, with the same constants.
const (
	// retriesPerSuccess is what a served request adds to the budget, up to maxRetries.
	retriesPerSuccess, maxRetries = 0.1, 100
	// retriesPerServedRetry is what a retry from the budget adds if it is served. It exceeds the retry's cost, so
	// that the waiting calls follow quickly once an overload has ended.
	retriesPerServedRetry = 1.5
	// The budget also grows by retriesPerSecond up to reservedRetries, so that a few calls never wait for it, and
	// so that a client without successes notices the end of an overload.
	retriesPerSecond, reservedRetries = 5, 10
	// maxHold is the longest time that a retry waits for the budget. Most callers that give up do so sooner, while
	// a patient call still gets a dozen attempts in a minute.
	maxHold = 4 * time.Second
	// A waiting retry looks at the budget at intervals that double from minHoldPause up to maxHoldPause.
	minHoldPause, maxHoldPause = 50 * time.Millisecond, 500 * time.Millisecond
)

// A retryBudget keeps the retries of a client from multiplying the load on an overloaded cluster. A retry after
// an overload takes one unit, and earns more if it is served. Retries are therefore free as long as they help.
type retryBudget struct {
	mu      sync.Mutex
	retries float64
	grownAt time.Time
}

// take takes one retry from the budget, and reports whether there was one.
func (b *retryBudget) take() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	grown := b.retries + retriesPerSecond*now.Sub(b.grownAt).Seconds()
	b.retries, b.grownAt = max(b.retries, min(grown, reservedRetries)), now
	if b.retries < 1 {
		return false
	}
	b.retries--
	return true
}

// reward records a served request. borrowed says whether the request was a retry that was taken from the budget.
func (b *retryBudget) reward(borrowed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	earned := retriesPerSuccess
	if borrowed {
		earned = retriesPerServedRetry
	}
	b.retries = min(b.retries+earned, maxRetries)
}

// isOverload reports whether err says that a node has too much work. A wait for the SQL write lock is no work,
// and a proxy reports a timeout for a node that is down, too.
func isOverload(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}
	return refused.Code == ErrOverloaded && refused.SQLiteCode != sqliteBusy ||
		refused.Code == ErrTimeout && !refused.fromProxy()
}

// wasServed reports whether a node has done the work of an attempt, even if the result is an error such as
// ErrNotFound.
func wasServed(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return err == nil || ok && refused.Node != "" && !refused.stale &&
		refused.Status < http.StatusInternalServerError && refused.Code != ErrRateLimited
}

// noteLoad records what the outcome of an attempt at e says about the load.
func (k *call) noteLoad(e *endpoint, err error) {
	if wasServed(err) {
		k.core.budget.reward(k.borrowed)
	} else if isOverload(err) && !slices.Contains(k.overloaded, e) {
		k.overloaded = append(k.overloaded, e)
	}
	k.borrowed = false
}

// holdsLock reports whether a delay of the call could block other clients or lose a lock: the call belongs to an
// open SQL transaction, or renews an expiry.
func (k *call) holdsLock() bool { return k.tx != nil || strings.HasSuffix(k.request.path, "/touch") }

// awaitBudget waits until the attempt that has failed with err may be retried. It returns false if ctx is done
// or the deadline passes first.
func (k *call) awaitBudget(ctx context.Context, err error, deadline time.Time) bool {
	if !isOverload(err) || k.holdsLock() {
		return true
	}
	for start, n := time.Now(), 1; ctx.Err() == nil; n++ {
		k.borrowed = k.core.budget.take()
		if k.borrowed || time.Since(start) >= maxHold {
			return true
		}
		if !time.Now().Before(deadline) {
			return false
		}
		sleep(ctx, min(doubling(minHoldPause, maxHoldPause, n), time.Until(deadline)))
	}
	return false
}
