package api

import (
	"cmp"
	"encoding/json/jsontext"
	"mime"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const mergePatchType = "application/merge-patch+json"

// docHandlers serves /v1/doc, and decodes the document operations of /v1/tx.
type docHandlers struct {
	store    *node.Docs
	writer   *keyWriter
	limits   *limits
	disabled bool
}

// checkEnabled returns an error if this node does not accept requests for documents.
func (h *docHandlers) checkEnabled() error {
	if h.disabled {
		return fault.New(fault.NotEnabled, "docstore module is disabled on this node: start it with DOCSTORE_ENABLED=1")
	}
	return nil
}

// ifEnabled wraps the decoder of a transaction operation, so that it fails if documents are disabled.
func (h *docHandlers) ifEnabled(decode func(txInput) (operation, error)) func(txInput) (operation, error) {
	return func(in txInput) (operation, error) {
		if err := h.checkEnabled(); err != nil {
			return operation{}, err
		}
		return decode(in)
	}
}

// docResult is the response to reading or writing a single document.
type docResult struct {
	ID        string   `json:"id"`
	Revision  uint64   `json:"revision"`
	Doc       wire.Raw `json:"doc,omitzero"`
	ExpiresAt uint64   `json:"expires_at_ms,omitzero"`
}

// writtenDoc returns the response to a document write. It omits doc if the sender may not read the
// document.
func (b bearer) writtenDoc(collection, id string, doc []byte, res *record.Result) *docResult {
	if !b.mayReadDoc(collection, id, doc) {
		doc = nil
	}
	return &docResult{ID: id, Revision: res.Revision, Doc: wire.Raw(doc), ExpiresAt: res.ExpiresAt}
}

func (h *docHandlers) get(w *response, r *request) error {
	item, offset, err := h.store.Get(r.readDeadline(), r.collection, r.id, r.level)
	if err != nil {
		return err
	}
	result := &docResult{r.id, item.Revision, wire.Raw(item.Value()), item.ExpiresAt}
	return replyRevision(w, r, offset, item.Revision, result)
}

func (h *docHandlers) put(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	doc, err := wire.DecodeStored(body, "doc", h.limits.json)
	if err != nil {
		return err
	}
	res, err := h.writer.put(w, r, record.StatePut{Key: []byte(record.DocumentKey(r.collection, r.id)), Value: doc})
	if err != nil {
		return err
	}
	return w.reply(res.Offset, r.bearer.writtenDoc(r.collection, r.id, doc, &res))
}

func (h *docHandlers) delete(w *response, r *request) error {
	return h.writer.delete(w, r, record.DocumentKey(r.collection, r.id))
}

func (h *docHandlers) patch(w *response, r *request) error {
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // readJSON rejects an invalid type.
	if media == "application/json-patch+json" {
		w.Header()["Accept-Patch"] = []string{mergePatchType}
		return fault.New(fault.UnsupportedMediaType,
			"JSON Patch (RFC 6902) is not supported: send a merge patch (RFC 7396) as %s", mergePatchType)
	}
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	if media != mergePatchType && isJSONPatch(body) {
		return errJSONPatch
	}
	key := record.DocumentKey(r.collection, r.id)
	patch, err := newPatch([]byte(key), body, h.limits)
	if err != nil {
		return err
	}
	// Ignore the first result, which says whether the document must already exist. A patch never creates a
	// document anyway.
	if _, err := mergePrecondition(r, h.writer.store, key, &patch.IfRevision); err != nil {
		return err
	}
	res, err := h.store.Patch(r.deadline(), patch, &r.write)
	if err != nil {
		return err
	}
	h.writer.puts.Inc()
	w.setETag(res.Revision)
	return w.reply(res.Offset, r.bearer.writtenDoc(r.collection, r.id, res.Value, &res))
}

func (h *docHandlers) find(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	f, err := decodeFind(body, h.limits, r.newQuota())
	if err != nil {
		return err
	}
	found, err := h.store.Find(r.deadline(), r.collection, &f.query, f.count, r.level)
	if err != nil {
		return err
	}
	return w.replyChunked(found.Offset, f.page(&found))
}

func (h *docHandlers) listCollections(w *response, r *request) error {
	all, offset, err := h.store.List(r.deadline(), r.level)
	if err != nil {
		return err
	}
	type collection struct {
		Name  string `json:"collection"`
		Count int    `json:"count"`
	}
	var list collectionList[collection]
	for _, c := range all {
		if r.bearer.mayRead(access.Documents(c.Name)) {
			list.Collections = append(list.Collections, collection{c.Name, c.Count})
		}
	}
	return w.reply(offset, &list)
}

func (h *docHandlers) drop(w *response, r *request) error {
	if err := r.refuseBody(); err != nil {
		return err
	}
	res, err := h.store.Drop(r.deadline(), r.collection, &r.write)
	audit(w, r, err, "drop_collection", "doc/"+r.collection)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, countDeleted(&res, h.writer.deletes))
}

