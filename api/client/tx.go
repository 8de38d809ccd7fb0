package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"
)

// A Tx is a transaction of operations on keys, documents, vectors and SQL. Either all
// take effect, or none:
//
//	var tx client.Tx
//	tx.Check("account:1", client.IfRevision(account.Revision))
//	order := tx.PutDocument("orders", "o-17", Order{...})
//	tx.Exec("INSERT INTO audit (what) VALUES (?)", "o-17")
//	err := c.Commit(ctx, &tx)
//
// The methods of Tx only record operations; [Client.Commit] sends them and fills in the
// results that the methods returned. Each operation sees the effects of those before it.
// If one is refused, Commit returns an [*Error] whose Operation is its index. The zero
// value is an empty transaction.
type Tx struct {
	operations []any
	// results holds the value into which each operation's result is decoded, or nil to discard the result.
	results []any
	// pushed is the timestamp in the id of the last job added by Push, in Unix microseconds.
	pushed int64
}

// txState is an operation on a key or a document.
type txState struct {
	Op         string  `json:"op,omitempty"`
	Key        string  `json:"key,omitempty"`
	Collection string  `json:"collection,omitempty"`
	ID         string  `json:"id,omitempty"`
	Value      *raw    `json:"value,omitempty"`
	Doc        *raw    `json:"doc,omitempty"`
	Patch      *raw    `json:"patch,omitempty"`
	Filter     Filter  `json:"filter,omitempty"`
	TTL        *int64  `json:"ttl_ms,omitempty"`
	KeepTTL    bool    `json:"keep_ttl,omitempty"`
	IfRevision *uint64 `json:"if_revision,omitempty"`
}

// raw wraps a value so that omitempty does not drop a null.
type raw struct{ value any }

// MarshalJSON implements json.Marshaler.
func (r raw) MarshalJSON() ([]byte, error) { return encode(r.value) }

// Deleted is the result of a delete in a transaction: whether the item existed.
type Deleted struct {
	Deleted bool `json:"deleted"`
}

func (tx *Tx) add(operation, result any) {
	tx.operations = append(tx.operations, operation)
	tx.results = append(tx.results, result)
}

// Put writes a key.
func (tx *Tx) Put(key string, value any, options ...PutOption) *Item {
	p, item := newPut(key, value, options), &Item{}
	tx.add(txState{
		Op: "state.put", Key: key, Value: &raw{value}, TTL: p.TTL, KeepTTL: p.KeepTTL, IfRevision: p.IfRevision,
	}, item)
	return item
}

// Touch changes the expiry of a key, as [Client.Touch] does.
func (tx *Tx) Touch(key string, ttl time.Duration, conditions ...Revision) *Item {
	item := &Item{}
	tx.add(txState{Op: "state.touch", Key: key, TTL: ttlMillis(ttl), IfRevision: condition(conditions)}, item)
	return item
}

// Delete removes a key.
func (tx *Tx) Delete(key string, conditions ...Revision) *Deleted {
	deleted := &Deleted{}
	tx.add(txState{Op: "state.delete", Key: key, IfRevision: condition(conditions)}, deleted)
	return deleted
}

// Check makes the transaction fail unless key is at the given revision.
func (tx *Tx) Check(key string, is Revision) {
	tx.add(txState{Op: "state.check", Key: key, IfRevision: condition([]Revision{is})}, nil)
}

func condition(of []Revision) *uint64 {
	if len(of) == 0 {
		return nil
	}
	return (*uint64)(&of[len(of)-1])
}

// PutDocument writes a document.
func (tx *Tx) PutDocument(collection, id string, doc any, options ...PutOption) *Document {
	return tx.writeDocument("doc.put", collection, id, doc, options)
}

// InsertDocument writes a document under a new id, as [Documents.Insert] does.
func (tx *Tx) InsertDocument(collection string, doc any, options ...PutOption) *Document {
	return tx.writeDocument("doc.insert", collection, "", doc, options)
}

func (tx *Tx) writeDocument(op, collection, id string, doc any, options []PutOption) *Document {
	p, written := newPut("", nil, options), &Document{}
	tx.add(txState{
		Op: op, Collection: collection, ID: id, Doc: &raw{doc},
		TTL: p.TTL, KeepTTL: p.KeepTTL, IfRevision: p.IfRevision,
	}, written)
	return written
}

// PatchDocument applies a JSON merge patch to a document, as [Documents.Patch] does.
func (tx *Tx) PatchDocument(collection, id string, patch any, conditions ...Revision) *Document {
	patched := &Document{}
	tx.add(txState{
		Op: "doc.patch", Collection: collection, ID: id, Patch: &raw{patch}, IfRevision: condition(conditions),
	}, patched)
	return patched
}

// DeleteDocuments removes up to 10,000 documents that match filter.
func (tx *Tx) DeleteDocuments(collection string, filter Filter) *DeletedDocuments {
	deleted := &DeletedDocuments{}
	tx.add(txState{Op: "doc.delete_matching", Collection: collection, Filter: filter}, deleted)
	return deleted
}

// DeletedDocuments is the result of [Tx.DeleteDocuments] and [Tx.DeleteVectors].
type DeletedDocuments struct {
	Count int `json:"deleted"`
}

