package api

import (
	"cmp"
	"context"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func (h *docHandlers) insert(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	insert := record.DocInsert{Collection: []byte(r.collection)}
	if insert.Value, err = decodeStored(body, "doc", h.limits); err != nil {
		return err
	}
	if err := r.query.merge("ttl_ms", &insert.TTL); err != nil {
		return err
	}
	res, err := h.store.Insert(r.deadline(), insert)
	if err != nil {
		return err
	}
	h.writer.puts.Inc()
	w.setETag(res.Revision)
	return w.reply(res.Offset, r.bearer.writtenDoc(r.collection, string(res.Value), insert.Value, &res))
}

type docInsertBody struct {
	Collection text           `json:"collection"`
	Doc        jsontext.Value `json:"doc"`
	TTL        optionalUint   `json:"ttl_ms"`
}

func (h *docHandlers) txInsert(in txInput) (operation, error) {
	var body docInsertBody
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	if err := cmp.Or(require("collection", body.Collection), require("doc", body.Doc), h.limits.checkCollection(string(body.Collection))); err != nil {
		return operation{}, err
	}
	if lookup(in.object, "id") != nil {
		return operation{}, unprocessable("doc.insert generates the id: use doc.put to choose one")
	}
	doc, err := decodeStored(body.Doc, "doc", h.limits)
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
	Sort   stringsMember `json:"sort"`
	Limit  optionalUint  `json:"limit"`
	Set    objectMember  `json:"set"`
	Unset  stringsMember `json:"unset"`
	Add    objectMember  `json:"add"`
	Upsert optionalBool  `json:"upsert"`
}

// record checks the update, and returns its record. It contains this node's size limit, so that
// all nodes decide alike.
func (b *docUpdateBody) record(collection []byte, where compactFilter, sender bearer, l *limits) (record.DocUpdate, error) {
	u := record.DocUpdate{
		Collection: collection, Filter: where, Sort: b.Sort, Set: b.Set, Unset: b.Unset, Add: b.Add,
		Limit: 1, Upsert: bool(b.Upsert), MaxBytes: uint64(l.json.max),
	}
	if b.Limit.Set {
		u.Limit = int(min(b.Limit.Value, record.MaxDocUpdate+1))
	}
	if err := cmp.Or(require("filter", where), l.json.checkSize("filter", where)); err != nil {
		return u, err
	}
	parsed, err := filter.ParseUpdate(&u, 0)
	if err != nil {
		return u, err
	}
	if id, ok := parsed.ID(); ok && u.Upsert {
		return u, l.checkID(id) // not narrowed: apply checks the rules
	}
	err = cmp.Or(refuseEmpty(where, parsed.Filter, `to update any document, use {"$id":{"$exists":true}}`),
		sender.narrow(access.Documents(string(collection)), record.Update, &u.Filter))
	return u, err
}

func (h *docHandlers) update(w *response, r *request) error {
	var where compactFilter
	body := docUpdateBody{filterMembers: where.members()}
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	update, err := body.record([]byte(r.collection), where, r.bearer, h.limits)
	if err != nil {
		return err
	}
	res, err := h.store.Update(r.deadline(), update)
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
	update, err := body.record(collection, where, in.bearer, h.limits)
	return operation{record: &update, resource: access.Documents(string(collection)), result: func(_ context.Context, res *record.Result) (any, error) {
		return h.updated(in.bearer, string(collection), res), nil
	}}, err
}

// updated counts the documents that an update has written, and returns those that the bearer may
// read.
func (h *docHandlers) updated(b bearer, collection string, res *record.Result) *docPage {
	h.writer.puts.Add(float64(len(res.Documents)))
	page := &docPage{}
	for _, d := range res.Documents {
		if b.mayReadDoc(collection, d.ID, d.Value) {
			page.Documents = append(page.Documents, foundDoc{d.ID, projection{doc: string(d.Value)}, d.Revision, d.ExpiresAt})
		}
	}
	return page
}
