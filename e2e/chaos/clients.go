package main

import (
	"context"
	"encoding/json"
	"errors"
	"hash/fnv"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	// prepared is the stream offset after the setup, which creates the SQL tables and the vector
	// collection. Clients read at this offset or later, so that they never find these missing.
	prepared = 2

	people  = "people" // the collection of documents
	points  = "points" // the collection of vectors
	insert  = "INSERT INTO audit (t) VALUES (?)"
	docName = "doc:" + people + ":"
)

// tables returns the statements that create the SQL schema: the ledger's tables (see ledgerTables), a set, the
// table "audit" into which clients insert, and the tables "bulk" and "sorted", which a trigger rewrites at
// every twentieth insert. If bulkRows is 400, the trigger updates, indexes and sorts more than 64 KiB, for
// which SQLite needs temporary files.
func tables(bulkRows int) (all []client.Statement) {
	for _, sql := range slices.Concat([]string{
		"CREATE TABLE audit (t TEXT, r INTEGER DEFAULT (random()), at TEXT DEFAULT (datetime('now','subsec')))",
		"CREATE TABLE bulk AS SELECT value AS id, printf('%0300d', value) AS x" +
			" FROM generate_series(1, " + strconv.Itoa(bulkRows) + ")",
		"CREATE INDEX by_x ON bulk (x)",
		"CREATE TABLE sorted (x TEXT, place INTEGER)",
		`CREATE TRIGGER fills AFTER INSERT ON audit WHEN new.rowid % 20 = 0 BEGIN
			UPDATE bulk SET x = printf('%0300d', id * new.rowid % 7919);
			DELETE FROM sorted;
			INSERT INTO sorted SELECT x, row_number() OVER (ORDER BY x, id) FROM bulk UNION SELECT x || x, 0 FROM bulk ORDER BY 1;
		END`,
	}, ledgerTables, setTables(), gateTables()) {
		all = append(all, client.Statement{SQL: sql})
	}
	return all
}

// clientAPI is how a worker talks to the cluster: over plain HTTP or through the Go client.
type clientAPI interface {
	// write makes all changes or none, and sets their revisions. found is false if
	// there was nothing to delete.
	write(ctx context.Context, writes []check.Write) (offset uint64, found bool, err error)
	// clear deletes the items that c selects, and sets c.Deleted.
	clear(ctx context.Context, c *check.Clear) (offset uint64, err error)
	// add adds to a counter and sets a.Sum.
	add(ctx context.Context, a *check.Add) (offset uint64, err error)
	// read reads what r asks for, and sets the results in r.
	read(ctx context.Context, r *check.Read) (offset uint64, err error)
	// outcome classifies the error of a failed write. It returns err if a correct store would never respond
	// with that error.
	outcome(err error) (check.Outcome, error)
}

// outcomeOf returns the outcome of a write that failed with the given HTTP status. It returns err if the
// status is unexpected.
func outcomeOf(status int, err error) (check.Outcome, error) {
	if wasAborted(err) {
		return check.Never, nil
	}
	switch status {
	case http.StatusConflict, http.StatusNotFound:
		return check.Refused, nil
	case http.StatusServiceUnavailable, http.StatusInsufficientStorage:
		return check.Never, nil
	case http.StatusGatewayTimeout:
		return check.Unknown, nil
	}
	return "", err
}

// vector derives a vector from the hash of value.
func vector(value string) []float32 {
	h := fnv.New32a()
	h.Write([]byte(value))
	sum := h.Sum32()
	return []float32{1, float32(sum & 0xff), float32(sum >> 8 & 0xff), float32(sum >> 16 & 0xff)}
}

// split takes the name under which check.History records an item. It returns the item's data model ("doc",
// "vector", "sql" or "state") and the item's id within that model.
func split(name string) (model, id string) {
	if id, ok := strings.CutPrefix(name, docName); ok {
		return "doc", id
	}
	if id, ok := strings.CutPrefix(name, check.VectorName(points, "")); ok {
		return "vector", id
	}
	if name == check.SQLRows {
		return "sql", ""
	}
	return "state", name
}

// httpClient is a clientAPI that uses plain HTTP. It sends requests to the nodes round-robin, and never
// retries.
type httpClient struct {
	nodes []*member
	next  int
}

func (d *httpClient) node() *harness.Client {
	d.next++
	return d.nodes[d.next%len(d.nodes)].Client
}

