package api

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/node"
)

// frameBuffer is the size in bytes of the buffer in which events are collected before they are written.
const frameBuffer = event.MaxSelected

// snapshotBytes is the approximate memory that a live view needs to go through the items of a snapshot.
const snapshotBytes = 48 << 10

// frameBuffers is a pool that all streams share, so that an idle stream holds no buffer.
var frameBuffers = sync.Pool{New: func() any { return new([frameBuffer]byte) }}

// streamSource is the part of node.Node that an event stream uses.
type streamSource interface {
	ID() string
	ClusterID() string
	Events() *event.Log
	Await(context.Context, node.Read) error
	UntilStale() time.Duration
	LeaderHead(context.Context) (uint64, error)
	StreamSnapshot(context.Context, *event.Filter, *filter.Sort, node.StreamReader) (*node.StreamSnapshot, error)
}

// stream is an open event stream. It pulls events from the event log instead of queuing them, so a slow
// client does not increase its memory use: while the stream is blocked in a write, it holds its position and the
// bytes of that write, but no events.
type stream struct {
	source streamSource
	log    *event.Log
	out    *eventWriter
	gaps   prometheus.Counter
	// missingKey returns an error if the cluster requires an API key, but this node has none configured.
	missingKey func() error

	bearer bearer
	filter event.Filter
	// live is true for a live view: a stream that begins with a snapshot of the selected data, and sends a
	// new snapshot instead of reporting a gap.
	live bool
	// progress is true if the client has asked for hello, caught_up and progress events.
	progress bool
	// window, if not nil, limits a live view to its first documents in a sort order.
	window *streamWindow

	events *event.Subscription
	// positioned is true if s.events continues exactly where the client's data ends. If it is false, the stream
	// must send a snapshot before any further events.
	positioned bool
	tx         txBoundary
	reported   time.Time // the time of the last periodic progress event
	catchingUp bool      // whether the caught_up event still has to be sent
	target     uint64    // the offset at which caught_up is sent

	opened   time.Time
	draining bool   // whether the node is stale, and the stream breaks off at drainTo
	drainTo  uint64 // the node's newest offset when the stream noticed that the node is stale
}

// run sends events until ctx ends or an error occurs.
func (s *stream) run(ctx context.Context, from streamStart, level node.Read) error {
	s.opened = time.Now()
	s.out.flushed, s.reported = s.opened, s.opened
	s.tx.enabled = s.progress || s.live
	if err := s.open(ctx, from, level); err != nil {
		return err
	}
	for {
		if !s.positioned {
			if err := s.sendSnapshot(ctx); err != nil {
				return err
			}
		}
		wait, cancel := s.withStaleCheck(ctx, s.untilHeartbeat())
		err := s.deliver(wait)
		cancel()
		if errors.Is(err, errHistoryGone) {
			continue
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if err := s.checkDrained(); err != nil {
			return err
		}
		if err := s.heartbeat(); err != nil {
			return err
		}
	}
}

// seek makes the stream continue with the events that follow the given offset.
func (s *stream) seek(after uint64) {
	s.events.Seek(after)
	s.positioned = true
}

// snapshot returns a view of the current items that match the stream's filter and that the client may read.
func (s *stream) snapshot(ctx context.Context) (*node.StreamSnapshot, error) {
	reader := node.StreamReader{Keys: s.bearer.token.Keys(), Sees: s.bearer.mayReadEvent, Pacer: s.out.pacer}
	var by *filter.Sort
	if s.window != nil {
		by = s.window.sort
	}
	return s.source.StreamSnapshot(ctx, &s.filter, by, reader)
}

// sendSnapshot sends all items that currently match the filter, and positions the stream at the events
// after the snapshot. Only the final caught_up event has an id from which a client can resume, so a client
// that is disconnected during the snapshot gets a new snapshot.
func (s *stream) sendSnapshot(ctx context.Context) error {
	if s.window != nil {
		return s.sendWindow(ctx)
	}
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	ctx, release := snapshot.UntilMemoryNeeded(ctx)
	defer release()
	defer afterDone(ctx, s.out.w.interrupt)()
	defer s.out.within(ctx)()
	s.seek(snapshot.Offset)
	defer s.out.w.keepPending(snapshotBytes)()
	pooled := frameBuffers.Get().(*[frameBuffer]byte)
	defer frameBuffers.Put(pooled)
	buf := appendEvent(pooled[:0], "snapshot", offsetData{snapshot.Offset}, "id:")
	for e, err := range snapshot.Events(ctx) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if buf, err = s.writeIfFull(e.AppendItem(buf), pooled); err != nil {
			return err
		}
	}
	buf = appendEvent(buf, "caught_up", caughtUpData{snapshot.Offset}, idField(snapshot.Offset))
	if err := s.out.flush(buf); err != nil {
		return err
	}
	s.catchingUp = false
	return nil
}

