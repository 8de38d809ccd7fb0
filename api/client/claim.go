package client

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

const (
	// claimField is the field of a job's document that holds the id of the latest claim.
	claimField = "_claim"
	// maxExactInteger is the largest attempt count that the clients in all languages can represent exactly.
	maxExactInteger = 1<<53 - 1
)

var errNoneDue = errors.New("no job is due")

// newClaimID returns a random 64-bit id for a worker's claim on a job. The id is kept short so that jobs
// can still be claimed when the store is full and accepts only small updates.
func newClaimID() string {
	var id [8]byte
	rand.Read(id[:]) // Read never fails.
	return base64.RawURLEncoding.EncodeToString(id[:])
}

func dueJobs() Filter { return Filter{"due": Filter{"$lte": StoreTime(0)}} }

// claimUpdate returns an update that claims one job: among the jobs that match the given filter, the job
// with the earliest due time. The claim lasts for timeout. id identifies the claim and may be empty.
func claimUpdate(jobs Filter, timeout time.Duration, id string) Update {
	u := dueAfter(timeout)
	u.Filter, u.Sort, u.Add = jobs, []string{"due"}, map[string]any{"attempts": 1}
	if id != "" {
		u.Set[claimField] = id
	}
	return u
}

// isUnclaimable reports whether err means that a job's document cannot be updated to record a claim,
// because its "attempts" field cannot be incremented or the document would become too large.
func isUnclaimable(err error) bool {
	return errors.Is(err, ErrWrongType) || errors.Is(err, ErrOutOfRange) || errors.Is(err, ErrPayloadTooLarge)
}

// claimFirst claims the job that has been due the longest, or fails with errNoneDue. It returns a nil job
// if that job became a dead letter or was taken by another worker.
func (q *Queue) claimFirst(ctx context.Context, timeout time.Duration) (*Job, error) {
	first, err := q.updateOne(ctx, claimUpdate(dueJobs(), timeout, newClaimID()))
	if err == nil {
		return q.admit(ctx, first)
	}
	if !isUnclaimable(err) {
		return nil, err
	}
	// The error does not say which job could not be claimed. Find its id with an update that selects the
	// same job but does not make its document larger.
	first, err = q.updateOne(ctx, Update{Filter: dueJobs(), Sort: []string{"due"}, Unset: []string{claimField}})
	if err != nil {
		return nil, fmt.Errorf("client: cannot find the next due job in %s: %w", q.name, err)
	}
	job, err := q.claimOrSetAside(ctx, first.ID, timeout)
	if errors.Is(err, errNoneDue) {
		return nil, nil
	}
	return job, err
}

// claimOrSetAside claims the job with the given id. If adding a claim id would make the job's document too
// large, it claims the job without a claim id. If the job cannot be claimed at all, it turns the job into a
// dead letter, which is never retried, and returns nil.
func (q *Queue) claimOrSetAside(ctx context.Context, id string, timeout time.Duration) (*Job, error) {
	job := dueJobs()
	job["$id"] = id
	claimed, refusal := q.updateOne(ctx, claimUpdate(job, timeout, newClaimID()))
	if errors.Is(refusal, ErrPayloadTooLarge) {
		claimed, refusal = q.updateOne(ctx, claimUpdate(job, timeout, ""))
	}
	if refusal == nil {
		return q.admit(ctx, claimed)
	}
	if !isUnclaimable(refusal) {
		return nil, refusal
	}
	return nil, q.setAside(ctx, id, refusal, func(ctx context.Context, u Update) error {
		u.Filter = job
		_, err := q.updateOne(ctx, u)
		return err
	})
}

// updateOne applies u and returns the changed job, or errNoneDue if no job matched.
func (q *Queue) updateOne(ctx context.Context, u Update) (Document, error) {
	updated, err := q.jobs().UpdateMatching(ctx, u)
	if err != nil {
		return Document{}, err
	}
	if len(updated) == 0 {
		return Document{}, errNoneDue
	}
	return updated[0], nil
}

// admit returns the Job for a document that has just been claimed. If the attempt count is invalid or over
// the limit, admit turns the job into a dead letter and returns nil.
func (q *Queue) admit(ctx context.Context, doc Document) (*Job, error) {
	job := &Job{ID: doc.ID, queue: q}
	fields := job.observe(doc)
	if fields == nil {
		return nil, newError(ErrForbidden, "the token may not read job %s of %s", doc.ID, q.name)
	}
	// The field is a number, because the claim has just incremented it.
	attempts, _ := strconv.ParseFloat(string(fields["attempts"]), 64)
	var reason error
	switch {
	case attempts != math.Trunc(attempts) || math.Abs(attempts) > maxExactInteger:
		reason = errors.New("its attempt count is not a whole number below 2^53")
	case q.maxAttempts > 0 && attempts > float64(q.maxAttempts):
		reason = errors.New("it has no attempts left")
	default:
		job.Payload, job.Attempts = fields["payload"], int(attempts)
		return job, nil
	}
	if err := q.setAside(ctx, job.ID, reason, job.revoke); !errors.Is(err, ErrClaimLost) {
		return nil, err
	}
	return nil, nil
}

// setAside turns a job into a dead letter and reports reason as a warning.
func (q *Queue) setAside(
	ctx context.Context, id string, reason error, apply func(context.Context, Update) error,
) error {
	if err := bury(ctx, apply); err != nil {
		return fmt.Errorf("client: set aside job %s of %s: %w", id, q.name, err)
	}
	q.warn(fmt.Errorf("job %s of %s is set aside as a dead letter: %w", id, q.name, reason))
	return nil
}
