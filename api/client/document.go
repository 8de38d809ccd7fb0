package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"
)

// Documents is a collection of JSON documents. It need not be created: it exists as long
// as it contains a document.
type Documents struct {
	client *Client
	name   string
}

// Documents returns the named collection of documents.
func (c *Client) Documents(name string) Documents { return Documents{c, name} }

// A Document is a JSON value with its id and revision.
type Document struct {
	ID       string `json:"id"`
	Revision uint64 `json:"revision"`
	// Doc is the document as it was written. It is nil if the token may write the document but not read it.
	Doc json.RawMessage `json:"doc"`
	// Expires is the expiry time, or zero if the document does not expire.
	Expires time.Time `json:"-"`
}

// documentWire is the JSON form of a Document. Document has no UnmarshalJSON method,
// because types that embed it would inherit the method.
type documentWire struct {
	Document
	ExpiresAt *int64 `json:"expires_at_ms"`
}

func (w *documentWire) document() Document {
	w.Expires = unixMilli(w.ExpiresAt)
	return w.Document
}

// document sends a request whose response is a document.
func (c *Client) document(ctx context.Context, r *request) (Document, error) {
	var w documentWire
	err := c.do(ctx, r, &w)
	return w.document(), err
}

// Decode unmarshals the document, as json.Unmarshal does.
func (d *Document) Decode(into any) error {
	if d.Doc == nil && d.Revision != 0 {
		return fmt.Errorf("client: the response omits the document %s, which the token may not be allowed to read",
			d.ID)
	}
	return json.Unmarshal(d.Doc, into)
}

// documentKey returns the key under which a document is stored.
func documentKey(collection, id string) string { return "doc:" + collection + ":" + id }

// usualIDLength and usualCollection are the nodes' default limits for ids and collection names. If an id or a
// name is outside these limits, Get sends the read in its own request, so that the node validates both. A
// request that combines several reads fetches documents as plain keys, which skips that validation.
const usualIDLength = 128

var usualCollection = regexp.MustCompile(`^[\w-][\w.-]{0,63}$`)

// A Filter selects documents by their fields, or vectors by their metadata:
//
//	client.Filter{"city": "Lima", "age": client.Filter{"$gte": 18}}
//
// All conditions must hold. The comparison operators are $eq, $ne, $gt, $gte, $lt, $lte,
// $in, $nin, $exists, $contains and $elemMatch; $and, $or and $not combine filters. A dot
// in a name selects a nested field, and $id is the id. client.Filter{"$text": "word other"}
// matches if all the words occur anywhere in the item, ignoring case and accents.
type Filter map[string]any

// Get returns a document. If it does not exist, the error is [ErrNotFound].
func (d Documents) Get(ctx context.Context, id string) (Document, error) {
	route, err := path("doc", d.name, id)
	if err != nil {
		return Document{}, err
	}
	call := combinable{alone: &request{method: http.MethodGet, path: route}, notFound: "document not found"}
	if len(id) <= usualIDLength && usualCollection.MatchString(d.name) {
		call.key = documentKey(d.name, id)
	}
	var w reply
	if err := d.client.combine(ctx, call, &w); err != nil {
		return Document{}, err
	}
	return w.document(id), nil
}

// Put creates or replaces a document. doc can be any value that json.Marshal accepts.
func (d Documents) Put(ctx context.Context, id string, doc any, options ...PutOption) (Document, error) {
	r, err := docRequest(http.MethodPut, doc, options, d.name, id)
	if err != nil {
		return Document{}, err
	}
	p := newPut("", nil, options)
	operation := &txState{
		Op: "doc.put", Collection: d.name, ID: id, TTL: p.TTL, KeepTTL: p.KeepTTL, IfRevision: p.IfRevision,
	}
	var w reply
	call := combinable{alone: r, write: operation, member: "doc", value: r.body}
	if err := d.client.combine(ctx, call, &w); err != nil {
		return Document{}, err
	}
	return w.document(id), nil
}

// Insert creates a document under a new id, a UUIDv7. Later inserts get greater ids. Of
// the options, only [TTL] applies.
func (d Documents) Insert(ctx context.Context, doc any, options ...PutOption) (Document, error) {
	r, err := docRequest(http.MethodPost, doc, options, d.name)
	if err != nil {
		return Document{}, err
	}
	return d.client.document(ctx, r)
}

