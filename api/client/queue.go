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

// maxClaimBackoff limits the pause between claims of a job that seems due, but is not given out.
const maxClaimBackoff = 30 * time.Second

// A Queue is a collection of jobs. Each job is given to one worker at a time, in the order
// in which they become due, until a worker acknowledges it. It is safe for concurrent use.
//
// A job is the document {"payload", "due", "attempts"}, for clients in all languages. A
// dead letter has "failed_at" in place of "due". A job that cannot be claimed, because its
// "attempts" is no whole number or its document has no room for "due", becomes one too.
type Queue struct {
	client      *Client // without an idempotency key
	pushKey     string  // the idempotency key of the caller
	name        string
	maxAttempts int
	onWarning   *func(error) // a pointer keeps Queue comparable; nil = log
}

// A QueueOption configures a Queue: [MaxAttempts], [OnWarning].
type QueueOption func(*Queue)

// MaxAttempts turns a job into a dead letter once n of its claims have failed or timed
// out. Workers apply the limit, so give all of them the same. Zero means no limit.
func MaxAttempts(n int) QueueOption { return func(q *Queue) { q.maxAttempts = n } }

// OnWarning calls warn, instead of Config.Logger, with each problem that does not stop a worker: a
// claim has set a job aside as a dead letter, or [Queue.Work] could not settle a job because its
// claim was lost. The error names the job.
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

func (q *Queue) jobs() Documents { return q.client.Documents(q.name) }

// Push adds a job that is due after delay, and returns its id. payload can be anything
// that json.Marshal accepts. With [Client.WithKey], the key is the id.
func (q *Queue) Push(ctx context.Context, payload any, delay time.Duration) (id string, err error) {
	id = cmp.Or(q.pushKey, uuid7(time.Now()))
	jobs := q.client.WithKey(q.pushKey).Documents(q.name)
	if _, err := jobs.UpdateMatching(ctx, pushing(id, payload, delay)); err != nil {
		return "", err
	}
	return id, nil
}

// Push adds a job to a queue, as [Queue.Push] does, and returns its id.
func (tx *Tx) Push(queue string, payload any, delay time.Duration) (id string) {
	tx.pushed = max(time.Now().UnixMicro(), tx.pushed+1) // ids order jobs that are due together
	id = uuid7(time.UnixMicro(tx.pushed))
	tx.UpdateDocuments(queue, pushing(id, payload, delay))
	return id
}

func pushing(id string, payload any, delay time.Duration) Update {
	set := map[string]any{"payload": Literal(payload), "due": StoreTime(delay), "attempts": 0}
	return Update{Filter: Filter{"$id": id}, Upsert: true, Set: set}
}

// Claim waits until a job is due or ctx is done. It hides the job from other workers for
// timeout. Unless it is acknowledged, retried or extended by then, the job is due again.
func (q *Queue) Claim(ctx context.Context, timeout time.Duration) (*Job, error) {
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

// await claims a job after a claim has found none. Of the waiters of a client, only one at
// a time follows the head of the queue, so a new job causes one claim.
func (q *Queue) await(ctx context.Context, timeout time.Duration) (*Job, error) {
	want := Events{Collection: q.name, Filter: Filter{"due": Filter{"$gte": 0}}, Sort: []string{"due"}, Limit: 1}
	watch, leave := q.client.core.heads.join(q.client, headKey{only: q.client.only, collection: q.name}, want)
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

// untilClaim returns how long to wait before claiming the first job of a queue. backoff is
// zero unless such a claim has found nothing.
//
// The time of an event is that of the store's last write, which may be long ago, so it
// gives the latest moment at which the job is due. The local clock may give an earlier one.
func untilClaim(first *head, backoff time.Duration) time.Duration {
	var fields map[string]json.RawMessage
	if first.ID == "" || first.Decode(&fields) != nil {
		return math.MaxInt64
	}
	ms, _ := strconv.ParseFloat(string(fields["due"]), 64) // a number; out of range it is infinite
	due := time.UnixMilli(int64(min(ms, 1<<53)))
	latest := due.Sub(first.Time) - time.Since(first.received)
	if latest <= 0 {
		return backoff
	}
	return min(latest, max(time.Until(due), backoff))
}
