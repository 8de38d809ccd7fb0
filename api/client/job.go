package client

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"
)

// A Job is a job of a [Queue] that this worker has claimed. The worker must end the claim (settle the job) with
// [Job.Ack], [Tx.Ack] or [Job.Retry]. The worker may change the job's document, except for the fields "due",
// "attempts" and "_claim".
//
// The methods of Job fail with [ErrClaimLost] once the job has been settled, deleted, claimed again or pushed
// again. They are safe for concurrent use.
type Job struct {
	ID       string
	Payload  json.RawMessage
	Attempts int // number of claims, including this one

	queue *Queue

	// mu is held while the job's document is being updated.
	mu sync.Mutex
	// held is a filter that matches the job's document only as long as this claim is valid.
	held Filter
	// revision is the document's revision after the claim or the last update through j.
	revision uint64
	settled  bool
}

// observe updates j from the job's document after a claim or an update, and returns the document's fields.
//
// It rebuilds the filter j.held, which must stop matching once another worker has claimed the job. Comparing
// the claim id is not enough, because workers of version 0.3 claim a job without changing that id. The filter
// therefore compares "attempts" and "due" too.
func (j *Job) observe(doc Document) map[string]json.RawMessage {
	j.revision = doc.Revision
	var fields map[string]json.RawMessage
	if doc.Decode(&fields) != nil {
		return nil // The token is not allowed to read the document.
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

// Ack deletes the job because it is done. If a job has been claimed several times, at most one of the
// claims can acknowledge it.
func (j *Job) Ack(ctx context.Context) error {
	var tx Tx
	tx.Ack(j)
	return j.commitAck(ctx, &tx)
}

// commitAck commits tx, in which the acknowledgment of j must be the only operation with a precondition.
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

// txAck is the transaction operation that acknowledges a job by deleting its document.
type txAck struct {
	Op         string `json:"op"`
	Collection string `json:"collection"`
	ID         string `json:"id"`
	IfRevision uint64 `json:"if_revision"`

	job *Job
}

// Ack acknowledges j as part of tx, so that the other operations of tx take effect only once per job. If the
// claim is lost, the transaction fails with [ErrRevisionMismatch]. If tx is committed by a client from
// [Client.WithKey], it also fails if the job's document has changed since the claim was last extended.
func (tx *Tx) Ack(j *Job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ack := &txAck{Op: "doc.delete", Collection: j.queue.name, ID: j.ID, IfRevision: j.revision, job: j}
	tx.add(ack, ack)
}

// refusedAck returns the acknowledgment in tx whose revision check failed with err, or nil if err has
// another cause.
func (tx *Tx) refusedAck(err error) *txAck {
	refused, ok := errors.AsType[*Error](err)
	if !ok || refused.Code != ErrRevisionMismatch || refused.Operation < 0 || refused.Operation >= len(tx.operations) {
		return nil
	}
	ack, _ := tx.operations[refused.Operation].(*txAck)
	return ack
}

// refresh sets a.IfRevision to the job's current revision, provided that the claim is still valid. It
// reports whether the document had been modified, in which case the transaction should be retried.
func (a *txAck) refresh(ctx context.Context) (changed bool, err error) {
	revision, err := a.job.update(ctx, Update{Add: map[string]any{"attempts": 0}}, false)
	if errors.Is(err, ErrClaimLost) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	// The update above has increased the revision by one. A larger increase means that the document was
	// modified outside the transaction, so a retry with the new revision can succeed. An increase of exactly
	// one means that the transaction itself changes the job before acknowledging it, so a retry would fail too.
	changed = revision > a.IfRevision+1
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

// Retry returns the job to the queue, where it becomes due again after the given delay. If the job has used
// up its [MaxAttempts], it becomes a dead letter instead.
func (j *Job) Retry(ctx context.Context, delay time.Duration) error {
	if limit := j.queue.maxAttempts; limit > 0 && j.Attempts >= limit {
		return bury(ctx, j.settle)
	}
	return j.settle(ctx, dueAfter(delay))
}

// Extend renews the claim, so that it expires after the given timeout, counted from now.
func (j *Job) Extend(ctx context.Context, timeout time.Duration) error {
	_, err := j.update(ctx, dueAfter(timeout), false)
	return err
}

func dueAfter(d time.Duration) Update { return Update{Set: map[string]any{"due": StoreTime(d)}} }

// bury turns a job into a dead letter, which is never retried. The apply callback performs the update. If a
// timestamp in "failed_at" would make the document too large, bury stores the shorter value 1 instead, and
// as a last resort omits the field.
func bury(ctx context.Context, apply func(context.Context, Update) error) (err error) {
	for _, set := range []map[string]any{{"failed_at": StoreTime(0)}, {"failed_at": 1}, nil} {
		if err = apply(ctx, Update{Set: set, Unset: []string{"due"}}); !errors.Is(err, ErrPayloadTooLarge) {
			break
		}
	}
	return err
}

// settle applies u to the job and ends the claim.
func (j *Job) settle(ctx context.Context, u Update) error {
	u.Unset = append(u.Unset, claimField)
	_, err := j.update(ctx, u, true)
	return err
}

// revoke applies u to the job and ends the claim. It also decrements "attempts", so that this claim does not
// count toward MaxAttempts.
func (j *Job) revoke(ctx context.Context, u Update) error {
	u.Add = map[string]any{"attempts": -1}
	return j.settle(ctx, u)
}

// update applies u to the job if this claim is still valid, and returns j.revision. If the "settles"
// argument is true, the update ends the claim.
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
	case settles: // Leave j.revision outdated, so that a later Tx.Ack of this job fails its revision check.
		j.settled = true
	default:
		j.observe(updated[0])
	}
	return j.revision, nil
}

func (j *Job) lost() error {
	return newError(ErrClaimLost, "job %s of %s has been claimed again, deleted or settled", j.ID, j.queue.name)
}
