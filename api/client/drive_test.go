package client_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// args are the arguments of all calls of cases.
type args struct {
	Endpoints []string
	PageSize  int   `json:"page_size"`
	Retry     int64 `json:"retry_ms"`
	Token     string
	Timeout   int64 `json:"timeout_ms"`

	Key, ID, Collection string
	Value, Doc, Patch   any
	TTL                 *int64  `json:"ttl_ms"`
	KeepTTL             bool    `json:"keep_ttl"`
	IfRevision          *uint64 `json:"if_revision"`
	IdempotencyKey      string  `json:"idempotency_key"`
	Linearizable        bool
	By                  float64
	Prefix              string
	Operations          []args
	Atomic              bool
	Op                  string

	Filter client.Filter
	Sort   []string
	Fields []string
	Limit  *int

	Dim      int
	Metric   client.Metric
	Vector   []float32
	Meta     any
	Items    []args
	K        int
	WithMeta bool `json:"include_meta"`

	SQL        string
	Params     any
	Statements []args

	After     uint64
	Types     []string
	KeyPrefix string `json:"key_prefix"`
}

// caller makes the calls of cases with the Go client.
type caller struct {
	ctx    context.Context
	client *client.Client
	next   func() (any, error, bool) // of the stream or view
	stop   func()
	token  atomic.Value
}

// drive answers calls until there are no more.
func drive(ctx context.Context, in io.Reader, out io.Writer) error {
	c := &caller{ctx: ctx, stop: func() {}}
	defer c.close()
	lines, answers := bufio.NewReader(in), json.NewEncoder(out)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var call struct {
			Call string
			Args args
		}
		var result any
		decoder := json.NewDecoder(bytes.NewReader(line))
		decoder.DisallowUnknownFields() // as the compiler would
		if err = decoder.Decode(&call); err == nil {
			call.Args.convert()
			result, err = c.call(call.Call, &call.Args)
		}
		answer := map[string]any{"result": result}
		if err != nil {
			answer = failure(err)
		}
		if err := answers.Encode(answer); err != nil {
			return err
		}
	}
}

// convert replaces what stands for a value of Go in the arguments.
func (a *args) convert() {
	a.Value, a.Params = native(a.Value), native(a.Params)
	native(map[string]any(a.Filter))
	for i := range a.Operations {
		a.Operations[i].convert()
	}
	for i := range a.Statements {
		a.Statements[i].convert()
	}
}

// uuid is like the types of UUID packages.
type uuid [16]byte

func (u uuid) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:]), nil
}

// native returns a value as a program would have it. It changes maps and slices in place.
func native(value any) any {
	switch value := value.(type) {
	case float64:
		if value == math.Trunc(value) {
			return int64(value)
		}
	case []any:
		for i := range value {
			value[i] = native(value[i])
		}
	case map[string]any:
		if name, ok := value["$native"].(string); name == "large" {
			return strings.Repeat("x", 16<<20)
		} else if ok {
			return map[string]any{
				"undefined": make(chan int), "nan": math.NaN(), "function": func() {}, "set": map[[1]int]bool{{1}: true},
				"real": 5.0, "integer": int64(1<<53 + 1), "blob": []byte{1, 2, 3}, "uuid": uuid{15: 1},
				"time": time.Date(2024, 2, 29, 12, 30, 0, 0, time.UTC), "decimal": sql.NullString{String: "0.10", Valid: true},
			}[name]
		}
		for name := range value {
			value[name] = native(value[name])
		}
	}
	return value
}

// failure describes an error as cases do.
func failure(err error) map[string]any {
	answer := map[string]any{"error": "unreachable", "message": err.Error()}
	var refused *client.Error
	if errors.As(err, &refused) {
		answer["error"] = refused.Code
		if refused.Operation >= 0 {
			answer["operation"] = refused.Operation
		}
	}
	return answer
}

func (c *caller) close() {
	c.stop()
	if c.client != nil {
		c.client.Close()
	}
}

func (c *caller) call(name string, a *args) (any, error) {
	for _, family := range []func(string, *args) (any, error){c.keys, c.documents, c.vectors, c.sql, c.follow} {
		if result, err := family(name, a); !errors.Is(err, errNoCall) {
			return result, err
		}
	}
	return nil, fmt.Errorf("there is no call %s", name)
}

