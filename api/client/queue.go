package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"time"
)

// maxClaimBackoff limits the delay between attempts to claim a job. A worker backs off if it expects a job to
// be due, but its claim request finds no due job.
const maxClaimBackoff = 30 * time.Second

// A Queue is a collection of jobs. Each job is given to one worker at a time, in the order in which the
// jobs become due, until a worker acknowledges it. A Queue is safe for concurrent use.
//
// The clients in all languages store a job as a document with the fields "payload", "due" and "attempts". A job
// that is no longer retried is called a dead letter, and has "failed_at" in place of "due". A job becomes a
// dead letter when it has used up its [MaxAttempts], or when it cannot be claimed. A claim is impossible if
// "attempts" is not an integer, or if updating "due" would make the document too large.
type Queue struct {
	// client is the caller's client with its idempotency key removed.
	client *Client
	// pushKey is the caller's idempotency key, which only Push uses.
	pushKey     string
	name        string
	maxAttempts int
	// onWarning is the callback set by OnWarning, or nil to log warnings. It is a pointer so that Queue
	// stays comparable.
	onWarning *func(error)
}

// A QueueOption configures a Queue: [MaxAttempts], [OnWarning].
type QueueOption func(*Queue)

// MaxAttempts turns a job into a dead letter once n of its claims have failed or timed out. The workers
// enforce the limit, so all workers should use the same value. Zero means no limit.
func MaxAttempts(n int) QueueOption { return func(q *Queue) { q.maxAttempts = n } }

// OnWarning sets a callback for problems that do not stop a worker, which are otherwise logged to
// Config.Logger. There are two such problems: a job was turned into a dead letter while it was being
// claimed, or [Queue.Work] could not acknowledge or retry a job because its claim was lost. The error names
// the job.
func OnWarning(warn func(error)) QueueOption { return func(q *Queue) { q.onWarning = &warn } }

// Queue returns the queue in the named collection of documents.
func (c *Client) Queue(name string, options ...QueueOption) *Queue {
	q := &Queue{client: c.WithKey(""), pushKey: c.key, name: name}
	for _, option := range options {
		option(q)
	}
	return q
}

func (q *Queue) warn(err error) {
	if q.onWarning == nil {
		q.client.core.log.Warn("a job needs attention", "error", err)
		return
	}
	(*q.onWarning)(err)
}

// keepUser returns a queue whose claims and jobs act for the current user.
func (q *Queue) keepUser() *Queue {
	kept := *q
	kept.client = q.client.KeepUser()
	return &kept
}

func (q *Queue) jobs() Documents { return q.client.Documents(q.name) }

// Push adds a job that becomes due after the given delay, and returns its id. payload can be anything that
// json.Marshal accepts. With [Client.WithKey], the idempotency key is also used as the job's id.
func (q *Queue) Push(ctx context.Context, payload any, delay time.Duration) (id string, err error) {
	id = cmp.Or(q.pushKey, uuid7(time.Now()))
	jobs := q.client.WithKey(q.pushKey).Documents(q.name)
	if _, err := jobs.UpdateMatching(ctx, pushUpdate(id, payload, delay)); err != nil {
		return "", err
	}
	return id, nil
}

// Push adds a job to a queue, as [Queue.Push] does, and returns its id.
func (tx *Tx) Push(queue string, payload any, delay time.Duration) (id string) {
	// Ids must increase, because they order jobs that are due at the same time.
	tx.pushed = max(time.Now().UnixMicro(), tx.pushed+1)
	id = uuid7(time.UnixMicro(tx.pushed))
	tx.UpdateDocuments(queue, pushUpdate(id, payload, delay))
	return id
}

func pushUpdate(id string, payload any, delay time.Duration) Update {
	set := map[string]any{"payload": Literal(payload), "due": StoreTime(delay), "attempts": 0}
	return Update{Filter: Filter{"$id": id}, Upsert: true, Set: set}
}

// Claim waits until a job is due or ctx is done. The returned job is hidden from other workers until the
// timeout has elapsed. Unless it is acknowledged, retried or extended by then, the job becomes due again.
func (q *Queue) Claim(ctx context.Context, timeout time.Duration) (*Job, error) {
	q = q.keepUser()
	if job, err := q.TryClaim(ctx, timeout); job != nil || err != nil {
		return job, err
	}
	return q.await(ctx, timeout)
}

// TryClaim is like [Queue.Claim], but returns a nil Job if none is due.
func (q *Queue) TryClaim(ctx context.Context, timeout time.Duration) (*Job, error) {
	if timeout < time.Millisecond || q.maxAttempts < 0 {
		return nil, newError(ErrInvalidArgument,
			"a claim needs a timeout of at least 1ms, and MaxAttempts must not be negative")
	}
	q = q.keepUser()
	graced, cancel := withGrace(ctx)
	defer cancel()
	for ctx.Err() == nil {
		job, err := q.claimFirst(graced, timeout)
		if errors.Is(err, errNoneDue) {
			return nil, nil
		}
		if job != nil || err != nil {
			return job, gracedError(ctx, err)
		}
	}
	return nil, ctx.Err()
}

// await waits until a job is due and claims it. It is called after a claim request has found no job. If several
// goroutines wait for the same queue through one client, they take turns, so that a new job triggers only one
// claim request.
func (q *Queue) await(ctx context.Context, timeout time.Duration) (*Job, error) {
	want := Events{Collection: q.name, Filter: Filter{"due": Filter{"$gte": 0}}, Sort: []string{"due"}, Limit: 1}
	watch, leave := q.client.core.heads.join(q.client, q.client.headKey(q.name, ""), want)
	defer leave()
	select {
	case watch.turn <- struct{}{}:
		defer func() { <-watch.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	timer := time.NewTimer(math.MaxInt64)
	defer timer.Stop()
	for backoff := time.Duration(0); ; {
		first := watch.current.Load()
		if first.err != nil {
			return nil, first.err
		}
		timer.Reset(untilClaim(first, backoff))
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-first.outdated:
			backoff = 0
		case <-timer.C:
			if job, err := q.TryClaim(ctx, timeout); job != nil || err != nil {
				return job, err
			}
			backoff = min(max(2*backoff, minBackoff), maxClaimBackoff)
		}
	}
}

// untilClaim returns how long to wait before trying to claim the given job, which is the next job of its
// queue. backoff is zero unless an earlier attempt to claim it has found no due job.
//
// Jobs become due by the store's clock, which the client cannot read. untilClaim therefore estimates the wait
// in two ways, and uses the shorter result. One estimate uses the local clock. The other uses first.Time, the
// time of the store's last write. That write may be long ago, so this estimate is only an upper bound.
func untilClaim(first *head, backoff time.Duration) time.Duration {
	var fields map[string]json.RawMessage
	if first.ID == "" || first.Decode(&fields) != nil {
		return math.MaxInt64
	}
	// The error can be ignored: only jobs with a numeric "due" are watched, and a number that is out of
	// range parses as infinity.
	ms, _ := strconv.ParseFloat(string(fields["due"]), 64)
	due := time.UnixMilli(int64(min(ms, 1<<53)))
	latest := due.Sub(first.Time) - time.Since(first.received)
	if latest <= 0 {
		return backoff
	}
	return min(latest, max(time.Until(due), backoff))
}
