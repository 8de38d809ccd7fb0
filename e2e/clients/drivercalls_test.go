package clients_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

func item(i client.Item, err error) (any, error) {
	return map[string]any{"key": i.Key, "value": i.Value, "revision": i.Revision, "expires_at_ms": unixMilli(i.Expires)}, err
}

func counter(c client.Counter, err error) (any, error) {
	return map[string]any{"key": c.Key, "value": c.Value, "revision": c.Revision, "expires_at_ms": unixMilli(c.Expires)}, err
}

func unixMilli(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMilli()
}

func (c *goDriver) keys(name string, a *args) (any, error) {
	ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(time.Duration(a.Timeout)*time.Millisecond, time.Hour))
	defer cancel()
	if a.Cancel > 0 {
		defer time.AfterFunc(millis(a.Cancel), cancel).Stop()
	}
	switch name {
	case "open":
		c.close()
		c.stop = func() {}
		c.token.Store(cmp.Or(a.Token, a.Key))
		opened, err := client.Open(client.Config{
			Endpoints: a.Endpoints, PageSize: a.PageSize, RetryFor: time.Duration(a.Retry) * time.Millisecond,
			Token: func() string { return c.credential(a.TokenFile) }, NoCombining: a.Combine != nil && !*a.Combine,
		})
		c.client = opened
		return nil, err
	case "together":
		return c.together(a.Calls), nil
	case "sequence":
		return c.sequence(a.Calls), nil
	case "token":
		c.token.Store(a.Token)
		return nil, nil
	case "get":
		if a.Linearizable {
			return item(c.client.Linearizable().Get(ctx, a.Key))
		}
		return item(c.client.Get(ctx, a.Key))
	case "put":
		return item(c.client.WithKey(a.IdempotencyKey).Put(ctx, a.Key, a.Value, a.put()...))
	case "add":
		return item(c.client.Update(c.ctx, a.Key, func(old client.Item) (any, error) { return a.increase(old.Decode) }, a.put()...))
	case "state.add":
		return counter(c.client.Add(ctx, a.Key, int64(a.By), a.addOptions()...))
	case "state.touch":
		return item(c.client.Touch(ctx, a.Key, millis(*a.TTL), a.conditions()...))
	case "delete":
		return c.client.Delete(c.ctx, a.Key, a.delete()...)
	case "list":
		prefix, _ := a.Prefix.(string)
		return collect(c.client.List(c.ctx, prefix), item)
	case "write":
		return c.write(a)
	case "commit":
		return c.commit(a)
	case "offset":
		return c.client.Offset(), nil
	}
	return nil, errUnknownCall
}

// collect returns all values of an iterator, each converted by describe.
func collect[T any](loop iter.Seq2[T, error], describe func(T, error) (any, error)) (any, error) {
	all := []any{}
	for value, err := range loop {
		described, err := describe(value, err)
		if err != nil {
			return nil, err
		}
		all = append(all, described)
	}
	return all, nil
}

func (c *goDriver) write(a *args) (any, error) {
	batch := client.Batch{Atomic: a.Atomic}
	var written []*client.BatchItem
	for _, put := range a.Operations {
		written = append(written, batch.Put(put.Key, put.Value, put.put()...))
	}
	err := c.client.Write(c.ctx, &batch)
	results := []any{}
	for _, w := range written {
		result, _ := item(w.Item, nil)
		if w.Err != nil {
			result = failure(w.Err)
		}
		results = append(results, result)
	}
	return results, err
}

