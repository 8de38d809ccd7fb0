package api

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const defaultListLimit = 100

// keyHandlers serves /v1/state, and decodes the key operations of /v1/tx.
type keyHandlers struct {
	store  *node.State
	writer *keyWriter
	// offset returns the newest offset that the node has applied.
	offset func() uint64
	limits *limits
}

func (h *keyHandlers) get(w *response, r *request) error {
	item, offset, err := h.store.Get(r.readDeadline(), r.key, r.level)
	if err != nil {
		return err
	}
	result := newKeyItem(item)
	if isIndexKey(r.key) { // Send no ETag, because the revision of an index key does not change with its value.
		return w.reply(offset, &result)
	}
	return replyRevision(w, r, offset, item.Revision, &result)
}

// getBatch reads several keys from one consistent view of the store.
func (h *keyHandlers) getBatch(w *response, r *request) error {
	var body keysBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	keys, err := body.decode(h.limits, r)
	if err != nil {
		return err
	}
	// This read evaluates filters if the token has per-item rules, or if a key belongs to the document
	// index. Its time then counts against the token's rate limits, like the time of a search.
	if r.level.Scope != nil || slices.ContainsFunc(keys, isIndexKey) {
		r.level.Meter = r.write.Meter
	}
	r.passGate()
	items, offset, err := h.store.GetAll(r.deadline(), keys, r.level)
	if err != nil {
		return err
	}
	results := make([]*keyItem, len(items))
	for i, item := range items {
		if item != nil {
			results[i] = new(newKeyItem(item))
		}
	}
	return w.replyChunked(offset, &resultList[*keyItem]{results})
}

// isIndexKey reports whether key belongs to the document index. The value of such a key is computed by a
// scan.
func isIndexKey(key string) bool { return strings.HasPrefix(key, doc.KeyPrefix) }

func (h *keyHandlers) list(w *response, r *request) error {
	limit, err := r.query.uint("limit", defaultListLimit)
	if err != nil {
		return err
	}
	if limit == 0 {
		return fault.New(fault.InvalidArgument, "limit must be at least 1")
	}
	prefix, _, err := r.query.alias("prefix", "key_prefix")
	if err != nil {
		return err
	}
	after, _ := r.query.get("after")
	if err := cmp.Or(
		h.limits.key.CheckLength("prefix", len(prefix)),
		h.limits.key.CheckLength("after", len(after)),
	); err != nil {
		return err
	}
	pageSize := int(min(limit, node.MaxListLimit))
	items, offset, err := h.store.List(r.readDeadline(), prefix, after, pageSize, r.bearer.token.Keys(), r.level)
	if err != nil {
		return err
	}
	results := make([]keyItem, len(items))
	for i, item := range items {
		results[i] = newKeyItem(item)
	}
	return w.replyChunked(offset, results)
}

func (h *keyHandlers) put(w *response, r *request) error {
	var body putBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	if body.Value == nil {
		return wire.ErrMissing("value")
	}
	if err := h.limits.json.CheckSize("value", body.Value); err != nil {
		return err
	}
	res, err := h.writer.put(w, r, body.record([]byte(r.key), body.Value))
	if err != nil {
		return err
	}
	return w.reply(res.Offset, &putResult{r.key, versionOf(&res)})
}

func (h *keyHandlers) delete(w *response, r *request) error { return h.writer.delete(w, r, r.key) }

// putBatch writes the valid puts of a batch as one record.
func (h *keyHandlers) putBatch(w *response, r *request) error {
	var body batchBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	b, err := body.decode(h.limits)
	if err != nil {
		return err
	}
	if text, ok := r.query.get("atomic"); ok && !b.atomic && text != "false" && text != "0" {
		return fault.New(fault.InvalidArgument, "atomic belongs in the body of a batch, not in its query")
	}
	rec, err := b.record(h.limits, r)
	if err != nil {
		return err
	}
	res := record.Result{Offset: h.offset()}
	if len(rec.Puts) > 0 {
		if res, err = h.store.Batch(r.deadline(), rec, &r.write); err != nil {
			return err
		}
	}
	if len(res.Batch) != len(rec.Puts) {
		return fault.New(fault.Internal, "batch of %d puts has %d results", len(rec.Puts), len(res.Batch))
	}
	results, written := b.results(res.Batch)
	h.writer.puts.Add(float64(written))
	return w.reply(res.Offset, &resultList[batchResult]{results})
}

func (h *keyHandlers) txPut(in txInput) (operation, error) {
	put, err := decodeKeyPut(in.object)
	if err != nil {
		return operation{}, err
	}
	return h.writer.putOperation(&put, put.Key, func(res *record.Result) any {
		return &putResult{string(put.Key), versionOf(res)}
	}), checkPut(&put, h.limits)
}

func (h *keyHandlers) txDelete(in txInput) (operation, error) {
	body, err := decodeKey(in, h.limits)
	return h.writer.deleteOperation(body.Key, body.IfRevision.Optional), err
}

func (h *keyHandlers) txCheck(in txInput) (operation, error) {
	body, err := decodeKey(in, h.limits)
	if err == nil && !body.IfRevision.Set {
		err = wire.ErrMissing("if_revision")
	}
	return operation{
		record:   &record.StateCheck{Key: body.Key, Revision: body.IfRevision.Value},
		resource: access.Key(string(body.Key)),
		readOnly: true,
		result:   func(context.Context, *record.Result) (any, error) { return okResult{true}, nil },
	}, err
}

