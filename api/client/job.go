package client

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"
)

// A Job is a claim on a job of a [Queue]. Settle it with [Job.Ack], [Tx.Ack] or [Job.Retry].
// Its methods fail with [ErrClaimLost] if the job has been claimed or pushed again, deleted or
// settled. The worker may change its document, except for "due", "attempts" and "_claim". The
// methods are safe for concurrent use.
type Job struct {
	ID       string
	Payload  json.RawMessage
	Attempts int // number of claims, including this one

	queue *Queue

	mu       sync.Mutex // held during updates
	held     Filter     // matches the document while this claim lasts
	revision uint64     // of the last update
	settled  bool
}

// observe records the document that the claim, or an update under it, has left, and returns its
// fields. The id of the claim does not suffice to recognize it: workers of version 0.3 leave that
// as it is.
func (j *Job) observe(doc Document) map[string]json.RawMessage {
	j.revision = doc.Revision
	var fields map[string]json.RawMessage
	if doc.Decode(&fields) != nil {
		return nil // the token may not read it
	}
	j.held = Filter{
		"$id": j.ID, "attempts": fields["attempts"], "due": fields["due"], claimField: Filter{"$exists": false},
	}
	if id, ok := fields[claimField]; ok {
		j.held[claimField] = id
	}
	return fields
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

// commitAck commits a transaction whose only precondition is that of [Tx.Ack].
func (j *Job) commitAck(ctx context.Context, tx *Tx) error {
	if j.isSettled() {
		return j.lost()
	}
	err := j.queue.client.Commit(ctx, tx)
	if errors.Is(err, ErrRevisionMismatch) {
		return j.lost()
	}
	return err
}

// txAck is the delete that acknowledges a job.
type txAck struct {
	Op         string `json:"op"`
	Collection string `json:"collection"`
	ID         string `json:"id"`
	IfRevision uint64 `json:"if_revision"`

	job *Job
}

// Ack acknowledges a job together with the other operations, so that they take effect once
// per job. If the claim is lost, the transaction fails with [ErrRevisionMismatch]. With
// [Client.WithKey], it also does if the job's document has changed since the last extension.
func (tx *Tx) Ack(j *Job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ack := &txAck{Op: "doc.delete", Collection: j.queue.name, ID: j.ID, IfRevision: j.revision, job: j}
	tx.add(ack, ack)
}

// refusedAck returns the acknowledgment whose revision has caused err, or nil.
func (tx *Tx) refusedAck(err error) *txAck {
	refused, ok := errors.AsType[*Error](err)
	if !ok || refused.Code != ErrRevisionMismatch || refused.Operation < 0 || refused.Operation >= len(tx.operations) {
		return nil
	}
	ack, _ := tx.operations[refused.Operation].(*txAck)
	return ack
}

// refresh takes over the current revision if the job was changed under its claim, and reports
// whether it was.
func (a *txAck) refresh(ctx context.Context) (changed bool, err error) {
	revision, err := a.job.update(ctx, Update{Add: map[string]any{"attempts": 0}}, false)
	if errors.Is(err, ErrClaimLost) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	changed = revision > a.IfRevision+1 // otherwise the transaction itself changes the job
	a.IfRevision = revision
	return changed, nil
}

func (j *Job) markSettled() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.settled = true
}

func (j *Job) isSettled() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.settled
}

// Retry gives the job back, to be due after delay. After its last attempt, it becomes a
// dead letter instead.
func (j *Job) Retry(ctx context.Context, delay time.Duration) error {
	if limit := j.queue.maxAttempts; limit > 0 && j.Attempts >= limit {
		return bury(ctx, j.settle)
	}
	return j.settle(ctx, dueAfter(delay))
}

// Extend makes the claim last for timeout from now.
func (j *Job) Extend(ctx context.Context, timeout time.Duration) error {
	_, err := j.update(ctx, dueAfter(timeout), false)
	return err
}

func dueAfter(d time.Duration) Update { return Update{Set: map[string]any{"due": StoreTime(d)}} }

// bury turns a job into a dead letter by calling apply. It leaves out as much of "failed_at" as
// the document has no room for.
func bury(ctx context.Context, apply func(context.Context, Update) error) (err error) {
	for _, set := range []map[string]any{{"failed_at": StoreTime(0)}, {"failed_at": 1}, nil} {
		if err = apply(ctx, Update{Set: set, Unset: []string{"due"}}); !errors.Is(err, ErrPayloadTooLarge) {
			break
		}
	}
	return err
}

// settle ends the claim with u.
func (j *Job) settle(ctx context.Context, u Update) error {
	u.Unset = append(u.Unset, claimField)
	_, err := j.update(ctx, u, true)
	return err
}

// revoke is settle, but does not count this claim as an attempt.
func (j *Job) revoke(ctx context.Context, u Update) error {
	u.Add = map[string]any{"attempts": -1}
	return j.settle(ctx, u)
}

// update changes the job on condition that this claim lasts, and returns its revision.
func (j *Job) update(ctx context.Context, u Update, settles bool) (revision uint64, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.settled {
		return 0, j.lost()
	}
	u.Filter = j.held
	updated, err := j.queue.jobs().UpdateMatching(ctx, u)
	if errors.Is(err, ErrUnknownOutcome) {
		j.held["due"] = Filter{"$exists": true}
	}
	switch {
	case err != nil:
		return 0, err
	case len(updated) == 0:
		return 0, j.lost()
	case settles: // it keeps a revision that Tx.Ack cannot use
		j.settled = true
	default:
		j.observe(updated[0])
	}
	return j.revision, nil
}

func (j *Job) lost() error {
	return newError(ErrClaimLost, "job %s of %s has been claimed again, deleted or settled", j.ID, j.queue.name)
}
