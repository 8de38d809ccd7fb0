package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// frameBuffer is how many bytes of events are written at once.
	frameBuffer = 32 << 10
	// deadlineRefresh is how often the write deadline of a stream is extended. Doing so
	// with each write would be expensive.
	deadlineRefresh = 10 * time.Second
	// headTimeout limits one request for the leader's offset.
	headTimeout = 5 * time.Second
	// headPause is the pause between two such requests. A follower may have applied and
	// sent an event that the leader is just applying, so an unknown offset must be
	// confirmed.
	headPause = 250 * time.Millisecond
)

// Header values. They are shared by all responses and must not be modified.
var (
	streamType  = []string{"text/event-stream; charset=utf-8"}
	noCache     = []string{"no-cache"}
	noStore     = []string{"no-store"} // otherwise a proxy could answer a linearizable read from its cache
	noBuffering = []string{"no"}
)

// stream is an open event stream. It reads from a cursor, so its memory does not depend
// on how slow the client is.
type stream struct {
	server *Server
	rw     *response
	ctl    *http.ResponseController
	log    *event.Log
	filter event.Filter
	events *event.Subscription

	written  time.Time // when something was last written
	extended time.Time // when the write deadline was last extended

	progress   bool      // the client requests hello, caught_up and progress
	reported   time.Time // when progress was last sent
	catchingUp bool      // caught_up was not sent yet
	target     uint64    // the offset at which it is sent

	live   bool   // the stream begins with a snapshot, and sends another one instead of a gap
	txLast uint64 // last offset of the transaction whose end the client awaits; 0 = none
}

// stream serves /v1/stream and its old name, /v1/events.
func (s *Server) stream(rw *response, r *http.Request) error {
	q, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	filter, err := s.parseFilter(rw, q)
	if err != nil {
		return err
	}
	live, err := q.flag("snapshot")
	if err != nil {
		return err
	}
	start, err := parseStart(r, q, live)
	if err != nil {
		return err
	}
	progress, err := q.flag("progress")
	if err != nil {
		return err
	}
	if _, given := q.get("wait_ms"); !given {
		level.Wait = s.cfg.RequestTimeout
	}
	if member := s.node.Members.Membership(); member.Err() != nil {
		return context.Cause(member) // it would wait forever
	}
	st := &stream{server: s, rw: rw, ctl: http.NewResponseController(rw.ResponseWriter),
		log: s.node.Events(), filter: filter, progress: progress, live: live}
	return st.serve(r, start, level)
}

// serve sends the header at once, and then events until the client leaves or the server
// stops. If it has to wait, the status is 200 anyway: after any other status, a
// browser's EventSource gives up, but after a lost connection it reconnects, perhaps to
// another node.
func (st *stream) serve(r *http.Request, from streamStart, level node.Read) error {
	st.rw.streaming = true
	st.rw.in, st.rw.out = nil, nil // release the buffers while the stream lasts
	st.rw.setReadDeadline(time.Time{})
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	leave := func() {
		cancel()
		st.server.writeUntil(st.ctl, time.Now().Add(time.Second)) // also ends a write that blocks
	}
	defer afterDone(st.server.streams, leave)()
	defer afterDone(st.server.node.Members.Membership(), leave)()
	valid, release := st.rw.bearer.valid()
	defer release()
	defer afterDone(valid, leave)()
	st.server.metrics.sseClients.Inc()
	defer st.server.metrics.sseClients.Dec()

	header := st.rw.Header()
	header["Content-Type"] = streamType
	header["Cache-Control"] = noCache
	header["X-Accel-Buffering"] = noBuffering
	head := st.log.Head()
	if from.now {
		from.after = head // the stream has all later events
	}
	st.rw.setOffset(head)
	st.rw.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	st.written, st.reported = time.Now(), time.Now()
	defer st.leave()
	err := st.open(ctx, from, level)
	if err == nil {
		err = st.run(ctx)
	}
	if errors.Is(err, event.ErrCorrupt) {
		return err
	}
	st.server.log.Debug("stream ended", "request_id", st.rw.id, "cause", err)
	if valid.Err() != nil && r.Context().Err() == nil {
		st.expire()
		return nil
	}
	if r.Context().Err() == nil {
		st.abort()
	}
	return nil
}