// turnTo makes the next request go to p.
func (d *httpClient) turnTo(p *member) { d.next = slices.Index(d.nodes, p) + len(d.nodes) - 1 }

// lastNodeOffset returns the offset up to which the node that got the last request has applied the log. It
// learns the offset from a local read.
func (d *httpClient) lastNodeOffset(ctx context.Context) (uint64, error) {
	return d.nodes[d.next%len(d.nodes)].Do(ctx, http.MethodGet, "/v1/state?prefix=none", nil, nil)
}

func (d *httpClient) write(ctx context.Context, writes []check.Write) (uint64, bool, error) {
	if len(writes) > 1 {
		body := map[string]any{"operations": txOperations(writes)}
		offset, err := d.node().Do(ctx, http.MethodPost, "/v1/tx", body, nil)
		return offset, true, err
	}
	w := &writes[0]
	var out struct {
		Revision uint64
		Deleted  *bool
	}
	method, path, body := single(*w)
	offset, err := d.node().Do(ctx, method, path, body, &out)
	w.Revision = out.Revision
	return offset, out.Deleted == nil || *out.Deleted, err
}

// single returns the HTTP request that performs w outside a transaction.
func single(w check.Write) (method, path string, body any) {
	model, id := split(w.Name)
	query := url.Values{}
	if w.IfRevision != nil {
		query.Set("if_revision", strconv.FormatUint(*w.IfRevision, 10))
	}
	o := operation(w)
	delete(o, "op")
	switch {
	case model == "vector" && w.Value == "":
		return http.MethodPost, "/v1/vector/" + points + "/delete", o
	case model == "vector" && w.Patch:
		return http.MethodPost, "/v1/vector/" + points + "/update", o
	case model == "vector":
		return http.MethodPost, "/v1/vector/" + points + "/upsert", o
	case model == "sql":
		return http.MethodPost, "/v1/sql/exec", o
	case w.Patch:
		return http.MethodPatch, "/v1/doc/" + people + "/" + id + "?" + query.Encode(), json.RawMessage(w.Value)
	case model == "doc" && w.Value != "":
		return http.MethodPut, "/v1/doc/" + people + "/" + id + "?" + query.Encode(), json.RawMessage(w.Value)
	case model == "doc":
		return http.MethodDelete, "/v1/doc/" + people + "/" + id + "?" + query.Encode(), nil
	case w.Value == "":
		return http.MethodDelete, "/v1/state/" + id + "?" + query.Encode(), nil
	}
	return http.MethodPut, "/v1/state/" + id, o
}

// operation returns w as an operation of a /v1/tx request.
func operation(w check.Write) map[string]any {
	model, id := split(w.Name)
	verb := ".put"
	if w.Value == "" {
		verb = ".delete"
	}
	o := map[string]any{"op": model + verb}
	if w.IfRevision != nil {
		o["if_revision"] = *w.IfRevision
	}
	if w.TTL != 0 {
		o["ttl_ms"] = w.TTL.Milliseconds()
	}
	switch model {
	case "state":
		o["key"], o["value"] = id, json.RawMessage(w.Value)
	case "doc":
		o["collection"], o["id"], o["doc"] = people, id, json.RawMessage(w.Value)
	case "vector":
		o["collection"], o["id"] = points, id
		if w.Value != "" {
			o["op"], o["vector"], o["meta"] = "vector.upsert", vector(w.Value), json.RawMessage(w.Value)
		}
	case "sql":
		o["op"], o["sql"], o["params"] = "sql.exec", insert, []string{w.Value}
	}
	if w.Patch && model == "vector" {
		o["op"], o["meta_patch"] = "vector.update", o["meta"]
		delete(o, "meta")
	} else if w.Patch {
		o["op"], o["patch"] = "doc.patch", o["doc"]
		delete(o, "doc")
	}
	for _, name := range []string{"value", "doc"} {
		if w.Value == "" {
			delete(o, name)
		}
	}
	return o
}

func (d *httpClient) clear(ctx context.Context, c *check.Clear) (uint64, error) {
	var out struct{ Deleted int }
	path := "/v1/doc/" + people + "/delete"
	if c.Prefix != docName {
		path = "/v1/vector/" + points + "/delete_matching"
	}
	offset, err := d.node().Do(ctx, http.MethodPost, path, map[string]any{"filter": group(c.Contains)}, &out)
	c.Deleted = out.Deleted
	return offset, err
}

