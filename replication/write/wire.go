package write

import (
	"encoding/binary"
	"fmt"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/replication/session"
)

// This file encodes the request with which a follower forwards a batch, and the leader's answer. Numbers are
// unsigned varints.
//
// Request: ticket, number of records, then each as its length and bytes.
// Answer: leader's term, the entry's index and term, number of results, each as
// its length and bytes.

func encodeForward(t session.Ticket, records [][]byte) []byte {
	return session.AppendList(session.AppendTicket(nil, t), records)
}

func decodeForward(b []byte) (t session.Ticket, records [][]byte, err error) {
	if t, b, err = session.TakeTicket(b); err != nil {
		return t, nil, err
	}
	if records, err = session.DecodeList(b); err != nil {
		return t, nil, err
	}
	if len(records) == 0 || len(records) > session.MaxRecords {
		return t, nil, fmt.Errorf("%w: a batch of %d records", session.ErrMalformed, len(records))
	}
	return t, records, nil
}

func encodeForwarded(o outcome) []byte {
	b := binary.AppendUvarint(nil, o.leaderTerm)
	b = binary.AppendUvarint(b, o.at.Index)
	b = binary.AppendUvarint(b, o.at.Term)
	return session.AppendList(b, o.results)
}

func decodeForwarded(b []byte, want int) (outcome, error) {
	var o outcome
	b, err := session.TakeUvarints(b, &o.leaderTerm, &o.at.Index, &o.at.Term)
	if err != nil {
		return outcome{}, err
	}
	if o.results, err = session.DecodeList(b); err != nil {
		return outcome{}, err
	}
	if len(o.results) != want {
		return outcome{}, fmt.Errorf("%w: %d results for %d records", session.ErrMalformed, len(o.results), want)
	}
	return o, nil
}

// spanIDLen is the encoded size of a span's trace id, span id and flags. A traced request is encoded as a list.
// Each item except the last describes one span, and consists of these three fields followed by the trace state. The
// last item is the encoded batch.
const spanIDLen = 16 + 8 + 1

func encodeTraced(forward spans, batch []byte) []byte {
	items := make([][]byte, 0, len(forward)+1)
	for _, span := range forward[:min(len(forward), session.MaxRecords-1)] {
		c := span.SpanContext()
		id, own := c.TraceID(), c.SpanID()
		item := append(append(id[:], own[:]...), byte(c.TraceFlags()))
		items = append(items, append(item, c.TraceState().String()...))
	}
	return session.AppendList(nil, append(items, batch))
}

func decodeTraced(req []byte) (parents []trace.SpanContext, batch []byte, err error) {
	items, err := session.DecodeList(req)
	if err != nil || len(items) == 0 {
		return nil, nil, session.ErrMalformed
	}
	last := len(items) - 1
	for _, item := range items[:last] {
		if len(item) < spanIDLen {
			return nil, nil, session.ErrMalformed
		}
		state, _ := trace.ParseTraceState(string(item[spanIDLen:])) // An invalid trace state is dropped.
		parents = append(parents, trace.NewSpanContext(trace.SpanContextConfig{
			TraceID:    trace.TraceID(item[:16]),
			SpanID:     trace.SpanID(item[16:24]),
			TraceFlags: trace.TraceFlags(item[24]),
			TraceState: state, Remote: true,
		}))
	}
	return parents, items[last], nil
}