// expire tells the client that its token has expired. It ends the response properly, so
// that the connection can be used again.
func (st *stream) expire() {
	if st.flush([]byte("event: expired\ndata: {}\n\n")) != nil {
		panic(http.ErrAbortHandler)
	}
	st.server.writeUntil(st.ctl, time.Time{})
}

// abort closes the connection like a failure. After a normal end, many clients do not
// reconnect.
func (st *stream) abort() {
	st.server.writeUntil(st.ctl, time.Now().Add(time.Second))
	if _, err := st.rw.Write([]byte("retry: 1000\n\n")); err == nil {
		_ = st.ctl.Flush() // it does not matter if it fails
	}
	panic(http.ErrAbortHandler)
}

// open waits until the node has applied what the client requires, and follows the events
// after its position. If the stream must begin with a snapshot, that is left to run.
func (st *stream) open(ctx context.Context, from streamStart, level node.Read) error {
	wait, cancel := context.WithTimeout(ctx, level.Wait)
	defer cancel()
	if err := st.flush(st.appendHello(nil)); err != nil {
		return err
	}
	if err := st.await(wait, level, from.snapshot); err != nil || from.snapshot {
		return err
	}
	if from.oldest {
		from.after = st.log.Oldest() - 1
	}
	after, known, err := st.locate(wait, from.after)
	if err != nil || !known && st.live {
		return err
	}
	if !known {
		gap := event.Gap{From: 1, To: after}
		st.server.metrics.gaps.Inc()
		if err := st.flush(gap.SSE()); err != nil {
			return err
		}
	}
	if after, err = st.finishTransaction(ctx, after); err != nil {
		return err
	}
	st.follow(after)
	if st.progress {
		st.catchingUp, st.target = true, st.log.Head()
		return st.caughtUp()
	}
	return nil
}

// follow continues with the events after an offset.
func (st *stream) follow(after uint64) {
	st.leave()
	st.events = st.log.Subscribe(after, st.filter)
}

// leave releases the subscription, if there is one.
func (st *stream) leave() {
	if st.events != nil {
		st.events.Close()
		st.events = nil
	}
}

// await waits for the conditions of level, and keeps the connection alive. If the stream
// reads the store, it also waits until the node has reapplied what it had.
func (st *stream) await(ctx context.Context, level node.Read, reads bool) error {
	for reads || level.Linearizable || level.MinOffset > st.log.Head() {
		level.Wait = max(min(st.untilKeepalive(), headTimeout), time.Millisecond)
		wait, cancel := context.WithTimeout(ctx, level.Wait)
		err := st.server.node.Await(wait, level)
		cancel()
		if err == nil {
			return nil
		}
		if err := st.sleep(ctx, headPause); err != nil {
			return err
		}
	}
	return nil
}

// locate returns the offset after which the stream starts. If this node has not reached
// after yet, it asks the leader. If the leader does not know the offset either, it
// belongs to another history, and the stream starts with the oldest event.
func (st *stream) locate(ctx context.Context, after uint64) (from uint64, known bool, err error) {
	for foreign := 0; after > st.log.Head(); {
		head, err := st.leaderHead(ctx)
		if err == nil && head < after {
			foreign++
		}
		if foreign == 2 {
			return st.log.Oldest() - 1, false, nil
		}
		if err := st.sleep(ctx, headPause); err != nil {
			return 0, false, err
		}
	}
	return after, true, nil
}

func (st *stream) leaderHead(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	return st.server.node.LeaderHead(ctx)
}

