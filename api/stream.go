package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/node"
)

// frameBuffer is how many bytes of events are written at once.
const frameBuffer = 32 << 10

// frameBuffers are shared by all streams, so that an idle one holds none.
var frameBuffers = sync.Pool{New: func() any { return new([frameBuffer]byte) }}

// streamSource is what a stream needs of a node.
type streamSource interface {
	ID() string
	ClusterID() string
	Events() *event.Log
	Await(context.Context, node.Read) error
	LeaderHead(context.Context) (uint64, error)
	LiveSnapshot(context.Context, *event.Filter, *filter.Sort, node.LiveReader) (*node.LiveSnapshot, error)
}

// stream is an open event stream. It reads from a cursor, so its memory does not depend
// on how slow the client is.
type stream struct {
	source     streamSource
	log        *event.Log
	out        eventWriter
	gaps       prometheus.Counter
	missingKey func() error // as in authenticator

	bearer   bearer
	filter   event.Filter
	live     bool          // it begins with a snapshot, and sends another one instead of a gap
	progress bool          // the client requests hello, caught_up and progress
	window   *streamWindow // nil = a live view has all that the filter selects

	events     *event.Subscription
	positioned bool // events continues what was sent; otherwise a snapshot is due
	tx         txBoundary
	reported   time.Time // when progress was last sent
	catchingUp bool      // caught_up was not sent yet
	target     uint64    // the offset at which it is sent
}

// run sends events until ctx ends or an error occurs.
func (s *stream) run(ctx context.Context, from streamStart, level node.Read) error {
	s.out.flushed, s.reported = time.Now(), time.Now()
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
		wait, cancel := context.WithTimeout(ctx, s.untilHeartbeat())
		err := s.deliver(wait)
		cancel()
		if errors.Is(err, errHistoryGone) {
			continue
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if err := s.heartbeat(); err != nil {
			return err
		}
	}
}

// seek makes the stream continue after an offset.
func (s *stream) seek(after uint64) {
	s.events.Seek(after)
	s.positioned = true
}

// snapshot returns what the filter selects now, of what the bearer may read.
func (s *stream) snapshot(ctx context.Context) (*node.LiveSnapshot, error) {
	reader := node.LiveReader{Keys: s.bearer.token.Keys(), Sees: s.bearer.mayReadEvent, Pacer: s.out.pacer}
	var by *filter.Sort
	if s.window != nil {
		by = s.window.sort
	}
	return s.source.LiveSnapshot(ctx, &s.filter, by, reader)
}

// sendSnapshot sends everything that the filter selects now, and moves to the events
// after it. Only the end of the snapshot has an id: a client that loses the connection
// before it starts again.
func (s *stream) sendSnapshot(ctx context.Context) error {
	if s.window != nil {
		return s.sendWindow(ctx)
	}
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	s.seek(snapshot.Offset)
	pooled := frameBuffers.Get().(*[frameBuffer]byte)
	defer frameBuffers.Put(pooled)
	buf := appendEvent(pooled[:0], "snapshot", offsetData{snapshot.Offset}, "id:")
	for e, err := range snapshot.Events(ctx) {
		if err == nil && len(buf) >= frameBuffer/2 {
			err = errors.Join(s.missingKey(), s.out.write(buf))
			buf = buf[:0]
		}
		if err != nil {
			return err
		}
		buf = e.AppendItem(buf)
	}
	buf = appendEvent(buf, "caught_up", caughtUpData{snapshot.Offset}, idField(snapshot.Offset))
	if err := s.out.flush(buf); err != nil {
		return err
	}
	s.catchingUp = false
	return nil
}

// errHistoryGone ends deliver if a snapshot must replace the missing events.
var errHistoryGone = errors.New("api: the events are no longer kept")

// deliver sends batches until ctx ends.
func (s *stream) deliver(ctx context.Context) error {
	for {
		if err := ctx.Err(); err != nil {
			return err // the cursor does not check ctx if it has events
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
			return err // the cluster has started to require a key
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

// send writes the events of a batch that the bearer may read, and flushes once.
func (s *stream) send(batch event.Batch) error {
	pooled := frameBuffers.Get().(*[frameBuffer]byte)
	defer frameBuffers.Put(pooled)
	buf := pooled[:0]
	if batch.Gap != nil {
		s.gaps.Inc()
		buf = append(buf, batch.Gap.SSE()...)
	}
	mustFlush := len(buf) > 0 || s.tx.last != 0
	for _, e := range batch.Events {
		if !s.bearer.mayReadEvent(&e.Event) {
			continue
		}
		mustFlush = true
		buf = s.tx.appendEnd(buf, e.Offset-1)
		s.tx.track(e)
		frame := e.SSE()
		if len(buf)+len(frame) > cap(buf) {
			if err := s.out.write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
		if len(frame) <= cap(buf) {
			buf = append(buf, frame...)
		} else if err := s.out.write(frame); err != nil {
			return err
		}
	}
	if !mustFlush {
		return nil
	}
	return s.out.flush(s.tx.appendEnd(buf, batch.Last))
}

// reportCaughtUp reports, once, that all events have been sent up to the head at the start
// of the stream. It does not do so inside a transaction.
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

// heartbeat sends progress or a keepalive, if one is due.
func (s *stream) heartbeat() error {
	if s.progress && time.Since(s.reported) >= s.out.keepalive {
		s.reported = time.Now()
		if position, whole := s.events.Position(); whole {
			return s.out.flush(appendProgress(nil, position))
		}
	}
	return s.out.keepAlive()
}
