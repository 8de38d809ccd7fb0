package record

import (
	"maps"
	"slices"
)

// EventType is the type of an event. The numbers must not change.
type EventType uint8

// The types of events.
const (
	StateUpdated            EventType = 1
	StateDeleted            EventType = 2
	VectorCollectionCreated EventType = 3
	VectorCollectionDeleted EventType = 4
	VectorAdded             EventType = 5
	VectorUpserted          EventType = 6
	VectorUpdated           EventType = 7
	VectorDeleted           EventType = 8
	SQLExecuted             EventType = 9
	StateTouched            EventType = 10
)

var eventNames = map[EventType]string{
	StateUpdated:            "state_updated",
	StateDeleted:            "state_deleted",
	VectorCollectionCreated: "vector_collection_created",
	VectorCollectionDeleted: "vector_collection_deleted",
	VectorAdded:             "vector_added",
	VectorUpserted:          "vector_upserted",
	VectorUpdated:           "vector_updated",
	VectorDeleted:           "vector_deleted",
	SQLExecuted:             "sql_executed",
	StateTouched:            "state_touched",
}

// String returns the name of the type in the API, such as "state_updated".
func (t EventType) String() string { return eventNames[t] }

// EventTypes returns the names of all types.
func EventTypes() []string { return slices.Sorted(maps.Values(eventNames)) }

// ParseEventType returns the type with this name.
func ParseEventType(name string) (EventType, bool) {
	for t, n := range eventNames {
		if n == name {
			return t, true
		}
	}
	return 0, false
}

// Reason is why a key or a vector was deleted. The numbers must not change.
type Reason uint8

// The reasons of a StateDeleted or VectorDeleted event.
const (
	Explicit Reason = 1 // a client deleted the item
	TTL      Reason = 2 // the item expired
	// Unmatched is never stored. A filtered event stream reports a deletion with this reason when an item
	// stops matching the filter.
	Unmatched Reason = 255
)

// String returns the name of the reason in the API.
func (r Reason) String() string {
	switch r {
	case TTL:
		return "ttl"
	case Unmatched:
		return "unmatched"
	}
	return "explicit"
}

// Event is one change to the data. Its binary form is stored in the segments of the event log and is the
// input of the hash chain. Its JSON form depends only on the binary form.
//
// Layout: version byte, type, offset, time (ms), first and last offset of the transaction (both 0 outside a
// transaction), key, and then, depending on the type:
//
//   - StateUpdated: value, revision, expiry time (0 means never)
//   - StateDeleted: reason byte
//   - StateTouched: expiry time
//   - VectorCollectionCreated: collection, dim, metric byte
//   - VectorCollectionDeleted: collection
//   - VectorAdded, VectorUpserted, VectorUpdated: collection, id, meta, vector, [expiry time]
//   - VectorDeleted: collection, id, and the reason byte unless the reason is Explicit
//   - SQLExecuted: rows affected, number of statements, [changes]
//
// The key is empty except in StateUpdated, StateDeleted and StateTouched events.
type Event struct {
	Offset          uint64
	Time            int64 // the store's time, in Unix ms
	Type            EventType
	TxFirst, TxLast uint64

	// These fields describe the change of a key. Vector events also use ExpiresAt and Reason.
	Key       []byte
	Value     []byte // compact JSON
	Revision  uint64
	ExpiresAt uint64 // the expiry time in Unix ms, or zero if the item never expires
	Reason    Reason // why the item was deleted; in vector events, zero means Explicit

	// These fields describe the change of a point or a vector collection.
	Collection []byte
	ID         []byte
	Meta       []byte // compact JSON; empty means null
	Vector     []byte // float32, little endian
	Dim        uint64
	Metric     Metric

	// These fields describe an SQLExecuted event.
	RowsAffected uint64 // the total over all statements
	Statements   uint64
	Changes      *SQLChanges // the changed rows, or nil if the record predates FormatCaptureRowChanges

	// Old is the previous value of the item. It is not encoded, so it is set only in events that this node
	// has applied since it started.
	Old Old
}

// Old is the value that a key or a vector had before an event changed it.
type Old struct {
	Known bool   // whether Found and JSON are valid
	Found bool   // whether the item existed
	JSON  string // the value of the key, or the metadata of the vector
}

const eventVersion = 1

