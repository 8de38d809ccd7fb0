package clients_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// acquired is the result of waiting for a lock.
type acquired struct {
	lock *client.Lock
	err  error
}

// locks runs the calls for locks.
func (c *goDriver) locks(name string, a *args) (any, error) {
	keep := func(lock *client.Lock, err error) (any, error) {
		if err != nil {
			return nil, err
		}
		c.held[a.Name] = lock
		return map[string]any{"token": lock.Token()}, nil
	}
	switch name {
	case "lock":
		ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(millis(a.Timeout), time.Hour))
		defer cancel()
		if a.Try {
			return keep(c.client.TryLock(ctx, a.Name, millis(*a.TTL)))
		}
		return keep(c.client.Lock(ctx, a.Name, millis(*a.TTL)))
	case "lock.start":
		c.waiting = make(chan acquired, 1)
		go func(db *client.Client, result chan<- acquired) {
			lock, err := db.Lock(c.ctx, a.Name, millis(*a.TTL))
			result <- acquired{lock, err}
		}(c.client, c.waiting)
		return nil, nil
	case "lock.wait":
		result := <-c.waiting
		return keep(result.lock, result.err)
	case "lock.lost":
		<-c.held[a.Name].Context().Done()
		return nil, nil
	case "unlock":
		return nil, c.held[a.Name].Unlock(c.ctx)
	}
	return nil, errUnknownCall
}

// queues runs the calls for queues.
func (c *goDriver) queues(name string, a *args) (any, error) {
	queue, job := c.client.Queue(a.Queue, client.MaxAttempts(a.MaxAttempts)), c.jobs[cmp.Or(a.Name, fmt.Sprint(a.ID, "/", a.Attempts))]
	switch name {
	case "queue.push":
		id, err := queue.Push(c.ctx, a.Payload, millis(a.Delay))
		return map[string]any{"id": id}, err
	case "queue.claim":
		claim := queue.Claim
		if a.Try {
			claim = queue.TryClaim
		}
		job, err := claim(c.ctx, millis(a.Claim))
		if job == nil {
			return map[string]any{"id": nil}, err
		}
		c.jobs[cmp.Or(a.Name, fmt.Sprint(job.ID, "/", job.Attempts))] = job
		return map[string]any{"id": job.ID, "payload": job.Payload, "attempts": job.Attempts}, err
	case "queue.work":
		return c.work(queue, a)
	case "queue.ack":
		return nil, job.Ack(c.ctx)
	case "queue.retry":
		return nil, job.Retry(c.ctx, millis(a.Delay))
	case "queue.extend":
		return nil, job.Extend(c.ctx, millis(a.Claim))
	}
	return nil, errUnknownCall
}

// work runs a queue worker, and returns the ids of the jobs that the worker has handled. The payload of each
// job tells the worker what to do, such as "fail" or "stop".
func (c *goDriver) work(queue *client.Queue, a *args) (handled []string, err error) {
	ctx, stop := context.WithCancel(c.ctx)
	defer stop()
	docs := c.client.Documents(a.Queue)
	err = queue.Work(ctx, millis(a.Claim), func(ctx context.Context, job *client.Job) (err error) {
		handled = append(handled, job.ID)
		switch string(job.Payload) {
		case `"stop"`:
			stop()
			err = ctx.Err()
		case `"fail"`:
			err = errors.New("the job fails")
		case `"patch"`:
			_, err = docs.Patch(ctx, job.ID, map[string]int{"progress": 1})
		case `"ack"`:
			var tx client.Tx
			tx.Ack(job)
			err = c.client.Commit(c.ctx, &tx)
		case `"vanish"`:
			_, err = docs.Delete(c.ctx, job.ID)
			<-ctx.Done()
		}
		return err
	})
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return handled, err
}
