package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
)

const (
	counters = 2
	// lease is the TTL of the lock and the timeout of job claims. Many injected faults last longer, so
	// locks and claims do expire during a run.
	lease = time.Second
	// coordinationPause is a coordinator's minimum pause between two writes.
	coordinationPause = 10 * time.Millisecond
)

// add adds to a random counter. The amount is unique, so that it identifies the operation.
func (w *worker) add(ctx context.Context) error {
	w.writes++
	a := &check.Add{
		Name: fmt.Sprint(check.CounterPrefix, w.random.IntN(counters)),
		By:   int64(w.writes)*1000 + int64(w.id),
	}
	if w.random.IntN(2) == 0 {
		a.By = -a.By
	}
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Add: a}
	offset, err := w.api.add(ctx, a)
	return w.record(&op, offset, err)
}

func (d *httpClient) add(ctx context.Context, a *check.Add) (uint64, error) {
	var out struct{ Value int64 }
	offset, err := d.node().Do(ctx, http.MethodPost, "/v1/state/"+a.Name+"/add", object{"by": a.By}, &out)
	a.Sum = out.Value
	return offset, err
}

func (d goClient) add(ctx context.Context, a *check.Add) (uint64, error) {
	counter, err := d.Add(ctx, a.Name, a.By)
	a.Sum = counter.Value
	return d.Offset(), err
}

// coordinator is a worker that tests the Go client's lock, its queue, or its combining of concurrent calls.
type coordinator struct {
	worker
	client *client.Client
	// commits is a client session that is used only for transactions. A session remembers the highest offset
	// that it has seen, so this session's offset is always the offset of the coordinator's last commit.
	commits goClient
	// restores points to the cluster's count of restores.
	restores *atomic.Int32
}

func (r *run) coordinator(id int) (*coordinator, error) {
	c, err := r.client(apiKey)
	if err != nil {
		return nil, err
	}
	commits := goClient{c.Session(prepared)}
	return &coordinator{client: c, commits: commits, restores: &r.cluster.restores, worker: worker{
		id: id, api: commits, history: r.history,
		random: rand.New(rand.NewPCG(r.Seed, uint64(id))), workload: r.Workload,
	}}, nil
}

// roles returns the role of each coordinator: two lock holders, one producer and two consumers of jobs, and
// one sender of concurrent calls. A role is a function that the coordinator calls repeatedly.
func (w workload) roles() []func(*coordinator, context.Context) error {
	if !w.Coordinated {
		return nil
	}
	return []func(*coordinator, context.Context) error{
		(*coordinator).hold, (*coordinator).hold,
		(*coordinator).produce, (*coordinator).consume, (*coordinator).consume,
		(*coordinator).burst,
	}
}

// coordinate creates a coordinator with the given id, and calls role repeatedly until ctx is done.
func (r *run) coordinate(ctx context.Context, id int, role func(*coordinator, context.Context) error) error {
	c, err := r.coordinator(id)
	if err != nil {
		return err
	}
	defer c.client.Close()
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, requestTimeout)
		err := role(c, once)
		cancel()
		if err != nil {
			return fmt.Errorf("client %d: %w", id, err)
		}
		c.pause()
	}
	return nil
}

func (c *coordinator) pause() { time.Sleep(coordinationPause + 2*c.think()) }

// tolerate returns nil if an injected fault may have caused err, and err otherwise.
func (c *coordinator) tolerate(err error) error {
	if err == nil || errors.Is(err, client.ErrLockLost) || errors.Is(err, client.ErrClaimLost) {
		return nil
	}
	_, err = c.commits.outcome(err)
	return err
}

// commit adds a put of key to tx, commits tx, and records the put in the history.
func (c *coordinator) commit(ctx context.Context, tx *client.Tx, key string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	tx.Put(key, json.RawMessage(text))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	op := check.Op{
		Client: c.id, Call: c.history.Now(), Outcome: check.Done,
		Writes: []check.Write{{Name: key, Value: string(text)}},
	}
	if err = c.commits.Commit(ctx, tx); errors.Is(err, client.ErrRevisionMismatch) {
		// The transaction was refused because the client has lost its lock or its claim on the job. The
		// checker verifies the condition of each Refused write, but a check.Write cannot express this
		// condition. Record the outcome Never, which only says that nothing was written.
		op.Outcome = check.Never
		c.history.Add(op)
		return nil
	}
	return c.record(&op, c.commits.Offset(), err)
}

// hold acquires the lock, writes a few times on condition that it holds the lock, and releases it. It then
// attempts one more such write, like a holder that was paused and has not noticed the loss of its lock. By
// then another client might hold the lock.
func (c *coordinator) hold(ctx context.Context) error {
	lock, err := c.client.Lock(ctx, "leader", lease)
	if err != nil {
		return c.tolerate(err)
	}
	fence := check.Fence{Token: lock.Token(), Holder: c.unique()}
	write := func() error {
		c.pause()
		var tx client.Tx
		tx.CheckLock(lock)
		fence.Write++
		return c.commit(ctx, &tx, check.Fenced, fence)
	}
	for range 1 + c.random.IntN(3) {
		err = errors.Join(err, write())
	}
	return errors.Join(err, c.tolerate(lock.Unlock(context.WithoutCancel(ctx))), write())
}

// produce pushes a job. It pauses first, so that the consumers keep up.
func (c *coordinator) produce(ctx context.Context) error {
	c.pause()
	var tx client.Tx
	payload := c.unique()
	tx.Push(check.Queue, payload, choose(c.random, 0, 0, lease/4))
	return c.commit(ctx, &tx, check.Pushed, check.Receipt{Payload: payload, Write: payload})
}

// consume claims a job and usually acknowledges it.
func (c *coordinator) consume(ctx context.Context) error {
	// Sometimes use a claim that expires almost at once, so that both consumers can get the same job.
	timeout := choose(c.random, lease, lease, time.Millisecond)
	job, err := c.client.Queue(check.Queue).Claim(ctx, timeout)
	if err != nil {
		return c.tolerate(err)
	}
	c.pause()
	switch c.random.IntN(10) {
	// Abandon the job, as if the worker had died.
	case 0:
		return nil
	case 1:
		return c.tolerate(job.Retry(ctx, 0))
	case 2:
		if err := c.tolerate(job.Extend(ctx, lease)); err != nil {
			return err
		}
	}
	return c.acknowledge(ctx, job)
}

func (c *coordinator) acknowledge(ctx context.Context, job *client.Job) error {
	receipt := check.Receipt{Write: c.unique()}
	if err := job.Decode(&receipt.Payload); err != nil {
		return err
	}
	var tx client.Tx
	tx.Ack(job)
	return c.commit(ctx, &tx, check.Acked, receipt)
}

// drainQueue acknowledges the jobs that remain after the last fault. There may be any number of jobs, so it
// times out only if the queue stops shrinking.
func (r *run) drainQueue(id int) error {
	c, err := r.coordinator(id)
	if err != nil {
		return err
	}
	defer c.client.Close()
	for left := math.MaxInt; left > 0 && err == nil; {
		err = eventually(recoveryTimeout, "the queue to shrink", func(ctx context.Context) error {
			job, err := c.client.Queue(check.Queue).TryClaim(ctx, lease)
			if job != nil {
				r.fail(c.acknowledge(ctx, job))
			}
			n, countErr := c.client.Linearizable().Documents(check.Queue).Count(ctx, nil)
			if countErr != nil || n >= left {
				return errors.Join(fmt.Errorf("%d jobs are left", left), err, countErr)
			}
			left = n
			return nil
		})
	}
	return err
}
