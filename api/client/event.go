package client

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"time"
)

// Event types. Documents are stored as keys, so their events are StateUpdated and
// StateDeleted, with Collection and ID set.
const (
	StateUpdated      = "state_updated"
	StateDeleted      = "state_deleted"
	StateTouched      = "state_touched" // only the expiry has changed; omitted if Events.Snapshot is set
	CollectionCreated = "vector_collection_created"
	CollectionDeleted = "vector_collection_deleted"
	VectorAdded       = "vector_added"
	VectorUpserted    = "vector_upserted"
	VectorUpdated     = "vector_updated"
	VectorDeleted     = "vector_deleted"
	SQLExecuted       = "sql_executed"

	// Gap reports that the events from Event.From to Event.Offset are no longer retained. A
	// consumer that derives state from events must read the store again. The stream
	// continues after the gap. Event.Reason is "history_gone", "restored", or "other_cluster"
	// if the position came from an unrelated cluster; the offsets then start over.
	Gap = "gap"
	// Progress reports that the stream has passed Event.Offset, counting events that were
	// not selected. It is sent if Events.Progress is set, and at the end of a snapshot.
	Progress = "progress"
	// Snapshot starts a snapshot: the consumer must discard its state. The current items
	// follow, and then a Progress event. It is sent only if Events.Snapshot is set.
	Snapshot = "snapshot"
)

// Special values of Events.After.
const (
	Now    uint64 = math.MaxUint64     // only future events
	Oldest uint64 = math.MaxUint64 - 1 // all retained events, without a Gap for earlier ones
)

// An Event is a change of the store, or a Gap, Progress or Snapshot marker.
type Event struct {
	Type   string
	Offset uint64    // position in the stream; pass it as Events.After to resume
	Time   time.Time // according to the store's clock
	Tx     [2]uint64 // first and last offset of its transaction; zero = none
	From   uint64    // of a Gap

	Key      string // of state events
	Value    json.RawMessage
	Revision uint64
	Expires  time.Time // zero = never
	Reason   string    // of StateDeleted: "explicit", "ttl", or "unmatched" if the item is no longer selected
	Position int       // of StateUpdated with Events.Sort or Limit: the index of the document after the next Progress

	Collection string // of documents and vectors
	ID         string
	Meta       json.RawMessage

	Rows     []RowChange // of SQLExecuted: the changed rows
	MoreRows bool        // Rows is truncated to the first 1,000
	Tables   []string    // all changed tables; nil = unknown, if a node of version 0.1 wrote the event

	Cluster string // the cluster that Offset belongs to; pass it as Events.Cluster to resume

	Raw json.RawMessage // the complete event as the node sent it; the same on every node

	endsSnapshot bool // set on the Progress event that ends a snapshot
}

// A RowChange identifies a changed row of an SQL table.
type RowChange struct {
	Table string
	Op    string // insert, update or delete
	RowID *int64 // nil for a table without rowids

	Key    RowKey `json:",omitempty"`        // empty if a node of an older release wrote the event
	OldKey RowKey `json:"old_key,omitempty"` // empty unless an update changed the key
}

// A RowKey is the primary key of a row as a JSON object, such as {"id":7}. The key of a
// table that declares none is {"rowid":7}.
type RowKey string

// Decode unmarshals the key into a struct or map, by column name.
func (k RowKey) Decode(into any) error { return json.Unmarshal([]byte(k), into) }

// MarshalJSON implements json.Marshaler.
func (k RowKey) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(k, "null")), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (k *RowKey) UnmarshalJSON(text []byte) error {
	if string(text) != "null" {
		*k = RowKey(text)
	}
	return nil
}

// Decode unmarshals the event's Value, as json.Unmarshal does.
func (e *Event) Decode(into any) error { return json.Unmarshal(e.Value, into) }

// Vector returns the vector of a vector event.
func (e *Event) Vector() ([]float32, error) {
	var w struct{ Data struct{ Vector []float32 } }
	err := json.Unmarshal(e.Raw, &w)
	return w.Data.Vector, err
}

// eventWire is the JSON form of an Event.
type eventWire struct {
	Offset uint64   `json:"offset"`
	TsMs   int64    `json:"ts_ms"`
	Tx     []uint64 `json:"tx"`
	Data   struct {
		Key        string          `json:"key"`
		Value      json.RawMessage `json:"value"`
		Revision   uint64          `json:"revision"`
		ExpiresAt  *int64          `json:"expires_at_ms"`
		Reason     string          `json:"reason"`
		Position   int             `json:"position"`
		Collection string          `json:"collection"`
		ID         string          `json:"id"`
		Meta       json.RawMessage `json:"meta"`
		Changes    []RowChange     `json:"changes"`
		More       bool            `json:"more"`
		Tables     []string        `json:"tables"`
	} `json:"data"`
}

// decodeEvent decodes the frame of a change.
func decodeEvent(f *frame) (Event, error) {
	var w eventWire
	if err := json.Unmarshal(f.data, &w); err != nil {
		return Event{}, fmt.Errorf("%w: event %d: %w", errFrame, f.id, err)
	}
	e := Event{
		Type: f.event, Offset: w.Offset, Time: time.UnixMilli(w.TsMs), Raw: f.data,
		Key: w.Data.Key, Value: w.Data.Value, Revision: w.Data.Revision,
		Expires: unixMilli(w.Data.ExpiresAt), Reason: w.Data.Reason,
		Collection: w.Data.Collection, ID: w.Data.ID, Position: w.Data.Position, Meta: w.Data.Meta,
		Rows: w.Data.Changes, MoreRows: w.Data.More, Tables: w.Data.Tables,
	}
	if len(w.Tx) == 2 {
		e.Tx = [2]uint64(w.Tx)
	}
	return e, nil
}

// decodeGap decodes a gap frame.
func decodeGap(f *frame) (Event, error) {
	var w struct {
		From   uint64 `json:"from_offset"`
		To     uint64 `json:"to_offset"`
		Reason string `json:"reason"`
	}
	if err := json.Unmarshal(f.data, &w); err != nil {
		return Event{}, fmt.Errorf("%w: gap %d: %w", errFrame, f.id, err)
	}
	return Event{Type: Gap, Offset: w.To, From: w.From, Reason: w.Reason, Raw: f.data}, nil
}

// decodeProgress decodes a progress, caught_up or snapshot frame.
func decodeProgress(f *frame) (Event, error) {
	var w struct {
		Head   uint64 `json:"head"`   // of caught_up
		Offset uint64 `json:"offset"` // of progress
	}
	if err := json.Unmarshal(f.data, &w); err != nil {
		return Event{}, fmt.Errorf("%w: progress: %w", errFrame, err)
	}
	return Event{Type: Progress, Offset: max(w.Head, w.Offset), Raw: f.data}, nil
}