// docRequest returns a request that writes doc. Its path is /v1/doc followed by segments.
func docRequest(method string, doc any, options []PutOption, segments ...string) (*request, error) {
	route, err := path(append([]string{"doc"}, segments...)...)
	if err != nil {
		return nil, err
	}
	body, err := encode(doc)
	if err != nil {
		return nil, err
	}
	r := &request{kind: write, method: method, path: route, query: url.Values{}, body: body}
	p := newPut("", nil, options)
	if p.TTL != nil {
		r.query.Set("ttl_ms", strconv.FormatInt(*p.TTL, 10))
	}
	if p.KeepTTL {
		r.query.Set("keep_ttl", "true")
	}
	if p.IfRevision != nil {
		r.query.Set("if_revision", strconv.FormatUint(*p.IfRevision, 10))
	}
	return r, nil
}

// Touch makes a document expire after ttl, as [Client.Touch] does for a key. The returned
// document has no Doc.
func (d Documents) Touch(ctx context.Context, id string, ttl time.Duration, conditions ...Revision) (Document, error) {
	item, err := d.client.Touch(ctx, documentKey(d.name, id), ttl, conditions...)
	return Document{ID: id, Revision: item.Revision, Expires: item.Expires}, err
}

// Delete removes a document and reports whether it existed.
func (d Documents) Delete(ctx context.Context, id string, options ...DeleteOption) (bool, error) {
	operation := &txState{Op: "doc.delete", Collection: d.name, ID: id}
	return d.client.delete(ctx, operation, options, "doc", d.name, id)
}

// Patch applies a JSON merge patch to a document: nil removes a field, and nested objects
// are merged. If the document does not exist, the error is [ErrNotFound].
func (d Documents) Patch(ctx context.Context, id string, patch any, conditions ...Revision) (Document, error) {
	route, err := path("doc", d.name, id)
	if err != nil {
		return Document{}, err
	}
	r := &request{kind: write, method: http.MethodPatch, path: route, query: url.Values{}}
	if r.body, err = encode(patch); err != nil {
		return Document{}, err
	}
	for _, condition := range conditions {
		condition.delete(r.query)
	}
	return d.client.document(ctx, r)
}

// DeleteMatching deletes the documents that match filter, which must not be empty, and
// returns their number. It deletes up to 10,000 per request until none is left, so a
// larger delete is not atomic.
func (d Documents) DeleteMatching(ctx context.Context, filter Filter) (deleted int, err error) {
	return d.client.deleteMatching(ctx, filter, "doc", d.name, "delete")
}

// deleteMatching repeats a delete request until nothing matches.
func (c *Client) deleteMatching(ctx context.Context, filter Filter, segments ...string) (deleted int, err error) {
	route, err := path(segments...)
	if err != nil {
		return 0, err
	}
	body, err := encode(map[string]any{"filter": filter})
	if err != nil {
		return 0, err
	}
	c = c.KeepUser()
	for round := 0; ; round++ {
		var out struct {
			Deleted int
			More    bool
		}
		err := c.forPart(round).do(ctx, &request{kind: write, method: http.MethodPost, path: route, body: body}, &out)
		if deleted += out.Deleted; err != nil || !out.More {
			return deleted, err
		}
	}
}

// Drop deletes all documents of the collection and returns their number.
func (d Documents) Drop(ctx context.Context) (deleted int, err error) {
	route, err := path("doc", d.name)
	if err != nil {
		return 0, err
	}
	var out struct{ Deleted int }
	err = d.client.do(ctx, &request{kind: write, method: http.MethodDelete, path: route}, &out)
	return out.Deleted, err
}

// DocumentCollection describes a collection of documents.
type DocumentCollection struct {
	Name  string `json:"collection"`
	Count int    `json:"count"` // number of documents
}

// DocumentCollections returns the collections of documents, sorted by name.
func (c *Client) DocumentCollections(ctx context.Context) ([]DocumentCollection, error) {
	var out struct{ Collections []DocumentCollection }
	err := c.do(ctx, &request{method: http.MethodGet, path: "/v1/doc"}, &out)
	return out.Collections, err
}
