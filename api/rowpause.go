package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// extraPause is how long a write of rows may block beyond the write timeout. A client that works on each row
	// seems to pause for as long as it takes to empty the buffers of its connection, and it cannot resume a result.
	extraPause = time.Hour
	// interruptPatience is how long an interrupted write may stay blocked before its connection is closed.
	interruptPatience = 3 * time.Second
	// slotPoll is how often a stream in its extra time looks for queries that wait for the slot of its token.
	slotPoll = 100 * time.Millisecond
)

// These errors say why a stream has ended in its extra time.
var (
	errPausedTooLong = errors.New("the client has not read for too long")
	errNodeStops     = errors.New("the node is shutting down")
	errSlotNeeded    = errors.New("another query with the same token needs its place")
)

// A demand blocks until something that a paused stream holds is needed elsewhere, and returns the reason. It returns
// nil if ctx ends first, or if the stream no longer holds it.
type demand func(ctx context.Context) error

// demandWhile returns a demand that is like d until held ends.
func demandWhile(held context.Context, d demand) demand {
	return func(ctx context.Context) error {
		both, cancel := context.WithCancel(held)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return d(both)
	}
}

// pauseWatch limits how long the writes of a row stream block. A write deadline cannot do that, because a write
// cannot continue after its deadline over TLS or HTTP/2.
type pauseWatch struct {
	policy    streamPolicy
	client    budget.Client
	demands   []demand
	log       *slog.Logger
	requestID string
}

// watchPauses removes the write deadline of w. All writes must go through the result until limitLastWrite is called.
func (p streamPolicy) watchPauses(w *response, demands ...demand) *pauseWatch {
	w.setWriteDeadline(time.Time{})
	return &pauseWatch{policy: p, client: w, demands: demands, log: w.log, requestID: w.requestID}
}

// awaitLastRows keeps the connection open while the client pauses before rows that are already flushed. It first frees
// all that the request holds, so that nobody waits for it.
func (p streamPolicy) awaitLastRows(w *response, r *request) {
	r.body.buf = nil
	w.transfer.Release()
	w.meter.release()
	ctx, cancel := context.WithTimeout(r.Context(), p.writeTimeout+extraPause)
	defer cancel()
	defer context.AfterFunc(p.draining, cancel)()
	httpd.AwaitSent(ctx, r.Request)
}

// limitLastWrite sets the deadline for the end of the response, which net/http writes after the handler has returned.
func (p streamPolicy) limitLastWrite(w *response) {
	if p.draining.Err() != nil {
		w.interrupt()
		return
	}
	w.setWriteDeadline(time.Now().Add(p.writeTimeout + extraPause))
}

// during calls write, which may block on the client. After an error, the response must be aborted.
func (p *pauseWatch) during(write func() error) error {
	blocked, unblock := context.WithCancel(context.Background())
	verdict := make(chan error, 1)
	timeout := time.AfterFunc(p.policy.writeTimeout, func() { verdict <- p.supervise(blocked) })
	err := write()
	unblock()
	if timeout.Stop() {
		return err
	}
	return cmp.Or(<-verdict, err)
}

// supervise watches a write that has outlasted its timeout, until blocked ends. If it ends the write, it returns the
// reason.
func (p *pauseWatch) supervise(blocked context.Context) error {
	p.log.Debug("a row stream pauses beyond its timeout", "request_id", p.requestID)
	reason := p.awaitReason(blocked)
	if reason == nil {
		return nil
	}
	p.log.Info("ending a paused row stream", "request_id", p.requestID, "cause", reason)
	p.client.Interrupt(budget.Sending)
	if task.Sleep(blocked, interruptPatience) {
		p.client.Disconnect()
	}
	return reason
}

// awaitReason waits for a reason to end the stream, and returns nil if blocked ends without one. A demand counts even
// if the write returns at the same moment, because the stream may already have given its place away.
func (p *pauseWatch) awaitReason(blocked context.Context) error {
	ctx, cancel := context.WithCancel(blocked)
	defer cancel()
	demands := append([]demand{p.awaitLimit}, p.demands...)
	reasons := make([]error, len(demands))
	var wg sync.WaitGroup
	for i, await := range demands {
		wg.Go(func() {
			if reasons[i] = await(ctx); reasons[i] != nil {
				cancel()
			}
		})
	}
	wg.Wait()
	return cmp.Or(reasons...)
}

// awaitLimit is the demand that applies to every stream.
func (p *pauseWatch) awaitLimit(ctx context.Context) error {
	select {
	case <-time.After(extraPause):
		return errPausedTooLong
	case <-p.policy.draining.Done():
		return errNodeStops
	case <-ctx.Done():
		return nil
	}
}

// awaitRival is the demand for the request's slot in access.Queries. m may be nil.
func (m *meter) awaitRival(ctx context.Context) error {
	for m != nil && task.Sleep(ctx, slotPoll) {
		if left, ok := m.limiter.Cede(m.token, access.Queries); ok {
			m.releases = append(m.releases, left)
			return errSlotNeeded
		}
	}
	return nil
}