// Append appends the encoded event to dst.
func (e *Event) Append(dst []byte) []byte {
	dst = append(dst, eventVersion, byte(e.Type))
	dst = AppendUint(dst, e.Offset)
	dst = AppendUint(dst, uint64(e.Time))
	dst = AppendUint(dst, e.TxFirst)
	dst = AppendUint(dst, e.TxLast)
	dst = AppendBytes(dst, e.Key)
	switch e.Type {
	case StateUpdated:
		dst = AppendBytes(dst, e.Value)
		dst = AppendUint(dst, e.Revision)
		dst = AppendUint(dst, e.ExpiresAt)
	case StateDeleted:
		dst = append(dst, byte(e.Reason))
	case StateTouched:
		dst = AppendUint(dst, e.ExpiresAt)
	case VectorCollectionCreated:
		dst = AppendBytes(dst, e.Collection)
		dst = AppendUint(dst, e.Dim)
		dst = append(dst, byte(e.Metric))
	case VectorCollectionDeleted:
		dst = AppendBytes(dst, e.Collection)
	case VectorAdded, VectorUpserted, VectorUpdated:
		dst = AppendBytes(dst, e.Collection)
		dst = AppendBytes(dst, e.ID)
		dst = appendMeta(dst, e.Meta)
		dst = AppendBytes(dst, e.Vector)
		if e.ExpiresAt != 0 {
			dst = AppendUint(dst, e.ExpiresAt)
		}
	case VectorDeleted:
		dst = AppendBytes(dst, e.Collection)
		dst = AppendBytes(dst, e.ID)
		if e.Reason != 0 {
			dst = append(dst, byte(e.Reason))
		}
	case SQLExecuted:
		dst = AppendUint(dst, e.RowsAffected)
		dst = AppendUint(dst, e.Statements)
		if e.Changes != nil {
			dst = e.Changes.Append(dst)
		}
	}
	return dst
}

// DecodeEvent parses an event. Its byte slices are slices of b.
func DecodeEvent(b []byte) (Event, error) {
	r := Reader{b: b}
	if v := r.Byte("event version"); r.err == nil && v != eventVersion {
		return Event{}, corrupt("unknown event version")
	}
	e := Event{Type: EventType(r.Byte("event type"))}
	e.Offset = r.Uint("event offset")
	e.Time = r.Time("event time")
	e.TxFirst = r.Uint("event tx")
	e.TxLast = r.Uint("event tx")
	key := r.Bytes("event key")
	switch e.Type {
	case StateUpdated, StateDeleted, StateTouched:
		e.Key = key
		e.decodeState(&r)
	case VectorCollectionCreated, VectorCollectionDeleted, VectorAdded, VectorUpserted, VectorUpdated, VectorDeleted:
		if len(key) > 0 {
			r.fail("event key")
		}
		e.decodeVector(&r)
	case SQLExecuted:
		if len(key) > 0 {
			r.fail("event key")
		}
		e.RowsAffected = r.Uint("event rows affected")
		e.Statements = r.Uint("event statements")
		if r.Len() > 0 {
			e.Changes = r.SQLChanges()
		}
	default:
		r.fail("unknown event type")
	}
	if err := r.Done("event"); err != nil {
		return Event{}, err
	}
	return e, nil
}

// decodeState reads the fields after the key of a state event.
func (e *Event) decodeState(r *Reader) {
	switch e.Type {
	case StateUpdated:
		e.Value = r.Bytes("event value")
		e.Revision = r.Uint("event revision")
		e.ExpiresAt = r.Uint("event expiry")
	case StateTouched:
		e.ExpiresAt = r.Uint("event expiry")
	default:
		if e.Reason = Reason(r.Byte("event reason")); e.Reason != Explicit && e.Reason != TTL {
			r.fail("event reason")
		}
	}
}

// decodeVector reads the fields after the key of a vector event.
func (e *Event) decodeVector(r *Reader) {
	e.Collection = r.collection("event collection")
	switch e.Type {
	case VectorCollectionCreated:
		e.Dim = r.dim("event dim")
		e.Metric = r.metric("event metric")
	case VectorAdded, VectorUpserted, VectorUpdated:
		e.ID = r.Bytes("event id")
		e.Meta = r.meta("event meta")
		e.Vector = r.vector("event vector")
		if r.Len() > 0 {
			if e.ExpiresAt = r.Uint("event expiry"); e.ExpiresAt == 0 {
				r.fail("event expiry")
			}
		}
	case VectorDeleted:
		e.ID = r.Bytes("event id")
		if r.Len() > 0 {
			if e.Reason = Reason(r.Byte("event reason")); e.Reason != TTL {
				r.fail("event reason")
			}
		}
	}
}

// Document returns the collection and the id of the document that the event changes. ok is false if the
// event's key is not a document key.
func (e *Event) Document() (collection, id string, ok bool) {
	return SplitDocumentKey(string(e.Key))
}

// CollectionName reports whether s is a valid name of a collection: [A-Za-z0-9_.-]+
// without a leading dot. Such a name is safe for a directory.
func CollectionName[T ~string | ~[]byte](s T) bool {
	if len(s) == 0 || s[0] == '.' {
		return false
	}
	for i := range len(s) {
		c := s[i]
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_', c == '.', c == '-':
		default:
			return false
		}
	}
	return true
}

// StoredBytes returns the size of the key or the point that e has written, and 0 for other events.
func (e *Event) StoredBytes() int {
	switch e.Type {
	case StateUpdated, VectorAdded, VectorUpserted, VectorUpdated:
		return len(e.Key) + len(e.Value) + len(e.ID) + len(e.Meta) + len(e.Vector)
	}
	return 0
}