func (d *httpClient) read(ctx context.Context, r *check.Read) (uint64, error) {
	query := url.Values{"wait_ms": {"3000"}}
	if r.AtLeast > 0 {
		query.Set("min_offset", strconv.FormatUint(r.AtLeast, 10))
	}
	if r.Latest {
		query.Set("consistency", "linearizable")
	}
	r.Saw = check.Store{}
	c := d.node()
	model, _ := split(r.Name + r.Prefix)
	switch {
	case model == "sql":
		var out struct{ Rows []struct{ N int } }
		body := map[string]any{"sql": "SELECT count(*) AS n FROM audit"}
		offset, err := c.Do(ctx, http.MethodPost, "/v1/sql/query?"+query.Encode(), body, &out)
		if err == nil {
			r.Saw[check.SQLRows] = check.Item{Value: strconv.Itoa(out.Rows[0].N)}
		}
		return offset, err
	case model == "vector":
		return readPoints(ctx, c, r, query)
	case r.Name != "":
		item, offset, err := c.Get(ctx, r.Name, query.Encode())
		if failure := (*harness.Failure)(nil); errors.As(err, &failure) && failure.Status == http.StatusNotFound {
			return failure.Offset, nil
		}
		if err == nil {
			r.Saw[r.Name] = checked(item)
		}
		return offset, err
	}
	if r.Contains != "" {
		var out struct{ Documents []client.Document }
		body := map[string]any{"filter": group(r.Contains), "limit": 100}
		offset, err := c.Do(ctx, http.MethodPost, "/v1/doc/"+people+"/find?"+query.Encode(), body, &out)
		for _, doc := range out.Documents {
			r.Saw[docName+doc.ID] = check.Item{Value: string(doc.Doc), Revision: doc.Revision}
		}
		return offset, err
	}
	query.Set("prefix", r.Prefix)
	query.Set("limit", "1000")
	items, offset, err := c.List(ctx, query)
	for _, item := range items {
		r.Saw[item.Key] = checked(item)
	}
	return offset, err
}

func checked(item harness.Item) check.Item {
	t := check.Item{Value: string(item.Value), Revision: item.Revision}
	if item.ExpiresAt != nil {
		t.Expires = *item.ExpiresAt
	}
	return t
}

func (d *httpClient) outcome(err error) (check.Outcome, error) {
	if failure, ok := errors.AsType[*harness.Failure](err); ok {
		return outcomeOf(failure.Status, err)
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return check.Never, nil
	}
	return check.Unknown, nil
}

// goClient uses the Go client with its own session.
type goClient struct{ *client.Client }

func (d goClient) write(ctx context.Context, writes []check.Write) (offset uint64, found bool, err error) {
	if len(writes) > 1 {
		err = d.commit(ctx, writes)
		return d.Offset(), true, err
	}
	w := &writes[0]
	found = true
	var options []client.PutOption
	var conditions []client.DeleteOption
	if w.IfRevision != nil {
		options = append(options, client.IfRevision(*w.IfRevision))
		conditions = append(conditions, client.IfRevision(*w.IfRevision))
	}
	if w.TTL != 0 {
		options = append(options, client.TTL(w.TTL))
	}
	value := json.RawMessage(w.Value)
	switch model, id := split(w.Name); {
	case model == "vector" && w.Value == "":
		if err = d.Vectors(points).Delete(ctx, id); errors.Is(err, client.ErrNotFound) {
			return d.Offset(), false, nil
		}
	case model == "vector" && w.Patch:
		err = d.Vectors(points).PatchMeta(ctx, id, value)
	case model == "vector":
		err = d.Vectors(points).Upsert(ctx, client.Point{ID: id, Vector: vector(w.Value), Meta: value, TTL: w.TTL})
	case model == "sql":
		_, err = d.Exec(ctx, insert, w.Value)
	case w.Patch:
		var doc client.Document
		doc, err = d.Documents(people).Patch(ctx, id, value)
		w.Revision = doc.Revision
	case model == "doc" && w.Value != "":
		var doc client.Document
		doc, err = d.Documents(people).Put(ctx, id, value, options...)
		w.Revision = doc.Revision
	case model == "doc":
		found, err = d.Documents(people).Delete(ctx, id, conditions...)
	case w.Value == "":
		found, err = d.Delete(ctx, id, conditions...)
	default:
		var item client.Item
		item, err = d.Put(ctx, id, value, options...)
		w.Revision = item.Revision
	}
	return d.Offset(), found, err
}

