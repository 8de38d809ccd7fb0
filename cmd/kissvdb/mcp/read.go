package mcp

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

// defaultLimit is the number of documents or keys that find returns by default.
const defaultLimit = 20

func (s *Server) get(ctx context.Context, a *arguments) (result, error) {
	if err := a.checkItem(); err != nil {
		return nil, err
	}
	if a.Key != "" {
		item, err := s.Client.Get(ctx, a.Key)
		return keyResult(item), err
	}
	doc, err := s.Client.Documents(a.Collection).Get(ctx, a.ID)
	return documentResult(doc), err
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
	return page(a, "keys", s.keys(ctx, a.Prefix), keyResult)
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
	// One further document shows whether there are more.
	options := []client.FindOption{client.Limit(a.Offset + cmp.Or(a.Limit, defaultLimit) + 1)}
	if len(a.Sort) > 0 {
		options = append(options, client.SortBy(a.Sort...))
	}
	if len(a.Fields) > 0 {
		options = append(options, client.Fields(a.Fields...))
	}
	docs := s.Client.Documents(a.Collection)
	found, err := page(a, "documents", docs.Find(ctx, a.Filter, options...), documentResult)
	if err != nil {
		return nil, err
	}
	count, err := docs.Count(ctx, a.Filter)
	found["count"] = count
	if err == nil && count == 0 {
		s.noteEmptyCollection(ctx, a.Collection, found)
	}
	return found, err
}

// noteEmptyCollection adds a note to r if the collection has no documents. To the API, a misspelled name is an empty
// collection, from which an agent would conclude that nothing matches.
func (s *Server) noteEmptyCollection(ctx context.Context, collection string, r result) {
	// The note is optional, so an error does not fail the call.
	if count, err := s.Client.Documents(collection).Count(ctx, nil); err == nil && count == 0 {
		r["note"] = "This collection has no documents that you may read. Check its name with describe."
	}
}

// page returns a result that lists the items which the offset and the limit select. If further items follow, the
// result has their offset.
func page[T any](a *arguments, name string, items iter.Seq2[T, error], convert func(T) result) (result, error) {
	found := result{}
	selected := found.newList(name)
	position, end := 0, a.Offset+cmp.Or(a.Limit, defaultLimit)
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		if position == end || position >= a.Offset && !selected.add(convert(item)) {
			found["next_offset"] = position
			break
		}
		position++
	}
	return found, nil
}

func (s *Server) search(ctx context.Context, a *arguments) (result, error) {
	found, err := s.Client.Documents(a.Collection).Search(ctx, client.TextSearch{
		Text: a.Text, Language: a.Language, Filter: a.Filter, Fields: a.Fields, Limit: a.Limit, Offset: a.Offset,
	})
	r := withList(result{"count": found.Count}, "hits", found.Hits)
	if err == nil && found.Count == 0 {
		s.noteEmptyCollection(ctx, a.Collection, r)
	}
	return r, err
}

func (s *Server) ask(ctx context.Context, a *arguments) (result, error) {
	answer, err := s.Client.Documents(a.Collection).Ask(ctx, client.Question{
		Text: a.Text, Filter: a.Filter, Limit: a.Limit, PerDocument: a.PerDocument, Fields: a.Fields,
	})
	r := withList(result{"semantic": answer.Semantic}, "hits", answer.Hits)
	if len(answer.Hits) == 0 {
		r["note"] = "No passage was found. Check the filter, and call describe to see whether the collection has passages."
	}
	return r, err
}

// query stops reading rows once the result is full. The node refuses a statement that writes.
func (s *Server) query(ctx context.Context, a *arguments) (result, error) {
	cursor, err := s.Client.QueryCursor(ctx, a.SQL, a.Params...)
	if err != nil {
		return nil, err
	}
	defer cursor.Close()
	found := result{"columns": cursor.Columns}
	rows := found.newList("rows")
	for {
		row, err := cursor.Next()
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil || !rows.add(row.Values) {
			return found, err
		}
	}
}
