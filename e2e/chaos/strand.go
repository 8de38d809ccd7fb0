package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// strandedTimeout is the idle timeout of the stranded transactions.
	strandedTimeout = 2 * time.Second
	// strandedDelay is how long they may delay other writers beyond that timeout; see docs/SQL.md.
	strandedDelay = 2 * time.Second
)

// strandTransactions lets many clients of p wait for the SQL write lock, and then fails p. The clients die with their
// node: they never retry, and never use their transactions. An SQL write through another node must succeed in time.
func (s *simulator) strandTransactions(c *cluster, p *member, r *rand.Rand) error {
	// The transactions of the regular clients would delay the write too, and hide what the stranded ones cost.
	defer c.transactions.open()
	if err := eventually(recoveryTimeout, "the clients' transactions to end", c.transactions.close); err != nil {
		return err
	}
	ctx, leave := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer leave()
	for range choose(r, 12, 200) {
		mode := choose(r, "immediate", "immediate", "deferred")
		clients.Go(func() { awaitLock(ctx, p, mode) })
	}
	time.Sleep(between(r, 0, 3*time.Second))
	fail, heal := c.outage(p, r)
	if err := fail(); err != nil {
		return err
	}
	limit := strandedTimeout + strandedDelay + s.geography.needs(0, 30)
	err := eventually(limit, "an SQL write behind stranded transactions", choose(r, c.others(p)...).writeSQL)
	leave()
	return errors.Join(err, heal())
}

// awaitLock begins a transaction on p, and sends the request that takes the write lock. It ignores all errors.
func awaitLock(ctx context.Context, p *member, mode string) {
	var out struct{ Transaction string }
	begin := object{"mode": mode, "timeout_ms": strandedTimeout.Milliseconds()}
	if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/begin", begin, &out); err != nil || mode == "immediate" {
		return
	}
	write := seriesUpdate(1)
	write["transaction"] = out.Transaction
	_, _ = p.Do(ctx, http.MethodPost, "/v1/sql/exec", write, nil)
}

// outage chooses a way in which p fails. It returns the functions that begin and end the failure.
func (c *cluster) outage(p *member, r *rand.Rand) (fail, heal func() error) {
	signal := func(s syscall.Signal) func() error { return func() error { return p.signal(s) } }
	isolate := func(cut bool) func() error { return func() error { c.isolate(p, cut); return nil } }
	switch r.IntN(4) {
	case 0:
		return p.kill, p.start
	case 1:
		return func() error { return inOrder(p.kill, p.start) }, nothing
	case 2:
		return signal(syscall.SIGSTOP), signal(syscall.SIGCONT)
	}
	return isolate(true), isolate(false)
}

// A turnstile admits clients until it is closed, and knows how many are inside. It is safe for concurrent use.
type turnstile struct {
	closed atomic.Bool
	inside atomic.Int64
}

// enter reports whether the client is admitted. If so, the client must call leave.
func (t *turnstile) enter() bool {
	t.inside.Add(1)
	if t.closed.Load() {
		t.leave()
		return false
	}
	return true
}

func (t *turnstile) leave() { t.inside.Add(-1) }
func (t *turnstile) open()  { t.closed.Store(false) }

// close admits no further clients, and returns an error while some are still inside.
func (t *turnstile) close(context.Context) error {
	t.closed.Store(true)
	if n := t.inside.Load(); n > 0 {
		return fmt.Errorf("%d are still running", n)
	}
	return nil
}