// keyWriter puts and deletes keys. It also writes documents, because they are stored as keys.
type keyWriter struct {
	store         *node.State
	puts, deletes prometheus.Counter
}

// put adds the TTL and the preconditions from the query and headers of r to the given record, writes the
// record, and sets the ETag.
func (k *keyWriter) put(w *response, r *request, put record.StatePut) (res record.Result, err error) {
	if err := r.query.mergeTTL(&put); err != nil {
		return res, err
	}
	if put.IfExists, err = mergePrecondition(r, k.store, string(put.Key), &put.IfRevision); err != nil {
		return res, err
	}
	if res, err = k.store.Put(r.deadline(), put, &r.write); err != nil {
		return res, err
	}
	k.puts.Inc()
	w.setETag(res.Revision)
	return res, nil
}

// delete deletes a key, and replies whether it existed.
func (k *keyWriter) delete(w *response, r *request, key string) error {
	if err := r.discardBody(); err != nil {
		return err
	}
	rec := record.StateDelete{Key: []byte(key)}
	mustExist, err := mergePrecondition(r, k.store, key, &rec.IfRevision)
	if err != nil {
		return err
	}
	res, err := k.store.Delete(r.deadline(), rec, &r.write)
	if err != nil {
		return err
	}
	if res.Deleted {
		k.deletes.Inc()
	} else if mustExist {
		return fault.New(fault.RevisionMismatch, "the key does not exist").At(res.Offset)
	}
	return w.reply(res.Offset, &deleteResult{res.Deleted})
}

// putOperation returns a transaction operation for rec, which writes key. The result callback builds the
// operation's response.
func (k *keyWriter) putOperation(rec node.Operation, key []byte, result func(*record.Result) any) operation {
	counted := func(_ context.Context, res *record.Result) (any, error) {
		k.puts.Inc()
		return result(res), nil
	}
	return operation{record: rec, resource: access.Key(string(key)), result: counted}
}

// deleteOperation returns a transaction operation that deletes key.
func (k *keyWriter) deleteOperation(key []byte, ifRevision record.Optional) operation {
	return operation{
		record:   &record.StateDelete{Key: key, IfRevision: ifRevision},
		resource: access.Key(string(key)),
		result: func(_ context.Context, res *record.Result) (any, error) {
			if res.Deleted {
				k.deletes.Inc()
			}
			return deleteResult{res.Deleted}, nil
		},
	}
}

// putOptions holds the optional JSON fields for writing a key or a document.
type putOptions struct {
	TTL        wire.OptionalUint `json:"ttl_ms"`
	KeepTTL    wire.OptionalBool `json:"keep_ttl"`
	IfRevision wire.OptionalUint `json:"if_revision"`
}

func (o *putOptions) record(key, value []byte) record.StatePut {
	return record.StatePut{
		Key: key, Value: value,
		TTL: o.TTL.Optional, KeepTTL: bool(o.KeepTTL),
		IfRevision: o.IfRevision.Optional,
	}
}

// putBody is the request body of PUT /v1/state/{key}.
type putBody struct {
	Value wire.StoredValue `json:"value"`
	putOptions
}

// keyPutBody is the JSON form of a put in a batch or a transaction.
type keyPutBody struct {
	Key wire.Text `json:"key"`
	putBody
}

func decodeKeyPut(v jsontext.Value) (record.StatePut, error) {
	var body keyPutBody
	switch err := wire.DecodeObject(v, "an operation", &body); {
	case err != nil:
		return record.StatePut{}, err
	case body.Key == nil:
		return record.StatePut{}, wire.ErrMissing("key")
	case body.Value == nil:
		return record.StatePut{}, wire.ErrMissing("value")
	}
	return body.record(body.Key, body.Value), nil
}

// checkPut performs the validation of put that does not depend on the stored data.
func checkPut(put *record.StatePut, l *limits) error {
	if err := cmp.Or(l.checkWritableKey(string(put.Key)), l.json.CheckSize("value", put.Value)); err != nil {
		return err
	}
	return record.Validate(put)
}

// keyBody is the JSON form of the state.delete and state.check operations.
type keyBody struct {
	Key        wire.Text         `json:"key"`
	IfRevision wire.OptionalUint `json:"if_revision"`
}

func decodeKey(in txInput, l *limits) (body keyBody, err error) {
	if err := in.decode(&body); err != nil {
		return body, err
	}
	if body.Key == nil {
		return body, wire.ErrMissing("key")
	}
	return body, l.checkWritableKey(string(body.Key))
}

// keyItem is the JSON form of a key and its value in a response.
type keyItem struct {
	Key   string   `json:"key"`
	Value wire.Raw `json:"value"`
	version
}

func newKeyItem(item *state.Item) keyItem {
	return keyItem{item.Key(), wire.Raw(item.Value()), newVersion(item.Revision, item.ExpiresAt)}
}

type putResult struct {
	Key string `json:"key"`
	version
}

// version holds the revision and the expiry time of a key, as they appear in responses.
type version struct {
	Revision  uint64  `json:"revision"`
	ExpiresAt *uint64 `json:"expires_at_ms"` // Nil means that the key never expires.
}

func newVersion(revision, expiresAt uint64) version {
	if expiresAt == 0 {
		return version{Revision: revision}
	}
	return version{revision, new(expiresAt)}
}

func versionOf(res *record.Result) version { return newVersion(res.Revision, res.ExpiresAt) }
