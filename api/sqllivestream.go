package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

// eventOverhead is about the size of a result event without its results.
const eventOverhead = 64

// liveStream is the open connection of a live query. It runs the query again only after the previous event has been
// written, so a stalled client holds nothing but that event.
type liveStream struct {
	h     *liveHandler
	r     *request
	query *node.LiveQuery
	quota liveQuota

	mu  sync.Mutex // guards out, because keepalives continue while a run waits for its turn
	out *eventWriter
}

// run sends the first result and then all later results. It returns nil if it has sent an error event.
func (s *liveStream) run(ctx context.Context, first *node.LiveRun) error {
	s.out.w.transfer.Release() // The body has counted as a read.
	s.out.w.transfer.SetKind(budget.Streams)
	s.out.w.setOffset(first.Offset)
	s.out.w.WriteHeader(http.StatusOK)
	s.out.flushed = time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	var heartbeat sync.WaitGroup
	heartbeat.Go(func() { cancel(s.keepAlive(ctx)) })
	defer heartbeat.Wait()
	defer cancel(nil)

	err := s.deliver(ctx, first)
	for err == nil {
		err = s.advance(ctx)
	}
	switch f, isFault := errors.AsType[*fault.Error](err); {
	case ctx.Err() != nil:
		return context.Cause(ctx) // A canceled statement fails as if it had taken too long.
	case isFault && (statusOf(f.Code) == http.StatusBadRequest || f.Code == fault.Forbidden):
		return s.sendError(s.r.explainToVisitor(*f))
	case isFault && f.Code == fault.Internal:
		s.out.w.log.Error("live query failed", "request_id", s.out.w.requestID, "error", err)
	}
	return err
}

// advance waits for a change, runs the query, and sends the results that differ.
func (s *liveStream) advance(ctx context.Context) error {
	streams := s.h.streams
	if err := s.query.AwaitChange(ctx); err != nil {
		return err
	}
	if err := s.quota.awaitTime(ctx); err != nil {
		return err
	}
	run, err := s.query.Rerun(ctx, streams.limits.timeout)
	s.quota.chargeTime(run.Took)
	s.h.count(&run)
	if err != nil {
		return err
	}
	if !run.OnlyAudit {
		s.h.metrics.Wait.Observe(run.Waited.Seconds())
	}
	if err := streams.missingKey(); err != nil {
		return err
	}
	return s.deliver(ctx, &run)
}

// deliver sends the results of run, if it has any. If they would have to wait for memory or for the token's byte rate,
// it discards them, and waits on behalf of the next run instead.
func (s *liveStream) deliver(ctx context.Context, run *node.LiveRun) error {
	if run.Size() == 0 {
		return nil
	}
	size := run.Size() + eventOverhead
	if sent, err := s.trySend(run, size); sent || err != nil {
		return err
	}
	if err := s.quota.awaitBytes(ctx, size); err != nil {
		return err
	}
	return s.quota.awaitMemory(ctx, size, s.h.streams.policy.writeTimeout)
}

// trySend either sends the results of run or discards them.
func (s *liveStream) trySend(run *node.LiveRun, size int) (sent bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	transfer := &s.out.w.transfer
	defer transfer.Release()
	if s.quota.takeMemory(transfer, size) && s.quota.takeBytes(size) {
		return true, s.out.flushNow(takeEvent(run))
	}
	s.query.Discard(run)
	return false, s.out.w.flush() // The header may not have been sent yet.
}

func (s *liveStream) sendError(f fault.Error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.out.flushNow(appendEvent(nil, "error", newErrorBody(&f, s.out.w.requestID)))
}

// keepAlive sends keepalives until ctx ends, a write fails or the node is stale.
func (s *liveStream) keepAlive(ctx context.Context) error {
	opened := time.Now()
	for {
		s.mu.Lock()
		err := s.out.keepAlive()
		due := s.out.untilKeepalive()
		s.mu.Unlock()
		if err != nil {
			return err
		}
		current := untilStale(s.h.streams.source, opened)
		if current <= 0 {
			return errStale
		}
		if !task.Sleep(ctx, min(due, current)) {
			return ctx.Err()
		}
	}
}

// takeEvent returns the result event for run, and removes the results from run so that they are not held twice.
func takeEvent(run *node.LiveRun) []byte {
	event := make([]byte, 0, eventOverhead+run.Size()+len(run.Results)*len("null,"))
	event = fmt.Appendf(event, "event: result\n"+`data: {"offset":%d,"results":[`, run.Offset)
	for i, result := range run.Results {
		if i > 0 {
			event = append(event, ',')
		}
		if result == nil {
			result = []byte("null")
		}
		event = append(event, result...)
	}
	run.Results = nil
	return append(event, "]}\n\n"...)
}
