package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

// The delay after which [Queue.Work] retries a job doubles with each attempt.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 5 * time.Minute
)

// A Job is a claim on a job of a [Queue]. Settle it with [Job.Ack], [Tx.Ack] or [Job.Retry].
// Its methods fail with [ErrClaimLost] if the job has been claimed again, deleted or
// settled. They are safe for concurrent use.
type Job struct {
	ID       string
	Payload  json.RawMessage
	Attempts int // number of claims, including this one

	queue *Queue

	mu       sync.Mutex // held during writes
	revision uint64
	settled  bool
}

func (q *Queue) decodeJob(doc Document) (*Job, error) {
	var w struct {
		Payload  json.RawMessage `json:"payload"`
		Attempts int             `json:"attempts"`
	}
	if err := doc.Decode(&w); err != nil {
		return nil, fmt.Errorf("client: job %s of %s: %w", doc.ID, q.name, err)
	}
	return &Job{ID: doc.ID, Payload: w.Payload, Attempts: w.Attempts, queue: q, revision: doc.Revision}, nil
}

// Decode unmarshals the job's Payload, as json.Unmarshal does.
func (j *Job) Decode(into any) error { return json.Unmarshal(j.Payload, into) }

// Ack deletes the job because it is done. Of all claims on a job, only one can succeed
// in this.
func (j *Job) Ack(ctx context.Context) error {
	var tx Tx
	tx.Ack(j)
	return j.commitAck(ctx, &tx)
}

// Ack acknowledges a job together with the other operations, so that they take effect once
// per job. If the claim is lost, the transaction fails with [ErrRevisionMismatch]. Do not
// extend the claim between Ack and Commit.
func (tx *Tx) Ack(j *Job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	tx.DeleteDocument(j.queue.name, j.ID, IfRevision(j.revision))
}

// commitAck commits a transaction whose only precondition is that of [Tx.Ack].
func (j *Job) commitAck(ctx context.Context, tx *Tx) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.settled {
		return j.lost()
	}
	err := j.queue.client.Commit(ctx, tx)
	if errors.Is(err, ErrRevisionMismatch) {
		return j.lost()
	}
	j.settled = err == nil
	return err
}

// Retry gives the job back, to be due after delay. After its last attempt, it becomes a
// dead letter instead.
func (j *Job) Retry(ctx context.Context, delay time.Duration) error {
	if limit := j.queue.maxAttempts; limit > 0 && j.Attempts >= limit {
		return j.update(ctx, deadLetter(), true)
	}
	return j.update(ctx, dueAfter(delay), true)
}

// Extend makes the claim last for timeout from now.
func (j *Job) Extend(ctx context.Context, timeout time.Duration) error {
	return j.update(ctx, dueAfter(timeout), false)
}

func dueAfter(d time.Duration) Update { return Update{Set: map[string]any{"due": StoreTime(d)}} }

func deadLetter() Update {
	return Update{Unset: []string{"due"}, Set: map[string]any{"failed_at": StoreTime(0)}}
}

// revoke settles the job with u, and does not count this claim as an attempt.
func (j *Job) revoke(ctx context.Context, u Update) error {
	u.Add = map[string]any{"attempts": -1}
	return j.update(ctx, u, true)
}

// update changes the job on condition that this claim is its latest.
func (j *Job) update(ctx context.Context, u Update, settles bool) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.settled {
		return j.lost()
	}
	u.Filter = Filter{"$id": j.ID, "attempts": j.Attempts, "due": Filter{"$exists": true}}
	updated, err := j.queue.client.Documents(j.queue.name).UpdateMatching(ctx, u)
	if err != nil {
		return err
	}
	if len(updated) == 0 {
		return j.lost()
	}
	if j.settled = settles; !settles { // a settled job keeps a revision that Tx.Ack cannot use
		j.revision = updated[0].Revision
	}
	return nil
}

func (j *Job) lost() error {
	return newError(ErrClaimLost, "job %s of %s has been claimed again, deleted or settled", j.ID, j.queue.name)
}

// Work calls handle for one job after another, until ctx is done or the store fails, and
// returns the reason. Call it from several goroutines to work in parallel.
//
// If handle returns nil, the job is acknowledged. Otherwise it is retried after a second,
// doubled for each further attempt up to five minutes. While handle runs, the claim is
// extended, so timeout only determines how long the job of a dead worker is delayed. The
// context of handle is canceled with ctx, or with the cause [ErrClaimLost]. If handle
// then returns the error of ctx, the job is due again at once, and the attempt does not count.
//
// Work acknowledges a job and claims the next in one request, which halves the requests
// of a loop over [Queue.Claim] and [Job.Ack].
func (q *Queue) Work(ctx context.Context, timeout time.Duration, handle func(context.Context, *Job) error) error {
	if timeout < minLease {
		return newError(ErrInvalidArgument, "a worker needs a timeout of at least %v", minLease)
	}
	job, err := q.Claim(ctx, timeout)
	for err == nil {
		job, err = q.advance(ctx, job, job.run(ctx, timeout, handle), timeout)
	}
	return err
}

// run calls handle, and extends the claim three times per timeout in the meantime.
func (j *Job) run(ctx context.Context, timeout time.Duration, handle func(context.Context, *Job) error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	working, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	claimed, release := context.WithCancel(context.WithoutCancel(ctx)) // handle may outlast ctx
	extended := make(chan struct{})
	timer := time.AfterFunc(timeout/3, func() {
		defer close(extended)
		graced, cancel := withGrace(claimed) // the acknowledgment needs the new revision
		defer cancel()
		for more := true; more; more = sleep(claimed, timeout/3) {
			if err := j.Extend(graced, timeout); errors.Is(err, ErrClaimLost) {
				abort(err)
				return
			}
		}
	})
	defer func() {
		release()
		if !timer.Stop() {
			<-extended
		}
	}()
	return handle(working, j)
}

// advance settles a job according to the result of its handler, and claims the next.
func (q *Queue) advance(ctx context.Context, job *Job, result error, timeout time.Duration) (*Job, error) {
	graced, cancel := withGrace(ctx)
	defer cancel()
	var err error
	switch {
	case ctx.Err() != nil && errors.Is(result, ctx.Err()): // interrupted, not failed
		err = job.revoke(graced, dueAfter(0))
	case result != nil:
		q.client.core.log.Warn("a job failed", "queue", q.name, "id", job.ID, "attempts", job.Attempts, "error", result)
		err = job.Retry(graced, min(minRetryDelay<<min(max(job.Attempts-1, 0), 10), maxRetryDelay))
	case ctx.Err() != nil:
		err = job.Ack(graced)
	default:
		var tx Tx
		tx.Ack(job)
		next := tx.UpdateDocuments(q.name, claiming(timeout))
		if err = job.commitAck(graced, &tx); err != nil {
			break
		}
		if len(next.Documents) == 0 {
			return q.await(ctx, timeout)
		}
		if job, err = q.admit(graced, next.Documents[0]); job != nil {
			return job, nil
		}
	}
	if err != nil && !errors.Is(err, ErrClaimLost) {
		return nil, gracedError(ctx, err)
	}
	return q.Claim(ctx, timeout)
}
