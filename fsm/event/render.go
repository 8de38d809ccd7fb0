package event

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json/jsontext"
	"math"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	renderOverhead = 192 // approximate size of a rendered event without its payload
	renderedFloat  = 13  // approximate size of one rendered vector component
	renderedChange = 56  // approximate size of one rendered SQL row change
)

// frameSize returns the approximate size of the rendered event.
func (e *Event) frameSize() int {
	// The key counts twice below, because a document's collection and id are rendered again as separate
	// fields.
	n := 0
	if e.Changes != nil {
		n = renderedChange*(len(e.Changes.Rows)+len(e.Changes.Tables)) + 2*e.Changes.KeyBytes()
	}
	return n + renderOverhead + 2*len(e.Key) + len(e.Value) +
		len(e.Collection) + len(e.ID) + len(e.Meta) + len(e.Vector)/4*renderedFloat
}

// appendSSE appends the event in the stream format. The bytes depend only on the
// record, so they are the same on every node.
func (e *Event) appendSSE(dst []byte) []byte {
	if dst == nil {
		dst = make([]byte, 0, e.frameSize())
	}
	dst = append(dst, "event: "...)
	dst = append(dst, e.Type.String()...)
	dst = append(dst, "\nid: "...)
	dst = strconv.AppendUint(dst, e.Offset, 10)
	return e.appendData(dst)
}

// AppendItem appends e in the stream format, as an item of a stream's initial snapshot. It omits the event
// id, because a client cannot resume from such an item.
func (e *Event) AppendItem(dst []byte) []byte {
	return e.appendData(append(append(dst, "event: "...), e.Type.String()...))
}

// AppendItemAt is like AppendItem, but adds the item's position in a live view as the last field of the
// "data" object.
func (e *Event) AppendItemAt(dst []byte, position int) []byte {
	const end = "}}\n\n"
	dst = e.AppendItem(dst)
	dst = append(dst[:len(dst)-len(end)], `,"position":`...)
	return append(strconv.AppendInt(dst, int64(position), 10), end...)
}

func (e *Event) appendData(dst []byte) []byte {
	dst = append(dst, "\ndata: "...)
	dst = e.appendJSON(dst)
	return append(dst, "\n\n"...)
}

func (e *Event) appendJSON(dst []byte) []byte {
	dst = append(dst, `{"offset":`...)
	dst = strconv.AppendUint(dst, e.Offset, 10)
	if e.TxFirst != 0 {
		dst = append(dst, `,"tx":[`...)
		dst = strconv.AppendUint(dst, e.TxFirst, 10)
		dst = append(dst, ',')
		dst = strconv.AppendUint(dst, e.TxLast, 10)
		dst = append(dst, ']')
	}
	dst = append(dst, `,"ts_ms":`...)
	dst = strconv.AppendInt(dst, e.Time, 10)
	dst = append(dst, `,"type":"`...)
	dst = append(dst, e.Type.String()...)
	dst = append(dst, `","data":{`...)
	switch e.Type {
	case record.StateUpdated, record.StateTouched:
		dst = e.appendUpdated(dst)
	case record.StateDeleted:
		dst = e.appendDeleted(dst)
	case record.VectorCollectionCreated:
		dst = e.appendCreated(dst)
	case record.VectorCollectionDeleted:
		dst = appendMember(dst, "collection", e.Collection)
	case record.VectorAdded, record.VectorUpserted, record.VectorUpdated:
		dst = e.appendPoint(dst)
	case record.VectorDeleted:
		dst = appendMember(dst, "collection", e.Collection)
		dst = append(dst, ',')
		dst = appendMember(dst, "id", e.ID)
		if e.Reason != 0 {
			dst = appendMember(append(dst, ','), "reason", e.Reason.String())
		}
	case record.SQLExecuted:
		dst = e.appendSQL(dst)
	}
	return append(dst, "}}"...)
}

// appendUpdated appends the fields of the "data" object for an updated or touched key, sorted by name. The
// value is copied verbatim, because it is compact JSON without line breaks.
func (e *Event) appendUpdated(dst []byte) []byte {
	collection, id, document := e.Document()
	if document {
		dst = appendMember(dst, "collection", collection)
		dst = append(dst, ',')
	}
	dst = append(dst, `"expires_at_ms":`...)
	if e.ExpiresAt == 0 {
		dst = append(dst, "null"...)
	} else {
		dst = strconv.AppendUint(dst, e.ExpiresAt, 10)
	}
	dst = append(dst, ',')
	if document {
		dst = appendMember(dst, "id", id)
		dst = append(dst, ',')
	}
	dst = appendMember(dst, "key", e.Key)
	if e.Type == record.StateTouched {
		return dst
	}
	dst = append(dst, `,"revision":`...)
	dst = strconv.AppendUint(dst, e.Revision, 10)
	dst = append(dst, `,"value":`...)
	return append(dst, e.Value...)
}

func (e *Event) appendDeleted(dst []byte) []byte {
	if collection, id, document := e.Document(); document {
		dst = appendMember(dst, "collection", collection)
		dst = append(dst, ',')
		dst = appendMember(dst, "id", id)
		dst = append(dst, ',')
	}
	dst = appendMember(dst, "key", e.Key)
	dst = append(dst, ',')
	return appendMember(dst, "reason", e.Reason.String())
}

