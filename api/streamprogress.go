package api

import (
	"context"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// Events that a stream sends if the client requests progress. Only progress has an id,
// so that a client can resume from there even if its filter has not matched for a long
// time. It also ends a transaction whose last event the stream does not show, for which a
// live stream gets it too.

// appendHello appends the first event, if progress is requested.
func (st *stream) appendHello(dst []byte) []byte {
	if !st.progress {
		return dst
	}
	node := st.server.node
	dst = appendString(append(dst, "event: hello\ndata: {\"cluster\":"...), node.ClusterID())
	dst = appendString(append(dst, `,"node":`...), node.ID())
	dst = strconv.AppendUint(append(dst, `,"head":`...), st.log.Head(), 10)
	dst = strconv.AppendUint(append(dst, `,"oldest":`...), st.log.Oldest(), 10)
	return append(dst, "}\n\n"...)
}

// caughtUp reports, once, that all events have been sent up to the head at the start of
// the stream. Batches end with transactions, so the reported offset does, too.
func (st *stream) caughtUp() error {
	at := st.events.Position()
	if !st.catchingUp || at < st.target {
		return nil
	}
	st.catchingUp = false
	frame := strconv.AppendUint([]byte("event: caught_up\ndata: {\"head\":"), at, 10)
	return st.flush(append(frame, "}\n\n"...))
}

// appendProgress appends the current offset of a stream.
func appendProgress(dst []byte, offset uint64) []byte {
	dst = strconv.AppendUint(append(dst, "event: progress\nid: "...), offset, 10)
	dst = strconv.AppendUint(append(dst, "\ndata: {\"offset\":"...), offset, 10)
	return append(dst, "}\n\n"...)
}

// awaitTransactionEnd notes whether the client awaits the end of a transaction after e.
func (st *stream) awaitTransactionEnd(e *event.Event) {
	st.txLast = 0
	if (st.progress || st.live) && e.Offset < e.TxLast {
		st.txLast = e.TxLast
	}
}

// appendTransactionEnd appends progress if the awaited transaction ends at or before
// offset.
func (st *stream) appendTransactionEnd(dst []byte, offset uint64) []byte {
	if st.txLast == 0 || st.txLast > offset {
		return dst
	}
	dst = appendProgress(dst, st.txLast)
	st.txLast = 0
	return dst
}

// finishTransaction sends the rest of a transaction if the client resumes inside one, and
// returns the offset after which the stream continues.
func (st *stream) finishTransaction(ctx context.Context, after uint64) (uint64, error) {
	if !st.progress && !st.live || after == 0 || after >= st.log.Head() {
		return after, nil
	}
	rest, err := st.log.Cursor(after).Next(ctx, 1)
	if err != nil || rest.Gap != nil {
		return after, err
	}
	if first := rest.Events[0].TxFirst; first == 0 || first > after {
		return after, nil
	}
	st.txLast = rest.Last
	rest.Events = st.filter.SelectAll(rest.Events)
	return rest.Last, st.send(rest)
}

// untilKeepalive returns the time until a keepalive is due.
func (st *stream) untilKeepalive() time.Duration {
	return st.server.cfg.Keepalive - time.Since(st.written)
}

// untilDue returns the time until something must be sent even without events.
func (st *stream) untilDue() time.Duration {
	due := st.untilKeepalive()
	if st.progress {
		due = min(due, st.server.cfg.Keepalive-time.Since(st.reported))
	}
	return max(due, time.Millisecond)
}

// sendDue sends what is due without events.
func (st *stream) sendDue() error {
	if st.progress && time.Since(st.reported) >= st.server.cfg.Keepalive {
		st.reported = time.Now()
		return st.flush(appendProgress(nil, st.events.Position()))
	}
	if st.untilKeepalive() > 0 {
		return nil // events were sent meanwhile
	}
	return st.keepalive()
}

func (st *stream) keepalive() error { return st.flush([]byte(": keepalive\n\n")) }