// sleep waits for d and keeps the connection alive.
func (st *stream) sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	}
	if st.untilKeepalive() > 0 {
		return nil
	}
	return st.keepalive()
}

// run sends events until ctx ends.
func (st *stream) run(ctx context.Context) error {
	for {
		if st.events == nil {
			if err := st.sendSnapshot(ctx); err != nil {
				return err
			}
		}
		wait, cancel := context.WithTimeout(ctx, st.untilDue())
		err := st.deliver(wait)
		cancel()
		if errors.Is(err, errHistoryGone) {
			continue
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if err := st.sendDue(); err != nil {
			return err
		}
	}
}

// errHistoryGone ends deliver if a snapshot must replace the missing events.
var errHistoryGone = errors.New("api: the events are no longer kept")

// deliver sends batches until ctx ends.
func (st *stream) deliver(ctx context.Context) error {
	for {
		if err := ctx.Err(); err != nil {
			return err // the cursor does not check ctx if it has events
		}
		batch, err := st.events.Next(ctx, 0)
		if err != nil {
			return err
		}
		if batch.Gap != nil && st.live {
			st.leave()
			return errHistoryGone
		}
		if err := st.server.auth.checkKeySet(); err != nil {
			return err // since the stream began
		}
		if err := st.send(batch); err != nil {
			return err
		}
		if err := st.caughtUp(); err != nil {
			return err
		}
	}
}

// send writes the matching events of a batch and flushes once. A batch never ends
// inside a transaction.
func (st *stream) send(batch event.Batch) error {
	pooled := st.server.frames.Get().(*[]byte)
	defer st.server.frames.Put(pooled)
	buf := (*pooled)[:0]
	if batch.Gap != nil {
		st.server.metrics.gaps.Inc()
		buf = append(buf, batch.Gap.SSE()...)
	}
	sent := len(buf) > 0 || st.txLast != 0
	for _, e := range batch.Events {
		if !st.rw.maySee(&e.Event) {
			continue
		}
		buf = st.appendTransactionEnd(buf, e.Offset-1)
		st.awaitTransactionEnd(e)
		frame := e.SSE()
		if len(buf)+len(frame) > cap(buf) {
			if err := st.write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
		sent = true
		if len(frame) > cap(buf) {
			if err := st.write(frame); err != nil {
				return err
			}
			continue
		}
		buf = append(buf, frame...)
	}
	if !sent {
		return nil
	}
	return st.flush(st.appendTransactionEnd(buf, batch.Last))
}

// write writes b with a deadline, so that a stream ends if its client has disappeared.
func (st *stream) write(b []byte) error {
	if now := time.Now(); now.Sub(st.extended) > deadlineRefresh {
		st.extended = now
		st.server.writeUntil(st.ctl, now.Add(deadlineRefresh+st.server.cfg.StreamWriteTimeout))
		if err := st.server.streams.Err(); err != nil {
			return err // keep the deadline that was set to end the stream
		}
	}
	if len(b) == 0 {
		return nil
	}
	_, err := st.rw.Write(b)
	return err
}

// afterDone calls f when ctx ends, unless stop was called before. f does not run after
// stop has returned, because net/http reuses the response after the handler.
func afterDone(ctx context.Context, f func()) (stop func()) {
	done := make(chan struct{})
	prevent := context.AfterFunc(ctx, func() {
		defer close(done)
		f()
	})
	return func() {
		if !prevent() {
			<-done
		}
	}
}

// flush writes b and sends everything.
func (st *stream) flush(b []byte) error {
	if err := st.write(b); err != nil {
		return err
	}
	st.written = time.Now()
	return st.ctl.Flush()
}

// writeUntil sets the write deadline of an answer. It may be called concurrently with a
// write.
func (s *Server) writeUntil(ctl *http.ResponseController, t time.Time) {
	if err := ctl.SetWriteDeadline(t); err != nil && !errors.Is(err, http.ErrNotSupported) {
		s.log.Debug("write deadline", "error", err)
	}
}