var errNoCall = errors.New("it belongs to another family")

func (a *args) put() (options []client.PutOption) {
	if a.TTL != nil {
		options = append(options, client.TTL(time.Duration(*a.TTL)*time.Millisecond))
	}
	if a.KeepTTL {
		options = append(options, client.KeepTTL())
	}
	if a.IfRevision != nil {
		options = append(options, client.IfRevision(*a.IfRevision))
	}
	return options
}

func (a *args) conditions() (revisions []client.Revision) {
	if a.IfRevision != nil {
		revisions = append(revisions, client.IfRevision(*a.IfRevision))
	}
	return revisions
}

func (a *args) delete() (options []client.DeleteOption) {
	for _, revision := range a.conditions() {
		options = append(options, revision)
	}
	return options
}

func item(i client.Item, err error) (any, error) {
	return map[string]any{"key": i.Key, "value": i.Value, "revision": i.Revision, "expires_at_ms": unixMilli(i.Expires)}, err
}

func unixMilli(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMilli()
}

// add returns old with By added to it, or to its member n.
func (a *args) add(decode func(into any) error) (any, error) {
	var old any
	err := decode(&old)
	if object, ok := old.(map[string]any); ok {
		object["n"] = object["n"].(float64) + a.By
		return object, nil
	}
	n, _ := old.(float64)
	return n + a.By, err
}

func (c *caller) keys(name string, a *args) (any, error) {
	switch name {
	case "open":
		c.close()
		c.stop = func() {}
		c.token.Store(cmp.Or(a.Token, a.Key))
		opened, err := client.Open(client.Config{
			Endpoints: a.Endpoints, PageSize: a.PageSize, RetryFor: time.Duration(a.Retry) * time.Millisecond,
			Token: func() string { return c.token.Load().(string) },
		})
		c.client = opened
		return nil, err
	case "token":
		c.token.Store(a.Token)
		return nil, nil
	case "get":
		if a.Linearizable {
			return item(c.client.Linearizable().Get(c.ctx, a.Key))
		}
		return item(c.client.Get(c.ctx, a.Key))
	case "put":
		ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(time.Duration(a.Timeout)*time.Millisecond, time.Hour))
		defer cancel()
		return item(c.client.WithKey(a.IdempotencyKey).Put(ctx, a.Key, a.Value, a.put()...))
	case "add":
		return item(c.client.Update(c.ctx, a.Key, func(old client.Item) (any, error) { return a.add(old.Decode) }, a.put()...))
	case "delete":
		return c.client.Delete(c.ctx, a.Key, a.delete()...)
	case "list":
		return collect(c.client.List(c.ctx, a.Prefix), item)
	case "write":
		return c.write(a)
	case "commit":
		return c.commit(a)
	case "offset":
		return c.client.Offset(), nil
	}
	return nil, errNoCall
}

// collect returns what a loop yields, each described by describe.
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

