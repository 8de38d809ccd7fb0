package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// An SQL write waits twice: on its node for admission, and then in the log for the write lock. The excess of an
// overload must stay before the log, because the queue in the log serves the oldest request first, and because each
// withdrawal from it makes the nodes discard the leader's schedule. Requests behind a long transaction are no
// overload, however, and all wait in the log.

const (
	// defaultLockWait is how long a request without a deadline waits for the SQL write lock.
	defaultLockWait = 30 * time.Second
	// longHold is the time after which the requests behind one holder of the write lock need no admission.
	longHold = 500 * time.Millisecond
)

// lockWait is the state of a request that may have to wait for the SQL write lock.
type lockWait struct {
	limit  time.Duration    // how much longer the request may wait
	grant  *admission.Grant // nil if the request has needed no admission
	cancel context.CancelFunc
}

// end releases the request's admission.
func (w *lockWait) end() {
	w.grant.Release()
	if w.cancel != nil {
		w.cancel()
	}
}

// maxLockWait returns how long a request may wait for the SQL write lock. If limitMS is set, the result does not
// exceed it. The wait also ends shortly before the deadline of ctx, so that the caller gets a lock timeout instead
// of a request timeout. A lock timeout guarantees that nothing was written, whereas a request timeout leaves the
// outcome unknown.
func maxLockWait(ctx context.Context, limitMS record.Optional) time.Duration {
	wait := defaultLockWait
	if deadline, ok := ctx.Deadline(); ok {
		left := max(time.Until(deadline), 0)
		wait = left - min(left/5, time.Second)
	}
	if limitMS.Set && limitMS.Value < uint64(wait.Milliseconds()) {
		return time.Duration(limitMS.Value) * time.Millisecond
	}
	return wait
}

// admit waits until a request of the given weight may enter the log, and deducts that time from w.limit. If the limit
// passes first, the error is sqltx.ErrLockTimeout. The caller must call w.end, even after an error.
func (q *sqlQueue) admit(ctx context.Context, weight int64, w *lockWait) (err error) {
	if w.grant = q.gate.TryAcquire(weight); w.grant != nil || q.blocked() {
		return nil
	}
	began, limit := time.Now(), w.limit
	if q.holder() == 0 {
		// The limit is meant for waiting behind transactions, so even a limit of zero allows a short wait for load.
		limit += admission.MinWait
	}
	var waiting context.Context
	waiting, w.cancel = context.WithTimeout(ctx, limit)
	w.grant, err = q.gate.Acquire(waiting, weight)
	waited := time.Since(began)
	w.limit = max(w.limit-waited, 0)
	if q.blocked() {
		w.grant.Release()
	}
	switch {
	case err == nil || ctx.Err() != nil || waiting.Err() == nil:
		return err
	case q.holder() != 0 || waited < admission.MinWait:
		return nil // The log answers at once: with a lock timeout, or with the stored result of an idempotency key.
	}
	return sqltx.ErrLockTimeout
}

// holder returns the id of the transaction or slow statement that holds the write lock, or zero.
func (q *sqlQueue) holder() uint64 { return q.store.SQLTransactions().Holder(0).ID }

// blocked reports whether the write lock is still held by a holder that has had it for longHold.
func (q *sqlQueue) blocked() bool {
	blocker := q.blocker.Load()
	return blocker != 0 && blocker == q.holder()
}

// newWaiter returns a random, odd id under which this node waits for the result of a queued request;
// see record.Header.Waiter. The even ids belong to sqltx.NewPause.
func newWaiter() uint64 { return rand.Uint64() | 1 }

// submit replicates a request that may be queued for the SQL write lock, and waits for its final result. waiter is
// the id in the request's header. If the request has to wait for long behind one holder of the lock, submit
// releases grant, which may be nil.
func (q *sqlQueue) submit(
	ctx context.Context, waiter uint64, request []byte, grant *admission.Grant,
) (record.Result, error) {
	result, forget := q.store.SQLWaiters().Expect(waiter)
	defer forget()
	res, err := q.replicate(ctx, request)
	if err != nil || res.Kind != record.KindQueued {
		return res, err
	}
	if encoded, ok := q.await(ctx, result, grant); ok {
		return decodeResult(q.log, encoded)
	}
	// If the caller has canceled, remove its request from the queue. Otherwise the request might later begin a
	// transaction that holds the write lock although no client uses it.
	if errors.Is(ctx.Err(), context.Canceled) {
		q.advance(context.WithoutCancel(ctx), &record.SQLAdvance{Withdraw: waiter})
	}
	return record.Result{}, fault.New(fault.Timeout, "the request ended before its outcome was known. "+
		"A long statement goes on, as kissvdb status shows; with Kiss-Statement-Timeout, a request waits for it")
}

// await waits for the result of a queued request. Meanwhile it watches the holders of the write lock, so that the
// requests that wait for admission are neither refused nor held back because of a transaction or a long statement.
func (q *sqlQueue) await(ctx context.Context, result <-chan []byte, grant *admission.Grant) (encoded []byte, ok bool) {
	var tick <-chan time.Time
	if grant != nil {
		ticker := time.NewTicker(longHold)
		defer ticker.Stop()
		tick = ticker.C
	}
	holder := q.store.SQLTransactions().Holder(0)
	if holder.IsTransaction {
		q.gate.Excuse()
		defer q.gate.Excuse()
	}
	for {
		if tick != nil && q.blocked() {
			q.gate.Excuse()
			grant.Release()
			tick = nil
		}
		select {
		case encoded, ok = <-result:
			return encoded, ok
		case <-q.replica.Halter.Context().Done():
			return nil, false
		case <-ctx.Done():
			return nil, false
		case <-tick:
		}
		previous := holder.ID
		if holder.ID = q.holder(); holder.ID != 0 && holder.ID == previous {
			q.blocker.Store(holder.ID)
		}
	}
}
