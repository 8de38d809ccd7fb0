package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	// sumOfSeries is an SQL expression whose cost is proportional to its parameter.
	sumOfSeries = "(SELECT sum(value) FROM generate_series(1, ?))"
	// queryTimeLimit is the time after which a node ends a query; see docs/SQL.md. A busy machine can reach it.
	queryTimeLimit = 10 * time.Second
	// rushValue is the size of the large values in a rush. Writes of this size have to wait for their admission.
	rushValue = 20 << 10
)

// A crowd describes the callers in a rush.
type crowd struct {
	callers  int
	spread   time.Duration // the time within which the callers arrive
	patience time.Duration // most callers leave after half of this time to all of it
	// favorite is what most callers send, so that they meet in one queue.
	favorite func(*worker, context.Context) error
}

func randomCrowd(r *rand.Rand) crowd {
	const ms = time.Millisecond
	if r.IntN(3) == 0 {
		// A node refuses requests only if callers still arrive while others give up after a long wait.
		favorite := choose(r, (*worker).lockedTransfer, (*worker).costlyTransfer, (*worker).costlyQuery)
		return crowd{callers: 300, spread: 2 * time.Second, patience: time.Second, favorite: favorite}
	}
	return crowd{
		callers: choose(r, 20, 60), spread: choose(r, ms, 300*ms), patience: choose(r, 2*ms, 20*ms, 200*ms),
		favorite: choose(r, rushRequests()...),
	}
}

// rush sends a burst of expensive requests, mostly to p, from callers that give up early. Their writes enter the
// history like any others, so the checkers verify that a write refused with 503 has no effect, and that an abandoned
// write takes effect at most once.
func rush(c *cluster, p *member, r *rand.Rand) error {
	load := workload{Series: 1_000_000}
	if _, simulated := c.platform.(*simulator); simulated {
		load.Series = 2_000 // Computing takes no simulated time, so it would only slow down the run.
	}
	crowd := randomCrowd(r)
	errs := make([]error, crowd.callers)
	var callers sync.WaitGroup
	for i := range errs {
		w := c.newWorker(firstFaultClient+int(c.faultClients.Add(1)), r.Uint64(), load)
		w.api, w.revisions = &w.ledger, map[string]uint64{}
		send := choose(r, rushRequests()...)
		if r.IntN(3) > 0 {
			w.ledger.turnTo(p)
			send = crowd.favorite
		}
		delay, patience := between(r, 0, crowd.spread), between(r, crowd.patience/2, crowd.patience)
		if r.IntN(10) == 0 {
			patience = requestTimeout
		}
		callers.Go(func() {
			time.Sleep(delay)
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			errs[i] = send(w, ctx)
		})
	}
	callers.Wait()
	linger(r)
	return cmp.Or(errs...)
}

// rushRequests lists what the callers in a rush can send. Only singleTransfer and lockedTransfer are retried.
func rushRequests() []func(*worker, context.Context) error {
	return []func(*worker, context.Context) error{
		(*worker).write, (*worker).read, (*worker).clear, (*worker).singleTransfer, (*worker).lockedTransfer,
		(*worker).costlyTransfer, (*worker).costlyQuery, (*worker).largePut,
	}
}

// lockedTransfer moves an amount between two SQL accounts, in a transaction that begins by taking the write lock.
// Only a few such transactions are admitted at a time, so they fill a queue even in the simulation.
func (w *worker) lockedTransfer(ctx context.Context) error {
	t := &sqlTransaction{w: w, ctx: ctx, mode: "immediate"}
	return t.run(between(w.random, 20*time.Millisecond, 320*time.Millisecond), "commit", t.transfer)
}

// costlyTransfer moves an amount between two SQL accounts, in a request that keeps the database busy.
func (w *worker) costlyTransfer(ctx context.Context) error {
	postings := w.transfer()
	op := check.Op{
		Client: w.id, Call: w.history.Now(), Outcome: check.Done, Transaction: &check.Transaction{Postings: postings},
	}
	statements := []object{postBoth(postings), seriesUpdate(1 + w.random.IntN(w.workload.Series/20))}
	offset, err := w.nextNode().Do(ctx, http.MethodPost, "/v1/sql/exec", object{"statements": statements}, nil)
	return w.record(&op, offset, err)
}

// costlyQuery sends an SQL query that keeps a core busy.
func (w *worker) costlyQuery(ctx context.Context) error {
	began := time.Now()
	err := sumSeries(ctx, w.nextNode(), 1+w.random.IntN(w.workload.Series))
	if refusedAs(err, "SQLITE_INTERRUPT") && time.Since(began) >= queryTimeLimit {
		return nil
	}
	if _, responded := errors.AsType[*harness.Failure](err); responded && !transient(err) || errors.Is(err, errWrongSum) {
		return fmt.Errorf("a costly query: %w", err)
	}
	return nil
}

var errWrongSum = errors.New("the sum is wrong")

// sumSeries lets a node add up the numbers from 1 to n, and checks the result.
func sumSeries(ctx context.Context, c *harness.Client, n int) error {
	var out struct{ Rows [1]struct{ Sum int } }
	body := object{"sql": "SELECT " + sumOfSeries + " AS sum", "params": []int{n}}
	if _, err := c.Do(ctx, http.MethodPost, "/v1/sql/query", body, &out); err != nil {
		return err
	}
	if want := n * (n + 1) / 2; out.Rows[0].Sum != want {
		return fmt.Errorf("%w: it is %d instead of %d", errWrongSum, out.Rows[0].Sum, want)
	}
	return nil
}

// largePut sends a large put whose condition fails, so that the value passes through the log but is not stored.
func (w *worker) largePut(ctx context.Context) error {
	body := object{"value": strings.Repeat("x", rushValue), "if_revision": 1}
	_, err := w.nextNode().Do(ctx, http.MethodPut, "/v1/state/absent", body, nil)
	if err == nil || !transient(err) && !refusedAs(err, "revision_mismatch") {
		return errors.Join(errors.New("a large put was not refused for its condition"), err)
	}
	return nil
}

// checkServing checks that p serves each kind of expensive request, without changing any data. A node that has lost
// its slots to abandoned requests would keep these requests waiting.
func (p *member) checkServing() error {
	err := eventually(recoveryTimeout, p.config.ID+" to serve an SQL query", func(ctx context.Context) error {
		return sumSeries(ctx, p.Client, 1)
	})
	if err != nil {
		return err
	}
	err = eventually(recoveryTimeout, p.config.ID+" to serve an SQL write", p.writeSQL)
	if err != nil {
		return err
	}
	return writeRefused(p, rushValue, recoveryTimeout)
}

// writeSQL returns an error unless p applies an SQL write. That write needs the write lock, but changes no data.
func (p *member) writeSQL(ctx context.Context) error {
	body := seriesUpdate(1)
	body["expect_rows"] = 1
	_, err := p.Do(ctx, http.MethodPost, "/v1/sql/exec", body, nil)
	if refusedAs(err, "rows_mismatch") {
		return nil
	}
	return errors.Join(errors.New("the write was not applied"), err)
}