func (c *goDriver) commit(a *args) (any, error) {
	var tx client.Tx
	results := []any{}
	for _, o := range a.Operations {
		var result any
		switch o.Op {
		case "state.check":
			tx.Check(o.Key, client.IfRevision(*o.IfRevision))
			result = struct{}{}
		case "state.put":
			result = tx.Put(o.Key, o.Value, o.put()...)
		case "state.delete":
			result = tx.Delete(o.Key, o.conditions()...)
		case "doc.put":
			result = tx.PutDocument(o.Collection, o.ID, o.Doc, o.put()...)
		case "state.add":
			result = tx.Add(o.Key, int64(o.By), o.addOptions()...)
		case "state.touch":
			result = tx.Touch(o.Key, millis(*o.TTL), o.conditions()...)
		case "doc.insert":
			result = tx.InsertDocument(o.Collection, o.Doc, o.put()...)
		case "doc.update":
			result = tx.UpdateDocuments(o.Collection, o.update())
		case "queue.push":
			result = map[string]any{"id": tx.Push(o.Queue, o.Payload, millis(o.Delay))}
		case "queue.ack":
			tx.Ack(c.jobs[o.Name])
		case "doc.delete_matching":
			result = tx.DeleteDocuments(o.Collection, o.Filter)
		case "vector.upsert_batch":
			tx.UpsertVectors(o.Collection, o.points())
		case "vector.update":
			if o.MetaPatch != nil {
				tx.PatchVectorMeta(o.Collection, o.ID, o.MetaPatch)
			} else {
				tx.UpdateVector(o.Collection, o.point())
			}
		case "sql.exec":
			result = tx.Exec(o.SQL, o.params()...)
		default:
			return nil, fmt.Errorf("there is no operation %s", o.Op)
		}
		results = append(results, result)
	}
	err := c.client.Commit(c.ctx, &tx)
	for i, result := range results {
		switch written := result.(type) {
		case *client.Item:
			results[i], _ = item(*written, nil)
		case *client.Document:
			results[i], _ = document(*written, nil)
		case *client.Counter:
			results[i], _ = counter(*written, nil)
		case *client.UpdatedDocuments:
			results[i] = map[string]any{"documents": written.Documents}
		case *client.Result:
			var rows []struct {
				N int64
				B client.Blob
			}
			if written.Decode(&rows) == nil && len(rows) == 1 {
				results[i] = map[string]any{"rows": []any{map[string]any{"n": fmt.Sprint(rows[0].N), "b": fmt.Sprintf("%x", rows[0].B)}}}
			}
		}
	}
	return results, err
}

func document(d client.Document, err error) (any, error) {
	return map[string]any{"id": d.ID, "doc": d.Doc, "revision": d.Revision, "expires_at_ms": unixMilli(d.Expires)}, err
}

func (c *goDriver) documents(name string, a *args) (any, error) {
	docs := c.client.WithKey(a.IdempotencyKey).Documents(a.Collection)
	switch name {
	case "doc.get":
		return document(docs.Get(c.ctx, a.ID))
	case "doc.put":
		return document(docs.Put(c.ctx, a.ID, a.Doc, a.put()...))
	case "doc.add":
		return document(docs.Update(c.ctx, a.ID, func(old client.Document) (any, error) { return a.increase(old.Decode) }, a.put()...))
	case "doc.insert":
		return document(docs.Insert(c.ctx, a.Doc, a.put()...))
	case "doc.update":
		return docs.UpdateMatching(c.ctx, a.update())
	case "doc.patch":
		return document(docs.Patch(c.ctx, a.ID, a.Patch, a.conditions()...))
	case "doc.delete":
		return docs.Delete(c.ctx, a.ID, a.delete()...)
	case "doc.find":
		return collect(docs.Find(c.ctx, a.Filter, a.find()...), document)
	case "doc.search":
		return searchResult(docs.Search(c.ctx, client.TextSearch{
			Text: a.Text, Language: a.Language, In: a.In, Filter: a.Filter, Fields: a.Fields,
			Limit: *cmp.Or(a.Limit, new(0)), Offset: a.Offset, Facets: a.Facets, Highlight: a.Highlight,
			Prefix: a.Prefix == true, Match: a.Match, Sort: a.Sort, Syntax: a.Syntax,
		}))
	case "doc.ask":
		return docs.Ask(c.ctx, client.Question{
			Text: a.Text, Filter: a.Filter, Limit: *cmp.Or(a.Limit, new(0)), PerDocument: a.PerDocument, Fields: a.Fields,
			Language: a.Language, TextWeight: a.TextWeight,
		})
	case "doc.set_embedding":
		a.Embedding.Fields = a.Fields
		return docs.SetEmbedding(c.ctx, a.Embedding)
	case "doc.embedding":
		return docs.Embedding(c.ctx)
	case "doc.wait_for_embedding":
		return docs.WaitForEmbedding(c.ctx, nil)
	case "doc.retry_embedding":
		return docs.RetryEmbedding(c.ctx)
	case "doc.drop_embedding":
		return docs.DropEmbedding(c.ctx)
	case "doc.count":
		return docs.Count(c.ctx, a.Filter)
	case "doc.delete_matching":
		return docs.DeleteMatching(c.ctx, a.Filter)
	case "doc.drop":
		return docs.Drop(c.ctx)
	}
	return nil, errUnknownCall
}