func (h *docHandlers) deleteMatching(w *response, r *request) error {
	matching, err := readMatching(r, record.Documents, h.limits)
	if err != nil {
		return err
	}
	res, err := h.store.WriteMatching(r.deadline(), matching, &r.write)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, countDeleted(&res, h.writer.deletes))
}

type docPutBody struct {
	docRef
	Doc jsontext.Value `json:"doc"`
	putOptions
}

func (h *docHandlers) txPut(in txInput) (operation, error) {
	var body docPutBody
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	if err := body.check(h.limits, wire.Require("doc", body.Doc)); err != nil {
		return operation{}, err
	}
	doc, err := wire.DecodeStored(body.Doc, "doc", h.limits.json)
	put := body.record(body.key(), doc)
	return h.writer.putOperation(&put, put.Key, func(res *record.Result) any {
		return in.bearer.writtenDoc(string(body.Collection), string(body.ID), doc, res)
	}), err
}

type docPatchBody struct {
	docRef
	Patch      patchMember       `json:"patch"`
	Doc        patchMember       `json:"doc"`
	IfRevision wire.OptionalUint `json:"if_revision"`
}

// patchMember decodes the JSON field "patch" or its synonym "doc". The patchMembers of both fields point to the
// same variable, so that a request which sets both fields is detected.
type patchMember struct{ patch *jsontext.Value }

// UnmarshalJSON implements json.Unmarshaler.
func (m *patchMember) UnmarshalJSON(v []byte) error {
	if *m.patch != nil {
		return fault.New(fault.InvalidArgument, "doc and patch are synonyms: send only one of them")
	}
	return m.patch.UnmarshalJSON(v)
}

func (h *docHandlers) txPatch(in txInput) (operation, error) {
	var v jsontext.Value
	body := docPatchBody{Patch: patchMember{&v}, Doc: patchMember{&v}}
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	if err := body.check(h.limits, wire.Require("patch", v)); err != nil {
		return operation{}, err
	}
	if isJSONPatch(v) {
		return operation{}, errJSONPatch
	}
	patch, err := newPatch(body.key(), v, h.limits)
	patch.IfRevision = body.IfRevision.Optional
	return h.writer.putOperation(&patch, patch.Key, func(res *record.Result) any {
		return in.bearer.writtenDoc(string(body.Collection), string(body.ID), res.Value, res)
	}), err
}

type docDeleteBody struct {
	docRef
	IfRevision wire.OptionalUint `json:"if_revision"`
}

func (h *docHandlers) txDelete(in txInput) (operation, error) {
	var body docDeleteBody
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	return h.writer.deleteOperation(body.key(), body.IfRevision.Optional), body.check(h.limits, nil)
}

func (h *docHandlers) txDeleteMatching(in txInput) (operation, error) {
	return decodeTxMatching(in, record.Documents, h.limits, h.writer.deletes)
}

// docRef identifies the document that a transaction operation applies to.
type docRef struct {
	Collection wire.Text `json:"collection"`
	ID         wire.Text `json:"id"`
}

func (d *docRef) key() []byte { return []byte(record.DocumentKey(string(d.Collection), string(d.ID))) }

// check validates the collection name and the id. The "missing" argument is the caller's error, if any,
// about another required field. Errors are reported in this order: a missing collection or id, the caller's
// error, an invalid collection or id.
func (d *docRef) check(l *limits, missing error) error {
	return cmp.Or(wire.Require("collection", d.Collection), wire.Require("id", d.ID), missing,
		l.checkCollection(string(d.Collection)), l.checkID(string(d.ID)))
}

// newPatch returns the log record for the merge patch v. The record carries this node's size limit, so that
// all nodes enforce the same limit when they apply it.
func newPatch(key []byte, v jsontext.Value, l *limits) (record.DocPatch, error) {
	patch, err := wire.DecodeStored(v, "doc", l.json)
	return record.DocPatch{Key: key, Patch: patch, MaxBytes: uint64(l.json.Max)}, err
}

// errJSONPatch is returned for a body that looks like a JSON Patch (RFC 6902). Applied as a merge patch,
// such an array would replace the whole document.
var errJSONPatch = fault.New(fault.InvalidArgument,
	"this is a JSON Patch (RFC 6902), but a merge patch (RFC 7396) is expected: "+
		`an object with the fields to set, such as {"age":32}`)

// isJSONPatch reports whether v looks like a JSON Patch: an array that contains an object with "op" and
// "path", or an empty array, which is the diff of two equal documents.
func isJSONPatch(v jsontext.Value) bool {
	if v.Kind() != '[' {
		return false
	}
	empty := true
	for element := range wire.Elements(v) {
		if element.Kind() == '{' && wire.Lookup(element, "op") != nil && wire.Lookup(element, "path") != nil {
			return true
		}
		empty = false
	}
	return empty
}