func (e *Event) appendCreated(dst []byte) []byte {
	dst = appendMember(dst, "collection", e.Collection)
	dst = append(dst, `,"dim":`...)
	dst = strconv.AppendUint(dst, e.Dim, 10)
	dst = append(dst, ',')
	return appendMember(dst, "metric", e.Metric.String())
}

// appendPoint appends a point. Its metadata is compact JSON.
func (e *Event) appendPoint(dst []byte) []byte {
	dst = appendMember(dst, "collection", e.Collection)
	dst = append(dst, ',')
	if e.ExpiresAt != 0 {
		dst = strconv.AppendUint(append(dst, `"expires_at_ms":`...), e.ExpiresAt, 10)
		dst = append(dst, ',')
	}
	dst = appendMember(dst, "id", e.ID)
	dst = append(dst, `,"meta":`...)
	if len(e.Meta) == 0 {
		dst = append(dst, "null"...)
	} else {
		dst = append(dst, e.Meta...)
	}
	dst = append(dst, `,"vector":[`...)
	for i := 0; i < len(e.Vector); i += 4 {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = record.AppendFloat32(dst, math.Float32frombits(binary.LittleEndian.Uint32(e.Vector[i:])))
	}
	return append(dst, ']')
}

func (e *Event) appendSQL(dst []byte) []byte {
	if e.Changes != nil {
		dst = append(dst, `"changes":[`...)
		for i := range e.Changes.Rows {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendChange(dst, &e.Changes.Rows[i])
		}
		dst = append(dst, "],"...)
		if e.Changes.More {
			dst = append(dst, `"more":true,`...)
		}
	}
	dst = append(dst, `"rows_affected":`...)
	dst = strconv.AppendUint(dst, e.RowsAffected, 10)
	dst = append(dst, `,"statements":`...)
	dst = strconv.AppendUint(dst, e.Statements, 10)
	if e.Changes == nil {
		return dst
	}
	dst = append(dst, `,"tables":[`...)
	for i, name := range e.Changes.Tables {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst, _ = jsontext.AppendQuote(dst, name)
	}
	return append(dst, ']')
}

func appendChange(dst []byte, row *record.SQLChange) []byte {
	dst = append(dst, '{')
	if row.Key != "" {
		dst = append(appendKey(append(dst, `"key":`...), row.Key), ',')
	}
	if row.OldKey != "" {
		dst = append(appendKey(append(dst, `"old_key":`...), row.OldKey), ',')
	}
	dst = append(appendMember(dst, "op", row.Op.String()), `,"rowid":`...)
	if row.RowID.Set {
		dst = strconv.AppendInt(dst, int64(row.RowID.Value), 10)
	} else {
		dst = append(dst, "null"...)
	}
	return append(appendMember(append(dst, ','), "table", row.Table), '}')
}

// appendKey appends the primary key of an SQL row as a JSON object. Column values are encoded like the
// parameters of an SQL request, except that infinity is written as null instead of 9e999, which many JSON
// parsers refuse.
func appendKey(dst []byte, key record.SQLKey) []byte {
	separator := byte('{')
	for column, v := range key.Columns() {
		dst, _ = jsontext.AppendQuote(append(dst, separator), column)
		dst = append(dst, ':')
		separator = ','
		switch {
		case v.Type == record.SQLInteger:
			dst = strconv.AppendInt(dst, v.Int, 10)
		case v.Type == record.SQLReal && !math.IsInf(v.Real, 0):
			dst = strconv.AppendFloat(dst, v.Real, 'g', -1, 64)
		case v.Type == record.SQLText:
			dst, _ = jsontext.AppendQuote(dst, v.Bytes)
		case v.Type == record.SQLBlob:
			dst = append(base64.StdEncoding.AppendEncode(append(dst, `{"blob":"`...), v.Bytes), `"}`...)
		default:
			dst = append(dst, "null"...)
		}
	}
	return append(dst, '}')
}

// appendMember appends "name":"value" with minimal escapes. Invalid UTF-8 becomes U+FFFD, which is only a
// safeguard, because keys are validated before they are proposed.
func appendMember[T ~string | ~[]byte](dst []byte, name string, value T) []byte {
	dst = append(dst, '"')
	dst = append(dst, name...)
	dst = append(dst, `":`...)
	dst, _ = jsontext.AppendQuote(dst, value)
	return dst
}

// SSE returns the gap in the stream format. Its id is the last missing offset, so a
// client that resumes from it continues with the retained events.
func (g *Gap) SSE() []byte {
	dst := append([]byte(nil), "event: gap\nid: "...)
	dst = strconv.AppendUint(dst, g.To, 10)
	dst = append(dst, "\ndata: {\"from_offset\":"...)
	dst = strconv.AppendUint(dst, g.From, 10)
	dst = append(dst, `,"to_offset":`...)
	dst = strconv.AppendUint(dst, g.To, 10)
	dst = append(dst, `,"dropped":`...)
	dst = strconv.AppendUint(dst, g.Dropped(), 10)
	dst = append(dst, `,"reason":`...)
	dst = strconv.AppendQuote(dst, g.reason())
	return append(dst, "}\n\n"...)
}

func (g *Gap) reason() string {
	switch {
	case g.OtherCluster:
		return "other_cluster"
	case g.Restored:
		return "restored"
	}
	return "history_gone"
}