func searchResult(found client.SearchResult, err error) (any, error) {
	hits := []any{}
	for _, hit := range found.Hits {
		fragments := map[string]any{}
		for field := range hit.Highlights {
			fragments[field] = hit.Fragments(field)
		}
		hits = append(hits, map[string]any{
			"id": hit.ID, "doc": hit.Doc, "revision": hit.Revision, "expires_at_ms": unixMilli(hit.Expires),
			"score": hit.Score, "highlights": hit.Highlights, "fragments": fragments,
		})
	}
	return map[string]any{"hits": hits, "count": found.Count, "facets": found.Facets}, err
}

func point(p client.Point, err error) (any, error) {
	return map[string]any{"id": p.ID, "vector": p.Vector, "meta": p.Meta}, err
}

func (c *goDriver) vectors(name string, a *args) (any, error) {
	vectors := c.client.WithKey(a.IdempotencyKey).Vectors(a.Collection)
	switch name {
	case "vector.create":
		if a.ExistOK {
			return nil, vectors.Ensure(c.ctx, a.Dim, a.Metric)
		}
		return nil, vectors.Create(c.ctx, a.Dim, a.Metric)
	case "vector.describe":
		described, err := vectors.Describe(c.ctx)
		return map[string]any{"dim": described.Dim, "metric": described.Metric, "count": described.Count}, err
	case "vector.drop":
		return nil, vectors.Drop(c.ctx)
	case "vector.add":
		return nil, vectors.Add(c.ctx, a.point())
	case "vector.upsert":
		return nil, vectors.Upsert(c.ctx, a.point())
	case "vector.update":
		if a.MetaPatch != nil {
			return nil, vectors.PatchMeta(c.ctx, a.ID, a.MetaPatch)
		}
		return nil, vectors.Update(c.ctx, a.point())
	case "vector.delete":
		return nil, vectors.Delete(c.ctx, a.ID)
	case "vector.delete_matching":
		return vectors.DeleteMatching(c.ctx, a.Filter)
	case "vector.get":
		return point(vectors.Get(c.ctx, a.ID))
	case "vector.find":
		return collect(vectors.Find(c.ctx, a.Filter, a.find()...), point)
	case "vector.count":
		return vectors.Count(c.ctx, a.Filter)
	case "vector.list":
		return collect(vectors.List(c.ctx), point)
	case "vector.search":
		return vectors.Search(c.ctx, a.search())
	case "vector.search_batch":
		return vectors.SearchBatch(c.ctx, []client.Search{a.search()})
	case "vector.upsert_batch":
		points := a.points()
		refused, err := vectors.UpsertBatch(c.ctx, points)
		results := make([]any, len(points))
		for i, err := range refused {
			if err != nil {
				results[i] = failure(err)["error"]
			}
		}
		return results, err
	}
	return nil, errUnknownCall
}

func (c *goDriver) sql(name string, a *args) (any, error) {
	switch name {
	case "query":
		rows, err := c.client.Query(c.ctx, a.SQL, a.params()...)
		if err != nil {
			return nil, err
		}
		return rows.Rows, nil
	case "query_rows":
		rows := []any{}
		for row, err := range c.client.QueryRows(c.ctx, a.SQL, a.params()...) {
			var object map[string]any
			if err == nil {
				err = row.Decode(&object)
			}
			if err != nil {
				return nil, err
			}
			rows = append(rows, object)
		}
		return rows, nil
	case "exec":
		return c.client.Exec(c.ctx, a.SQL, a.params()...)
	case "script":
		return c.client.Script(c.ctx, a.SQL, nil)
	case "exec_all":
		return c.client.ExecAll(c.ctx, a.statements()...)
	}
	return nil, errUnknownCall
}
