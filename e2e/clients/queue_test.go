package clients_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

func TestQueue(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	c := cluster.Client()
	t.Run("workers", func(t *testing.T) { testWorkers(t, c, cluster.Client()) })
	t.Run("interruption", func(t *testing.T) { testInterruptedWorker(t, c) })
	t.Run("lost claim", func(t *testing.T) { testWorkerLosesClaim(t, c) })
	t.Run("effects once", func(t *testing.T) { testAckInTransaction(t, c) })
}

// testWorkers checks that concurrent workers handle each job exactly once. Every tenth job fails, and must
// remain in the queue's collection, marked as failed.
func testWorkers(t *testing.T, clients ...*client.Client) {
	const jobs = 60
	ctx, stop := context.WithCancel(testContext(t))
	defer stop()
	handled := make(chan int, 2*jobs)
	var workers sync.WaitGroup
	for i := range 6 {
		workers.Go(func() {
			err := clients[i%len(clients)].Queue("work", client.MaxAttempts(1)).Work(ctx, time.Hour, func(_ context.Context, job *client.Job) error {
				var n int
				err := job.Decode(&n)
				if handled <- n; n%10 == 0 {
					return errors.New("it fails")
				}
				return err
			})
			if !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
	}
	for n := range jobs {
		_, err := clients[0].Queue("work").Push(ctx, n, time.Duration(n%3)*10*time.Millisecond)
		must(t, err)
	}
	seen := map[int]bool{}
	for range jobs {
		seen[<-handled] = true
	}
	docs := clients[0].Documents("work")
	clienttest.WaitFor(t, "the last settlement", func() error {
		if n, err := docs.Count(ctx, client.Filter{"due": client.Filter{"$exists": true}}); err != nil || n > 0 {
			return fmt.Errorf("%d jobs are left: %v", n, err)
		}
		return nil
	})
	dead, err := docs.Count(ctx, client.Filter{"failed_at": client.Filter{"$gt": 0}, "attempts": 1})
	stop()
	workers.Wait()
	if err != nil || dead != jobs/10 || len(seen) != jobs || len(handled) > 0 {
		t.Errorf("%d dead letters, %d jobs handled, %d again: %v", dead, len(seen), len(handled), err)
	}
}

func testInterruptedWorker(t *testing.T, c *client.Client) {
	ctx, queue := testContext(t), c.Queue("interrupted", client.MaxAttempts(1))
	// The second push has the same idempotency key, and must not add a job.
	for range 2 {
		id, err := c.WithKey("job-1").Queue("interrupted").Push(ctx, nil, 0)
		if err != nil || id != "job-1" {
			t.Fatal(id, err)
		}
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	mustBe(t, queue.Work(working, time.Hour, func(ctx context.Context, _ *client.Job) error {
		stop()
		return ctx.Err()
	}), context.Canceled)
	if job, err := queue.TryClaim(ctx, time.Hour); err != nil || job == nil || job.Attempts != 1 {
		t.Errorf("after the interruption: %+v, %v", job, err)
	}
}

// testWorkerLosesClaim deletes a job while a worker handles it. The worker must notice when it next extends
// its claim.
func testWorkerLosesClaim(t *testing.T, c *client.Client) {
	ctx, stop := context.WithCancel(testContext(t))
	defer stop()
	queue := c.Queue("deleted")
	_, err := queue.Push(ctx, nil, 0)
	must(t, err)
	mustBe(t, queue.Work(ctx, 100*time.Millisecond, func(working context.Context, job *client.Job) error {
		_, err := c.Documents("deleted").Delete(ctx, job.ID)
		must(t, err)
		<-working.Done()
		mustBe(t, context.Cause(working), client.ErrClaimLost)
		stop()
		return nil
	}), context.Canceled)
}

// testAckInTransaction claims one job twice. Each claim tries to acknowledge and count the job in a
// transaction, and only one may succeed.
func testAckInTransaction(t *testing.T, c *client.Client) {
	ctx, queue := testContext(t), c.Queue("once")
	_, err := queue.Push(ctx, nil, 0)
	must(t, err)
	late, err := queue.Claim(ctx, time.Millisecond)
	must(t, err)
	current, err := queue.Claim(ctx, time.Hour)
	must(t, err)
	count := func(job *client.Job) error {
		var tx client.Tx
		tx.Add("counted", 1)
		tx.Ack(job)
		return c.Commit(ctx, &tx)
	}
	mustBe(t, count(late), client.ErrRevisionMismatch)
	must(t, count(current))
	mustBe(t, count(current), client.ErrRevisionMismatch)
	if sum, err := c.Add(ctx, "counted", 0); err != nil || sum.Value != 1 {
		t.Errorf("got %+v, %v; want the job counted once", sum, err)
	}
}