// DeleteDocument removes a document.
func (tx *Tx) DeleteDocument(collection, id string, conditions ...Revision) *Deleted {
	deleted := &Deleted{}
	tx.add(txState{Op: "doc.delete", Collection: collection, ID: id, IfRevision: condition(conditions)}, deleted)
	return deleted
}

// txVector is an operation on a vector.
type txVector struct {
	Op         string  `json:"op"`
	Collection string  `json:"collection"`
	ID         string  `json:"id"`
	Vector     *string `json:"vector_b64,omitempty"`
	Meta       any     `json:"meta,omitempty"`
	MetaPatch  *raw    `json:"meta_patch,omitempty"`
	TTL        *int64  `json:"ttl_ms,omitempty"`
}

// UpsertVector writes a vector.
func (tx *Tx) UpsertVector(collection string, p Point) {
	tx.add(txVector{
		Op: "vector.upsert", Collection: collection, ID: p.ID, Vector: encodeVector(p.Vector), Meta: p.Meta,
		TTL: p.ttl(),
	}, nil)
}

// UpsertVectors writes up to 10,000 vectors as one operation. If a point is refused, the
// whole transaction is refused.
func (tx *Tx) UpsertVectors(collection string, points []Point) {
	if len(points) == 0 {
		// Nodes refuse an empty batch. Add a delete that matches nothing instead, so that later operations
		// keep their indexes.
		tx.DeleteVectors(collection, Filter{"$id": ""})
		return
	}
	tx.add(map[string]any{"op": "vector.upsert_batch", "collection": collection, "items": slices.Clone(points)}, nil)
}

// UpdateVector changes the vector or the metadata of a point, as [Vectors.Update] does.
func (tx *Tx) UpdateVector(collection string, p Point) {
	tx.add(txVector{
		Op: "vector.update", Collection: collection, ID: p.ID, Vector: encodeVector(p.Vector), Meta: p.Meta,
	}, nil)
}

// PatchVectorMeta applies a JSON merge patch to the metadata of a point, as
// [Vectors.PatchMeta] does.
func (tx *Tx) PatchVectorMeta(collection, id string, patch any) {
	tx.add(txVector{Op: "vector.update", Collection: collection, ID: id, MetaPatch: &raw{patch}}, nil)
}

// DeleteVector removes a vector.
func (tx *Tx) DeleteVector(collection, id string) {
	tx.add(txVector{Op: "vector.delete", Collection: collection, ID: id}, nil)
}

// DeleteVectors removes up to 10,000 vectors whose metadata matches filter.
func (tx *Tx) DeleteVectors(collection string, filter Filter) *DeletedDocuments {
	deleted := &DeletedDocuments{}
	tx.add(txState{Op: "vector.delete_matching", Collection: collection, Filter: filter}, deleted)
	return deleted
}

// txExec is an SQL statement.
type txExec struct {
	Op string `json:"op"`
	statementWire
}

// Exec runs an SQL statement that writes.
func (tx *Tx) Exec(sql string, params ...any) *Result {
	result := &Result{}
	tx.add(txExec{"sql.exec", Statement{sql, params}.wire()}, result)
	return result
}

// Commit applies the operations of tx atomically and fills in their results.
func (c *Client) Commit(ctx context.Context, tx *Tx) error {
	c = c.KeepUser()
	for {
		refusal := c.commit(ctx, tx)
		ack := tx.refusedAck(refusal)
		// If a job's acknowledgment failed on an outdated revision, retry with the job's current revision. That
		// is impossible if the caller has chosen the idempotency key, because a key cannot be reused for a
		// different request.
		if ack == nil || c.key != "" {
			return refusal
		}
		if changed, err := ack.refresh(ctx); !changed {
			return cmp.Or(err, refusal)
		}
	}
}

func (c *Client) commit(ctx context.Context, tx *Tx) error {
	members := map[string]any{"operations": tx.operations}
	if slices.ContainsFunc(tx.operations, func(op any) bool { x, _ := op.(txExec); return x.ExpectRows != nil }) {
		// An older node would silently ignore expect_rows inside an operation, but it rejects unknown
		// top-level fields. Send "rows", which was introduced together with expect_rows, so that such a
		// node refuses the request.
		members["rows"] = "objects"
	}
	body, err := encode(members)
	if err != nil {
		return err
	}
	var out struct{ Results []json.RawMessage }
	if err := c.do(ctx, &request{kind: write, method: http.MethodPost, path: "/v1/tx", body: body}, &out); err != nil {
		return err
	}
	return eachResult(out.Results, len(tx.operations), func(i int, result json.RawMessage) error {
		switch into := tx.results[i].(type) {
		case nil:
			return nil
		case *txAck:
			into.job.markSettled()
			return nil
		case *Document:
			var w documentWire
			err := json.Unmarshal(result, &w)
			*into = w.document()
			return err
		case *UpdatedDocuments:
			var w updatedWire
			err := json.Unmarshal(result, &w)
			into.Documents = w.documents()
			return err
		default:
			return json.Unmarshal(result, into)
		}
	})
}