func (d goClient) commit(ctx context.Context, writes []check.Write) error {
	var tx client.Tx
	for _, w := range writes {
		var options []client.PutOption
		if w.IfRevision != nil {
			options = append(options, client.IfRevision(*w.IfRevision))
		}
		value := json.RawMessage(w.Value)
		switch model, id := split(w.Name); model {
		case "state":
			tx.Put(id, value, options...)
		case "doc":
			if w.Patch {
				tx.PatchDocument(people, id, value)
				continue
			}
			tx.PutDocument(people, id, value, options...)
		case "vector":
			if w.Patch {
				tx.PatchVectorMeta(points, id, value)
				continue
			}
			tx.UpsertVector(points, client.Point{ID: id, Vector: vector(w.Value), Meta: value})
		case "sql":
			tx.Exec(insert, w.Value)
		}
	}
	return d.Commit(ctx, &tx)
}

func (d goClient) clear(ctx context.Context, c *check.Clear) (offset uint64, err error) {
	if c.Prefix == docName {
		c.Deleted, err = d.Documents(people).DeleteMatching(ctx, group(c.Contains))
	} else {
		c.Deleted, err = d.Vectors(points).DeleteMatching(ctx, group(c.Contains))
	}
	return d.Offset(), err
}

func (d goClient) read(ctx context.Context, r *check.Read) (uint64, error) {
	c := d.Client
	if r.Latest {
		c = c.Linearizable()
	}
	r.AtLeast, r.Saw = d.Offset(), check.Store{}
	model, _ := split(r.Name + r.Prefix)
	switch {
	case model == "sql":
		rows, err := c.Query(ctx, "SELECT count(*) AS n FROM audit")
		if err != nil {
			return 0, err
		}
		var counted []struct{ N int }
		if err := rows.Decode(&counted); err != nil {
			return 0, err
		}
		r.Saw[check.SQLRows] = check.Item{Value: strconv.Itoa(counted[0].N)}
	case model == "vector":
		search := client.Search{Vector: []float32{1, 2, 3, 4}, K: 256, WithMeta: true, Exact: true}
		if r.Contains != "" {
			search.Filter = group(r.Contains)
		}
		hits, err := c.Vectors(points).Search(ctx, search)
		if err != nil {
			return 0, err
		}
		for _, hit := range hits {
			r.Saw[check.VectorName(points, hit.ID)] = check.Item{Value: string(hit.Meta)}
		}
	case r.Name == "":
		return d.firstPage(ctx, c, r)
	default:
		item, err := c.Get(ctx, r.Name)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return 0, err
		}
		if err == nil {
			t := check.Item{Value: string(item.Value), Revision: item.Revision}
			if !item.Expires.IsZero() {
				t.Expires = item.Expires.UnixMilli()
			}
			r.Saw[r.Name] = t
		}
	}
	return d.Offset(), nil
}

// firstPage lists the keys or documents that r selects. It keeps only the results at the offset of the
// first page, because later pages may reflect a different offset.
func (d goClient) firstPage(ctx context.Context, c *client.Client, r *check.Read) (offset uint64, err error) {
	see := func(name string, t check.Item) {
		if len(r.Saw) == 0 {
			offset = d.Offset()
		}
		if offset == d.Offset() {
			r.Saw[name] = t
		}
	}
	if r.Contains == "" {
		for item, err := range c.List(ctx, r.Prefix) {
			if err != nil {
				return 0, err
			}
			see(item.Key, check.Item{Value: string(item.Value), Revision: item.Revision})
		}
	} else {
		for doc, err := range c.Documents(people).Find(ctx, group(r.Contains)) {
			if err != nil {
				return 0, err
			}
			see(docName+doc.ID, check.Item{Value: string(doc.Doc), Revision: doc.Revision})
		}
	}
	if len(r.Saw) == 0 {
		offset = d.Offset()
	}
	return offset, nil
}

// group converts a JSON suffix from worker.group, such as `"g":2}`, into the filter {"g":2}. The filter
// selects the values that end in that suffix.
func group(text string) client.Filter {
	var filter client.Filter
	if err := json.Unmarshal([]byte("{"+text), &filter); err != nil {
		// The text is generated by this program, so it is always valid.
		panic(err)
	}
	return filter
}

func (d goClient) outcome(err error) (check.Outcome, error) {
	if errors.Is(err, client.ErrUnknownOutcome) {
		return check.Unknown, nil
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return outcomeOf(refused.Status, err)
	}
	return check.Never, nil // the client guarantees that nothing was written
}
