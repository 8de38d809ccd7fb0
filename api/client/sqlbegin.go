package client

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxOrphans limits the canceled Begin calls whose requests are still in flight. At the limit, further
	// calls wait in the client instead of joining the cluster's queue for the write lock.
	maxOrphans = 8
	// orphanLinger is how long Close waits for the requests of canceled Begin calls. A request that takes
	// longer can safely be interrupted: it is still waiting for the write lock, and the node withdraws it
	// when the connection closes.
	orphanLinger = time.Second
)

// Begin begins an SQL transaction. The caller must call Commit or Rollback. ctx only
// limits the wait for the write lock. If the lock is granted after ctx has ended, the client
// releases it at once.
func (c *Client) Begin(ctx context.Context, options SQLTxOptions) (*SQLTx, error) {
	if c.key != "" {
		return nil, newError(ErrInvalidArgument, "WithKey is for a single write, not for an SQL transaction")
	}
	c = c.KeepUser()
	options.Mode = cmp.Or(options.Mode, Immediate)
	options.Timeout = cmp.Or(options.Timeout, defaultSQLTimeout)
	if options.Mode == Immediate {
		c.core.orphans.awaitRoom(ctx)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	tx, err := c.awaitBegin(ctx, options)
	if err != nil {
		return nil, err
	}
	if options.KeepAlive {
		tx.startKeepAlive(ctx, options.Timeout/4)
	}
	return tx, nil
}

// awaitBegin calls sendBegin, but returns early if ctx ends. The request then continues in the background
// (see orphan). It must not be interrupted, because it may have taken the write lock, which can be released
// only with the transaction id from the response.
func (c *Client) awaitBegin(ctx context.Context, options SQLTxOptions) (*SQLTx, error) {
	type outcome struct {
		tx  *SQLTx
		err error
	}
	begun := make(chan outcome)
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		tx, err := c.sendBegin(detached, ctx, options)
		select {
		case begun <- outcome{tx, err}:
		case <-ctx.Done():
			if err == nil {
				tx.abandon(ctx)
			}
		}
	}()
	select {
	case o := <-begun:
		return o.tx, o.err
	case <-ctx.Done():
		c.core.orphans.add(orphan{cancel, done})
		return nil, ctx.Err()
	}
}

func (c *Client) sendBegin(ctx, caller context.Context, options SQLTxOptions) (*SQLTx, error) {
	body, err := encode(map[string]any{"mode": options.Mode, "timeout_ms": options.Timeout.Milliseconds()})
	if err != nil {
		return nil, err
	}
	var begun struct{ Transaction string }
	r := &request{kind: write, method: http.MethodPost, path: "/v1/sql/begin", body: body, sql: c.newSQLCall()}
	if r.sql.timeout <= transactionLifetime {
		// A node uses the statement timeout of a begin request as the lifetime of the whole transaction. Omit a
		// short timeout, so that it does not shorten the default lifetime.
		r.sql.timeout = 0
	}
	r.sql.announcesDrafts, r.sql.caller = !c.core.cfg.NoDrafts, caller
	if err := c.do(ctx, r, &begun); err != nil {
		return nil, err
	}
	tx := &SQLTx{
		c: c.Linearizable(), id: begun.Transaction, mode: options.Mode,
		turn: make(chan struct{}, 1), stopKeepAlive: func() {},
	}
	tx.journal.enabled = strings.HasPrefix(tx.id, draftsMark)
	tx.journal.note(r.sql.answer, nil)
	tx.c.tx = tx
	return tx, nil
}

// An orphan is a begin request that is still in flight after its caller has given up. If it succeeds, the
// transaction is rolled back at once.
type orphan struct {
	cancel context.CancelFunc
	done   <-chan struct{}
}

func (o orphan) ended() bool {
	select {
	case <-o.done:
		return true
	default:
		return false
	}
}

// orphans holds a client's begin requests that are still in flight after their callers have given up,
// oldest first.
type orphans struct {
	mu  sync.Mutex
	all []orphan
}

func (s *orphans) add(o orphan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(slices.DeleteFunc(s.all, orphan.ended), o)
}

// running returns the abandoned begin requests that are still in flight.
func (s *orphans) running() []orphan {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, orphan.ended)
	return slices.Clone(s.all)
}

// awaitRoom waits until fewer than maxOrphans abandoned begin requests are in flight, or ctx is done.
func (s *orphans) awaitRoom(ctx context.Context) {
	for running := s.running(); len(running) >= maxOrphans; running = s.running() {
		select {
		case <-running[0].done:
		case <-ctx.Done():
			return
		}
	}
}

// close waits until all abandoned begin requests have ended. It interrupts them after orphanLinger.
func (s *orphans) close() {
	running := s.running()
	interrupt := time.AfterFunc(orphanLinger, func() {
		for _, o := range running {
			o.cancel()
		}
	})
	defer interrupt.Stop()
	for _, o := range running {
		<-o.done
	}
}
