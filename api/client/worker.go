package client

import (
	"context"
	"errors"
	"time"
)

// The delay after which [Queue.Work] retries a job doubles with each attempt.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 5 * time.Minute
)

// Work calls handle for one job after another, until ctx is done or the store fails, and
// returns the reason. Call it from several goroutines to work in parallel.
//
// If the callback returns nil, the job is acknowledged. Otherwise the job is retried after a delay, which
// starts at one second and doubles with each attempt, up to five minutes. Work keeps extending the claim while
// the callback runs, so the timeout only determines how long a job is delayed if its worker dies.
//
// The callback's context is canceled when ctx ends. It is also canceled, with the cause [ErrClaimLost], when
// the claim is lost. If ctx has ended and the callback returns ctx.Err(), the job is due again at once, and the
// attempt does not count.
//
// Each job keeps the user who has claimed it. Between jobs, Work follows [Config.Token] to another user.
//
// Work acknowledges a job and claims the next in one request, which halves the requests
// of a loop over [Queue.Claim] and [Job.Ack].
func (q *Queue) Work(ctx context.Context, timeout time.Duration, handle func(context.Context, *Job) error) error {
	if timeout < minLease {
		return newError(ErrInvalidArgument, "a worker needs a timeout of at least %v", minLease)
	}
	for {
		kept := q.keepUser()
		job, err := kept.TryClaim(ctx, timeout)
		if err != nil {
			return err
		}
		if job == nil {
			job, err = kept.await(ctx, timeout)
		}
		superseded := func() bool { return kept.client.supersededIn(q.client) }
		for job != nil && err == nil {
			result := job.run(ctx, timeout, handle)
			job, err = kept.advance(ctx, job, result, timeout, superseded())
		}
		if errors.Is(err, ErrUnauthorized) && superseded() {
			continue
		}
		if err != nil {
			return err
		}
	}
}

// run calls the handle callback for j. While the callback runs, it extends the claim on the job at
// intervals of timeout/3.
func (j *Job) run(ctx context.Context, timeout time.Duration, handle func(context.Context, *Job) error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	working, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	// The callback may keep running after ctx has ended, so extend the claim with a context that outlives ctx.
	claimed, release := context.WithCancel(context.WithoutCancel(ctx))
	extended := make(chan struct{})
	timer := time.AfterFunc(timeout/3, func() {
		defer close(extended)
		// Let an extension in flight finish, because acknowledging or retrying the job depends on its
		// result.
		graced, cancel := withGrace(claimed)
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

// advance acknowledges or retries job, depending on the handler's result. Unless last is set, it claims the next job.
func (q *Queue) advance(ctx context.Context, job *Job, result error, timeout time.Duration, last bool) (*Job, error) {
	graced, cancel := withGrace(ctx)
	defer cancel()
	var err error
	switch {
	case job.isSettled(): // The handler has acknowledged or retried the job itself.
	case ctx.Err() != nil && errors.Is(result, ctx.Err()): // The job was interrupted and has not failed.
		err = job.revoke(graced, dueAfter(0))
	case result != nil:
		q.client.core.log.Warn("a job failed", "queue", q.name, "id", job.ID, "attempts", job.Attempts, "error", result)
		err = job.Retry(graced, min(minRetryDelay<<min(max(job.Attempts-1, 0), 10), maxRetryDelay))
	case ctx.Err() != nil || last:
		err = job.Ack(graced)
	default:
		var tx Tx
		tx.Ack(job)
		next := tx.UpdateDocuments(q.name, claimUpdate(dueJobs(), timeout, newClaimID()))
		err = job.commitAck(graced, &tx)
		if err == nil {
			return q.admitOrAwait(ctx, next.Documents, timeout)
		}
		if isUnclaimable(err) {
			err = job.Ack(graced)
		}
	}
	if errors.Is(err, ErrClaimLost) {
		q.warn(err)
	} else if err != nil {
		return nil, gracedError(ctx, err)
	}
	if last {
		return nil, nil
	}
	return q.Claim(ctx, timeout)
}

// admitOrAwait turns the documents that a claim request has returned into a Job. If there is no such
// document, or its job must not run, admitOrAwait waits for the next job, as [Queue.Claim] does.
func (q *Queue) admitOrAwait(ctx context.Context, claimed []Document, timeout time.Duration) (*Job, error) {
	if len(claimed) == 0 {
		return q.await(ctx, timeout)
	}
	graced, cancel := withGrace(ctx)
	defer cancel()
	if job, err := q.admit(graced, claimed[0]); job != nil || err != nil {
		return job, gracedError(ctx, err)
	}
	return q.Claim(ctx, timeout)
}
