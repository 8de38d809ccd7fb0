package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

// defaultLimit is the number of documents or keys that find and search return by default.
const defaultLimit = 20

func (s *Server) get(ctx context.Context, a *arguments) (result, error) {
	if err := a.checkItem(); err != nil {
		return nil, err
	}
	if a.Key != "" {
		item, err := s.Client.Get(ctx, a.Key)
		if err != nil {
			return nil, err
		}
		return inParts(keyResult(item), "value", a.Offset)
	}
	doc, err := s.Client.Documents(a.Collection).Get(ctx, a.ID)
	if errors.Is(err, client.ErrNotFound) {
		return nil, advise(err, s.explainEmpty(ctx, a.Collection))
	}
	if err != nil {
		return nil, err
	}
	return inParts(documentResult(doc), "doc", a.Offset)
}

func keyResult(item client.Item) result {
	return result{"key": item.Key, "value": item.Value, "revision": item.Revision}
}

func documentResult(doc client.Document) result {
	return result{"id": doc.ID, "doc": doc.Doc, "revision": doc.Revision}
}

func (s *Server) find(ctx context.Context, a *arguments) (result, error) {
	switch {
	case a.Collection != "" && a.Prefix == "":
		return s.findDocuments(ctx, a)
	case a.Collection != "" || a.Prefix == "" && a.blank["prefix"] == nil:
		return nil, errArguments("give either collection or prefix")
	case a.Filter != nil || a.Sort != nil || a.Fields != nil:
		return nil, errArguments("filter, sort and fields need a collection")
	}
	p := newPage(result{}, a.Offset, cmp.Or(a.Limit, defaultLimit), adviceGet, "keys")
	return p.result, fill(p, "keys", s.keys(ctx, a.Prefix), keyResult)
}

// keys yields the keys with a prefix, except for the nodes' own keys, of which each embedded document has one.
func (s *Server) keys(ctx context.Context, prefix string) iter.Seq2[client.Item, error] {
	return func(yield func(client.Item, error) bool) {
		for item, err := range s.Client.List(ctx, prefix) {
			if !access.IsBookkeeping(item.Key) && !yield(item, err) {
				return
			}
		}
	}
}

func (s *Server) findDocuments(ctx context.Context, a *arguments) (result, error) {
	p := newPage(result{}, a.Offset, cmp.Or(a.Limit, defaultLimit), adviceGet, "documents")
	// One further document shows whether there are more.
	options := []client.FindOption{client.Limit(p.end + 1)}
	if a.Sort != nil {
		options = append(options, client.SortBy(a.Sort...))
	}
	if a.Fields != nil {
		options = append(options, client.Fields(a.Fields...))
	}
	docs := s.Client.Documents(a.Collection)
	var found []json.RawMessage
	err := fill(p, "documents", docs.Find(ctx, a.Filter, options...), func(doc client.Document) result {
		// Only the documents of the page are kept, because the offset may skip many.
		if p.position >= p.start {
			found = append(found, doc.Doc)
		}
		return documentResult(doc)
	})
	if err != nil {
		return nil, err
	}
	if p.result["count"], err = docs.Count(ctx, a.Filter); err != nil {
		return nil, err
	}
	return p.result, s.noteSlips(ctx, a, p.result, found)
}

// query stops reading rows once the result is full. The node refuses a statement that writes.
func (s *Server) query(ctx context.Context, a *arguments) (result, error) {
	cursor, err := s.Client.QueryCursor(ctx, a.SQL, a.Params...)
	if err != nil {
		return nil, s.adviseOnQuery(err)
	}
	defer cursor.Close()
	p := newPage(result{"columns": cursor.Columns}, a.Offset, unlimited, adviceSubstr, "rows")
	for {
		row, err := cursor.Next()
		if errors.Is(err, io.EOF) {
			return p.result, nil
		}
		if err != nil || !p.add("rows", row.Values) {
			return p.result, s.adviseOnQuery(err)
		}
	}
}

// adviseOnQuery adds advice to the refusal of a statement that writes.
func (s *Server) adviseOnQuery(err error) error {
	switch refused, ok := errors.AsType[*client.Error](err); {
	case !ok || refused.SQLiteCode != "SQLITE_READONLY":
		return err
	case s.Write:
		return advise(err, "Run this statement with execute.")
	}
	return advise(err, "Nothing can be written, because kissvdb mcp was started without --write.")
}
