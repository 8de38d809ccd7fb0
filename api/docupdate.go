package api

import (
	"cmp"
	"context"
	"encoding/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func (h *docHandlers) insert(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	insert := record.DocInsert{Collection: []byte(r.collection)}
	if insert.Value, err = wire.DecodeStored(body, "doc", h.limits.json); err != nil {
		return err
	}
	if err := r.query.merge("ttl_ms", &insert.TTL); err != nil {
		return err
	}
	res, err := h.store.Insert(r.deadline(), insert, &r.write)
	if err != nil {
		return err
	}
	h.writer.puts.Inc()
	w.setETag(res.Revision)
	return w.reply(res.Offset, r.bearer.writtenDoc(r.collection, string(res.Value), insert.Value, &res))
}

type docInsertBody struct {
	Collection wire.Text         `json:"collection"`
	Doc        jsontext.Value    `json:"doc"`
	TTL        wire.OptionalUint `json:"ttl_ms"`
}

func (h *docHandlers) txInsert(in txInput) (operation, error) {
	var body docInsertBody
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	if err := cmp.Or(
		wire.Require("collection", body.Collection),
		wire.Require("doc", body.Doc),
		h.limits.checkCollection(string(body.Collection)),
	); err != nil {
		return operation{}, err
	}
	if wire.Lookup(in.object, "id") != nil {
		return operation{}, wire.Unprocessable("doc.insert generates the id: use doc.put to choose one")
	}
	doc, err := wire.DecodeStored(body.Doc, "doc", h.limits.json)
	return operation{
		record:   &record.DocInsert{Collection: body.Collection, Value: doc, TTL: body.TTL.Optional},
		resource: access.Documents(string(body.Collection)),
		result: func(_ context.Context, res *record.Result) (any, error) {
			h.writer.puts.Inc()
			return in.bearer.writtenDoc(string(body.Collection), string(res.Value), doc, res), nil
		},
	}, err
}

type docUpdateBody struct {
	filterMembers
	Sort   wire.Strings      `json:"sort"`
	Limit  wire.OptionalUint `json:"limit"`
	Set    wire.Object       `json:"set"`
	Unset  wire.Strings      `json:"unset"`
	Add    wire.Object       `json:"add"`
	Upsert wire.OptionalBool `json:"upsert"`
	Expect wire.OptionalUint `json:"expect_documents"`
}

// parse validates the update and returns it as a query. Its log record carries this node's size limit, so
// that all nodes enforce the same limit when they apply it.
func (b *docUpdateBody) parse(
	collection []byte, where compactFilter, sender bearer, l *limits, counted *quota,
) (*plan.Query, error) {
	u := record.DocUpdate{
		Collection: collection, Filter: where, Sort: b.Sort, Set: b.Set, Unset: b.Unset, Add: b.Add,
		Limit: 1, Upsert: bool(b.Upsert), MaxBytes: uint64(l.json.Max), Expect: b.Expect.Optional,
	}
	if b.Limit.Set {
		u.Limit = int(min(b.Limit.Value, record.MaxDocUpdate+1))
	}
	q, err := parseMatching(&u, where, l, counted)
	if err != nil {
		return nil, err
	}
	if id, ok := q.Filter.ID(); ok && u.Upsert {
		// Do not add the token's rules to the filter of an upsert, which must consist of the id alone. The
		// rules are checked when the record is applied instead.
		return q, l.checkID(id)
	}
	return sender.narrow(q, record.Update)
}

func (h *docHandlers) update(w *response, r *request) error {
	var where compactFilter
	body := docUpdateBody{filterMembers: where.members()}
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	update, err := body.parse([]byte(r.collection), where, r.bearer, h.limits, r.newQuota())
	if err != nil {
		return err
	}
	pool := access.BulkWrites
	if _, byID := update.Filter.ID(); byID {
		pool = access.UpdatesByID
	}
	if err := w.meter.enterLate(r, pool); err != nil {
		return err
	}
	res, err := h.store.WriteMatching(r.deadline(), update, &r.write)
	if err != nil {
		return err
	}
	return w.replyChunked(res.Offset, h.updated(r.bearer, r.collection, &res))
}

func (h *docHandlers) txUpdate(in txInput) (operation, error) {
	collection, err := in.collection(h.limits)
	if err != nil {
		return operation{}, err
	}
	var where compactFilter
	body := struct {
		txCollection
		docUpdateBody
	}{docUpdateBody: docUpdateBody{filterMembers: where.members()}}
	if err := in.decodeStrict(&body); err != nil {
		return operation{}, err
	}
	update, err := body.parse(collection, where, in.bearer, h.limits, in.quota)
	result := func(_ context.Context, res *record.Result) (any, error) {
		return h.updated(in.bearer, string(collection), res), nil
	}
	return operation{record: update, resource: access.Documents(string(collection)), result: result}, err
}

// updateResult is the response to an update by filter.
type updateResult struct {
	Documents []updatedDoc `json:"documents"`
}

type updatedDoc struct {
	ID        string   `json:"id"`
	Doc       wire.Raw `json:"doc,omitzero"`
	Revision  uint64   `json:"revision"`
	ExpiresAt uint64   `json:"expires_at_ms,omitzero"`
}

// updated builds the response to an update by filter and adds the written documents to the metrics. It
// omits the content of documents that b may not read.
func (h *docHandlers) updated(b bearer, collection string, res *record.Result) *updateResult {
	h.writer.puts.Add(float64(len(res.Documents)))
	documents := make([]updatedDoc, len(res.Documents))
	for i, d := range res.Documents {
		documents[i] = updatedDoc{ID: d.ID, Revision: d.Revision, ExpiresAt: d.ExpiresAt}
		if b.mayReadDoc(collection, d.ID, d.Value) {
			documents[i].Doc = wire.Raw(d.Value)
		}
	}
	return &updateResult{documents}
}
