package client

import (
	"context"
	"encoding/json"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Documents is a collection of JSON documents. It need not be created: it exists while
// it contains documents.
type Documents struct {
	client *Client
	name   string
}

// Documents returns the collection with this name.
func (c *Client) Documents(name string) Documents { return Documents{c, name} }

// Document is a document with its id.
type Document struct {
	ID       string          `json:"id"`
	Revision uint64          `json:"revision"`
	Doc      json.RawMessage `json:"doc"` // as it was written
	Expires  time.Time       `json:"-"`   // zero = never
}

// documentWire is the JSON format of a Document. It is not an UnmarshalJSON of Document,
// which types that embed one would inherit.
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

// Decode decodes the document into into, as json.Unmarshal does.
func (d *Document) Decode(into any) error { return json.Unmarshal(d.Doc, into) }

// Filter selects documents or vectors by their fields:
//
//	client.Filter{"city": "Lima", "age": client.Filter{"$gte": 18}}
//
// All conditions must hold. The operators are $eq $ne $gt $gte $lt $lte $in $nin
// $exists $contains $elemMatch, and $and $or $not to combine filters. A dot selects a nested
// field. client.Filter{"$text": "word other"} matches if all of these words occur anywhere,
// whatever their accents and case.
type Filter map[string]any

// Get returns a document, or ErrNotFound.
func (d Documents) Get(ctx context.Context, id string) (Document, error) {
	at, err := path("doc", d.name, id)
	if err != nil {
		return Document{}, err
	}
	return d.client.document(ctx, &request{method: http.MethodGet, path: at})
}

// Put writes a document, which can be anything that json.Marshal supports.
func (d Documents) Put(ctx context.Context, id string, doc any, options ...PutOption) (Document, error) {
	at, err := path("doc", d.name, id)
	if err != nil {
		return Document{}, err
	}
	body, err := encode(doc)
	if err != nil {
		return Document{}, err
	}
	r := &request{kind: write, method: http.MethodPut, path: at, query: url.Values{}, body: body}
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
	return d.client.document(ctx, r)
}

// Delete removes a document and reports whether it existed.
func (d Documents) Delete(ctx context.Context, id string, options ...DeleteOption) (bool, error) {
	return d.client.delete(ctx, options, "doc", d.name, id)
}

// Patch changes some fields of a document by a JSON merge patch: nil removes a field, and
// nested objects are merged. Without the document, the error is ErrNotFound.
func (d Documents) Patch(ctx context.Context, id string, patch any, conditions ...Revision) (Document, error) {
	at, err := path("doc", d.name, id)
	if err != nil {
		return Document{}, err
	}
	r := &request{kind: write, method: http.MethodPatch, path: at, query: url.Values{}}
	if r.body, err = encode(patch); err != nil {
		return Document{}, err
	}
	for _, condition := range conditions {
		condition.delete(r.query)
	}
	return d.client.document(ctx, r)
}

// DeleteMatching deletes the documents that match a filter, which must not be empty, and
// returns their number. It deletes up to 10,000 at once, and repeats that until none is
// left.
func (d Documents) DeleteMatching(ctx context.Context, filter Filter) (deleted int, err error) {
	return d.client.deleteMatching(ctx, filter, "doc", d.name, "delete")
}

// deleteMatching repeats a request until it has deleted everything that matches.
func (c *Client) deleteMatching(ctx context.Context, filter Filter, route ...string) (deleted int, err error) {
	at, err := path(route...)
	if err != nil {
		return 0, err
	}
	body, err := encode(map[string]any{"filter": filter})
	if err != nil {
		return 0, err
	}
	for {
		var out struct {
			Deleted int
			More    bool
		}
		err := c.do(ctx, &request{kind: write, method: http.MethodPost, path: at, body: body}, &out)
		if deleted += out.Deleted; err != nil || !out.More {
			return deleted, err
		}
	}
}

// Drop deletes all documents of the collection and returns their number.
func (d Documents) Drop(ctx context.Context) (deleted int, err error) {
	at, err := path("doc", d.name)
	if err != nil {
		return 0, err
	}
	var out struct{ Deleted int }
	err = d.client.do(ctx, &request{kind: write, method: http.MethodDelete, path: at}, &out)
	return out.Deleted, err
}

// DocumentCollection describes a collection of documents.
type DocumentCollection struct {
	Name  string `json:"collection"`
	Count int    `json:"count"` // number of documents
}

// DocumentCollections returns the collections that contain documents, by name.
func (c *Client) DocumentCollections(ctx context.Context) ([]DocumentCollection, error) {
	var out struct{ Collections []DocumentCollection }
	err := c.do(ctx, &request{method: http.MethodGet, path: "/v1/doc"}, &out)
	return out.Collections, err
}

// FindOption changes what Find returns.
type FindOption func(query map[string]any)

// SortBy makes Find return documents in the order of these fields, then of their ids. A
// minus before a field reverses its order. Documents without the field are last. "-$score",
// alone, returns first what matches the $text of the filter best.
func SortBy(fields ...string) FindOption {
	return func(query map[string]any) { query["sort"] = fields }
}

// Fields makes Find return only these fields of the documents.
func Fields(fields ...string) FindOption {
	return func(query map[string]any) { query["fields"] = fields }
}

// totalLimit is the value of Limit in a query, where an int is the size of a page.
type totalLimit int

// Limit makes Find return at most n documents.
func Limit(n int) FindOption {
	return func(query map[string]any) { query["limit"] = totalLimit(n) }
}

// Count returns the number of documents that match a filter; nil = all.
func (d Documents) Count(ctx context.Context, filter Filter) (int, error) {
	at, err := path("doc", d.name, "find")
	if err != nil {
		return 0, err
	}
	var page struct{ Count int }
	err = d.findPage(ctx, at, filter, map[string]any{"count": true, "limit": 1}, &page)
	return page.Count, err
}

// Find returns the documents that match a filter, nil = all, in byte order of their ids
// or as SortBy says. The loop fetches them in pages. A document that changes meanwhile so
// that it moves in the order may be returned twice or not at all.
func (d Documents) Find(ctx context.Context, filter Filter, options ...FindOption) iter.Seq2[Document, error] {
	return func(yield func(Document, error) bool) {
		at, err := path("doc", d.name, "find")
		query := map[string]any{"limit": d.client.core.cfg.PageSize}
		for _, option := range options {
			option(query)
		}
		left, limited := query["limit"].(totalLimit)
		if !limited {
			left = math.MaxInt
		} else if left < 0 {
			err = &Error{Code: ErrInvalidArgument, Message: "Limit is negative", Operation: -1}
		}
		for err == nil {
			if left == 0 {
				return
			}
			if limited {
				query["limit"] = min(int(left), d.client.core.cfg.PageSize)
			}
			var page struct {
				Documents []documentWire
				Next      string
			}
			if err = d.findPage(ctx, at, filter, query, &page); err != nil {
				break
			}
			for _, doc := range page.Documents {
				if !yield(doc.document(), nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			query["after"] = page.Next
			left -= totalLimit(len(page.Documents))
		}
		yield(Document{}, err)
	}
}

func (d Documents) findPage(ctx context.Context, at string, filter Filter, query map[string]any, page any) error {
	if filter != nil {
		query["filter"] = filter
	}
	body, err := encode(query)
	if err != nil {
		return err
	}
	return d.client.do(ctx, &request{method: http.MethodPost, path: at, body: body}, page)
}