func (c *caller) write(a *args) (any, error) {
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

func (c *caller) commit(a *args) (any, error) {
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
		case "doc.delete_matching":
			result = tx.DeleteDocuments(o.Collection, o.Filter)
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

func (c *caller) documents(name string, a *args) (any, error) {
	docs := c.client.Documents(a.Collection)
	switch name {
	case "doc.get":
		return document(docs.Get(c.ctx, a.ID))
	case "doc.put":
		return document(docs.Put(c.ctx, a.ID, a.Doc, a.put()...))
	case "doc.add":
		return document(docs.Update(c.ctx, a.ID, func(old client.Document) (any, error) { return a.add(old.Decode) }, a.put()...))
	case "doc.patch":
		return document(docs.Patch(c.ctx, a.ID, a.Patch, a.conditions()...))
	case "doc.delete":
		return docs.Delete(c.ctx, a.ID, a.delete()...)
	case "doc.find":
		var options []client.FindOption
		if a.Sort != nil {
			options = append(options, client.SortBy(a.Sort...))
		}
		if a.Fields != nil {
			options = append(options, client.Fields(a.Fields...))
		}
		if a.Limit != nil {
			options = append(options, client.Limit(*a.Limit))
		}
		return collect(docs.Find(c.ctx, a.Filter, options...), document)
	case "doc.count":
		return docs.Count(c.ctx, a.Filter)
	case "doc.delete_matching":
		return docs.DeleteMatching(c.ctx, a.Filter)
	case "doc.drop":
		return docs.Drop(c.ctx)
	}
	return nil, errNoCall
}

func (a *args) point() client.Point { return client.Point{ID: a.ID, Vector: a.Vector, Meta: a.Meta} }

func point(p client.Point, err error) (any, error) {
	return map[string]any{"id": p.ID, "vector": p.Vector, "meta": p.Meta}, err
}

func (c *caller) vectors(name string, a *args) (any, error) {
	vectors := c.client.Vectors(a.Collection)
	switch name {
	case "vector.create":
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
		return nil, vectors.Update(c.ctx, a.point())
	case "vector.delete":
		return nil, vectors.Delete(c.ctx, a.ID)
	case "vector.delete_matching":
		return vectors.DeleteMatching(c.ctx, a.Filter)
	case "vector.get":
		return point(vectors.Get(c.ctx, a.ID))
	case "vector.list":
		return collect(vectors.List(c.ctx), point)
	case "vector.search":
		return vectors.Search(c.ctx, client.Search{Vector: a.Vector, K: a.K, Filter: a.Filter, WithMeta: a.WithMeta})
	case "vector.upsert_batch":
		var points []client.Point
		for _, i := range a.Items {
			points = append(points, i.point())
		}
		refused, err := vectors.UpsertBatch(c.ctx, points)
		results := make([]any, len(points))
		for i, err := range refused {
			if err != nil {
				results[i] = failure(err)["error"]
			}
		}
		return results, err
	}
	return nil, errNoCall
}

func (a *args) params() []any {
	switch params := a.Params.(type) {
	case []any:
		return params
	case map[string]any:
		return []any{client.Named(params)}
	}
	return nil
}

func (c *caller) sql(name string, a *args) (any, error) {
	switch name {
	case "query":
		rows, err := c.client.Query(c.ctx, a.SQL, a.params()...)
		if err != nil {
			return nil, err
		}
		return rows.Rows, nil
	case "exec":
		return c.client.Exec(c.ctx, a.SQL, a.params()...)
	case "script":
		return c.client.Script(c.ctx, a.SQL, nil)
	case "exec_all":
		var statements []client.Statement
		for _, s := range a.Statements {
			statements = append(statements, client.Statement{SQL: s.SQL, Params: s.params()})
		}
		return c.client.ExecAll(c.ctx, statements...)
	}
	return nil, errNoCall
}

// follow makes the calls of streams and views.
func (c *caller) follow(name string, a *args) (any, error) {
	want := client.Events{After: a.After, Types: a.Types, KeyPrefix: a.KeyPrefix, Collection: a.Collection, Filter: a.Filter}
	switch name {
	case "stream":
		c.pull(describeAll(c.client.Stream(c.ctx, want), func(e client.Event) any {
			return map[string]any{"type": e.Type, "offset": e.Offset, "key": e.Key, "value": e.Value, "revision": e.Revision, "reason": e.Reason}
		}))
		return nil, nil
	case "view":
		c.pull(describeAll(c.client.View(c.ctx, want), func(v *client.View) any {
			keys := map[string]any{}
			for key, e := range v.Keys {
				keys[key] = e.Value
			}
			return map[string]any{"offset": v.Offset, "size": len(keys), "keys": keys, "changes": len(v.Changes)}
		}))
		return nil, nil
	case "next":
		value, err, ok := c.next()
		if !ok {
			return nil, io.ErrUnexpectedEOF
		}
		return value, err
	}
	return nil, errNoCall
}

func (c *caller) pull(loop iter.Seq2[any, error]) {
	c.stop()
	c.next, c.stop = iter.Pull2(loop)
}

// describeAll describes what a loop yields, unless that is an error.
func describeAll[T any](loop iter.Seq2[T, error], describe func(T) any) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		for value, err := range loop {
			var described any
			if err == nil {
				described = describe(value)
			}
			if !yield(described, err) {
				return
			}
		}
	}
}