// writeIfFull writes buf once it is half as large as pooled, and returns the buffer for the next events. A buffer
// that a large event has made outgrow pooled is dropped.
func (s *stream) writeIfFull(buf []byte, pooled *[frameBuffer]byte) ([]byte, error) {
	if len(buf) < frameBuffer/2 {
		return buf, nil
	}
	return pooled[:0], errors.Join(s.missingKey(), s.out.write(buf))
}

// errHistoryGone is returned by deliver when a live view has missed events and needs a new snapshot.
var errHistoryGone = errors.New("api: the events are no longer kept")

// deliver sends batches of events until ctx ends or an error occurs.
func (s *stream) deliver(ctx context.Context) error {
	defer s.out.pacer.Rest()
	for {
		if err := ctx.Err(); err != nil {
			return err // Next does not check ctx as long as events are available.
		}
		batch, err := s.events.Next(ctx, 0)
		if err != nil {
			return err
		}
		if batch.Gap != nil {
			s.tx.last = 0
		}
		if batch.Gap != nil && s.live {
			s.positioned = false
			return errHistoryGone
		}
		if err := s.missingKey(); err != nil {
			return err // The cluster has started to require an API key.
		}
		if s.window != nil {
			err = s.advanceWindow(batch)
		} else {
			err = s.send(batch)
		}
		if err != nil {
			return err
		}
		if err := s.reportCaughtUp(); err != nil {
			return err
		}
	}
}

// send writes the events of a batch that the bearer may read. It does not use the batch after the first write, so
// that the events can be freed while the client is slow.
func (s *stream) send(batch event.Batch) error {
	pooled := frameBuffers.Get().(*[frameBuffer]byte)
	before, large, after := s.render(pooled[:0], batch)
	size := len(before) + len(large)
	err := s.out.write(before)
	frameBuffers.Put(pooled)
	if err != nil {
		return err
	}
	if err := s.out.write(large); err != nil {
		return err
	}
	if err := s.out.write(after); err != nil {
		return err
	}
	// After a long write, let the next batch take the rest along, which saves a system call.
	if !s.out.unflushed || size >= frameBuffer/2 && s.events.HasMore() {
		return nil
	}
	return s.out.flush(nil)
}

// render appends what the stream sends for a batch to buf. An event that is a batch of its own and is too large
// for buf is not copied: render then returns its shared bytes as large, and what follows them as after.
func (s *stream) render(buf []byte, batch event.Batch) (before, large, after []byte) {
	if batch.Gap != nil {
		s.gaps.Inc()
		buf = append(buf, batch.Gap.SSE()...)
	}
	for _, e := range batch.Events {
		if !s.bearer.mayReadEvent(&e.Event) {
			continue
		}
		buf = s.tx.appendEnd(buf, e.Offset-1)
		s.tx.track(e)
		frame := e.SSE()
		if len(frame) > frameBuffer && len(batch.Events) == 1 {
			return buf, frame, s.tx.appendEnd(nil, batch.Last)
		}
		buf = append(buf, frame...)
	}
	return s.tx.appendEnd(buf, batch.Last), nil, nil
}

// reportCaughtUp sends the caught_up event once the stream has reached s.target, the newest offset when the
// stream was opened. It sends the event only once, and never in the middle of a transaction.
func (s *stream) reportCaughtUp() error {
	if !s.catchingUp {
		return nil
	}
	position, whole := s.events.Position()
	if !whole || position < s.target {
		return nil
	}
	s.catchingUp = false
	return s.out.flush(appendEvent(nil, "caught_up", caughtUpData{position}))
}

// untilHeartbeat returns the time until something must be sent even without events.
func (s *stream) untilHeartbeat() time.Duration {
	due := s.out.untilKeepalive()
	if s.progress {
		due = min(due, s.out.keepalive-time.Since(s.reported))
	}
	return max(due, time.Millisecond)
}

// heartbeat sends a progress event or a keepalive comment, if either is due.
func (s *stream) heartbeat() error {
	if s.progress && time.Since(s.reported) >= s.out.keepalive {
		s.reported = time.Now()
		if position, whole := s.events.Position(); whole {
			return s.out.flush(appendProgress(nil, position))
		}
	}
	return s.out.keepAlive()
}
