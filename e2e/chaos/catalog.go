package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
)

// The catalog is a document collection with smallCatalog or largeCatalog products; see check.Catalog. The
// first smallCatalog products are "hot": clients put and delete only these. The large size tests a
// different code path for updates by filter. Such a collection is too big to scan while a log entry is
// applied, so a node finds the matching documents beforehand.
const (
	smallCatalog = 30
	largeCatalog = 2400

	// hotRank is the lowest rank that a put gives to a "hot" product, which is one of the products that
	// clients keep rewriting. All other products start with a much lower rank.
	hotRank     = 1000
	catalogPath = "/v1/doc/" + check.Catalog
)

// merchant is a client that reads and writes the product catalog.
type merchant struct {
	worker
	// owner is the user to whose products the merchant's token is restricted. If it is empty, the merchant
	// uses the API key.
	owner string
}

// merchants creates the clients that use the product catalog, and writes the initial products.
func (r *run) merchants() (all []*merchant, err error) {
	if r.Workload.Products == 0 {
		return nil, nil
	}
	for _, owner := range []string{"", "", "ann"} {
		m := &merchant{worker: *r.cluster.newWorker(r.nextID(), r.Seed, r.Workload), owner: owner}
		if owner != "" {
			if m.token, err = ownerToken(owner, r.Duration+time.Hour); err != nil {
				return nil, err
			}
		}
		all = append(all, m)
	}
	return all, all[0].fill()
}

// ownerToken returns a token that grants access only to the products of owner.
func ownerToken(owner string, life time.Duration) (string, error) {
	rule, err := access.ParseRule(fmt.Sprintf(`doc/%s read,create,update,delete {"owner":%q}`, check.Catalog, owner))
	if err != nil {
		return "", err
	}
	expiry := jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(life))}
	return access.Sign(apiKey, access.Claims{Rules: []access.Rule{rule}, RegisteredClaims: expiry})
}

// fill writes all products.
func (m *merchant) fill() error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	var writes []check.Write
	for id := range m.workload.Products {
		writes = append(writes, m.product(id))
	}
	for batch := range slices.Chunk(writes, 100) {
		if err := m.putBatch(ctx, batch, true); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// trade sends random requests until ctx is done. All merchants send at about the same moments, to provoke a
// race: a node finds the products that match one merchant's update, and another merchant changes the catalog
// before that update is applied.
func (m *merchant) trade(ctx context.Context) error {
	period := 250*time.Millisecond + 2*m.workload.Think
	for ctx.Err() == nil {
		jitter := between(m.random, 0, choose(m.random, time.Millisecond, 20*time.Millisecond))
		time.Sleep(time.Until(time.Now().Truncate(period).Add(period + jitter)))
		once, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		action := choose(m.random, m.put, m.put, m.batch, m.update, m.update, m.update, m.putAndUpdate,
			m.delete, m.find, m.search)
		err := action(once)
		cancel()
		if err != nil {
			return fmt.Errorf("client %d: %w", m.id, err)
		}
	}
	return nil
}

// hotWord returns a random word for one of the products that clients keep rewriting. The words are so short
// that a text search matches them only exactly, without tolerance for typos.
func hotWord(r *rand.Rand) string { return choose(r, "oak", "red", "sun", "tea") }

// product generates the put of a product.
func (m *merchant) product(id int) check.Write {
	p := check.Product{
		Version: m.unique(), Owner: cmp.Or(m.owner, choose(m.random, "ann", "bob")),
		Group: 1 + m.random.IntN(groups), Rank: m.random.IntN(100), Words: []string{"cold"},
	}
	if id < smallCatalog {
		p.Rank, p.Words = hotRank+m.random.IntN(10), []string{hotWord(m.random), hotWord(m.random)}
	}
	// Marshaling a Product cannot fail.
	value, _ := json.Marshal(p)
	return check.Write{Name: fmt.Sprintf("%s%04d", check.CatalogPrefix, id), Value: string(value), Owner: m.owner}
}

func (m *merchant) hotProduct() check.Write { return m.product(m.random.IntN(smallCatalog)) }

// filter generates a filter with one or more of these conditions: an equality, a range, and a condition
// that cannot use an index.
func (m *merchant) filter() check.Filter {
	f := check.Filter{Owner: m.owner}
	conditions := 1 + m.random.IntN(7)
	if conditions&1 != 0 {
		f.Group = 1 + m.random.IntN(groups)
	}
	if conditions&2 != 0 {
		f.MinRank = hotRank + m.random.IntN(10)
	}
	if conditions&4 != 0 {
		f.Word = hotWord(m.random)
	}
	return f
}

// page generates a filter with an order and a limit.
func (m *merchant) page() check.Filter {
	f := m.filter()
	f.Sort, f.Limit = choose(m.random, 0, 1, -1, -1), choose(m.random, 1, 1, 2, 5)
	return f
}

// selecting returns a request body with the filter, sort order and limit of f.
func selecting(f *check.Filter) object {
	filter := object{}
	if f.Group != 0 {
		filter["g"] = f.Group
	}
	if f.MinRank != 0 {
		filter["n"] = object{"$gte": f.MinRank}
	}
	if f.Word != "" {
		filter["words"] = object{"$contains": f.Word}
	}
	body := object{"filter": filter}
	if f.Sort != 0 {
		body["sort"] = []string{map[int]string{1: "n", -1: "-n"}[f.Sort]}
	}
	if f.Limit != 0 {
		body["limit"] = f.Limit
	}
	return body
}

// finish adds op to the history. If op was refused with an error code that is not among codes, it returns
// err with a description of op.
func (m *merchant) finish(op check.Op, err error, codes ...string) error {
	m.history.Add(op)
	hasCode := func(code string) bool { return refusedAs(err, code) }
	if op.Outcome == check.Refused && !slices.ContainsFunc(codes, hasCode) {
		return fmt.Errorf("%v: %w", &op, err)
	}
	return nil
}

func (m *merchant) begin() check.Op { return check.Op{Client: m.id, Call: m.history.Now()} }

func (m *merchant) put(ctx context.Context) error {
	return m.putBatch(ctx, []check.Write{m.hotProduct()}, true)
}

// batch puts several products in one request. The first put may be conditional.
func (m *merchant) batch(ctx context.Context) error {
	var writes []check.Write
	for _, id := range m.random.Perm(smallCatalog)[:4] {
		writes = append(writes, m.product(id))
	}
	if m.owner == "" && m.random.IntN(2) == 0 {
		writes[0].IfRevision = new(uint64)
	}
	return m.putBatch(ctx, writes, m.owner != "" || m.random.IntN(2) == 0)
}

// putBatch sends writes as one batch. Unless the batch is atomic, each write is recorded as a separate
// operation.
func (m *merchant) putBatch(ctx context.Context, writes []check.Write, atomic bool) (err error) {
	var operations []object
	for _, w := range writes {
		operations = append(operations, object{
			"key": w.Name, "value": json.RawMessage(w.Value), "if_revision": w.IfRevision,
		})
	}
	var out struct{ Results []struct{ Status string } }
	op := m.begin()
	body := object{"atomic": atomic, "operations": operations}
	op.Offset, op.Outcome, err = m.send(ctx, "/v1/state/batch_put", body, &out)
	if atomic || op.Outcome == check.Refused {
		op.Writes = writes
		return m.finish(op, err, "revision_mismatch", "forbidden", "not_found")
	}
	for i := range slices.Backward(writes) {
		one := op
		one.Writes = writes[i : i+1]
		if op.Outcome == check.Done && out.Results[i].Status != "ok" {
			one.Outcome = check.Refused
		} else if op.Outcome == check.Done {
			// The successful writes of a batch have consecutive offsets, and the response carries only the
			// last offset. This loop runs backward, so decrement the offset to get that of the preceding
			// successful write.
			op.Offset--
		}
		m.history.Add(one)
	}
	return nil
}

// newUpdate generates an update and its request.
func (m *merchant) newUpdate() (*check.Update, object) {
	u := &check.Update{Filter: m.page(), Mark: m.unique(), AddRank: choose(m.random, -3, -1, 1, 2)}
	set := object{"mark": u.Mark}
	if m.random.IntN(2) == 0 {
		u.NewGroup = 1 + m.random.IntN(groups)
		set["g"] = u.NewGroup
	}
	body := selecting(&u.Filter)
	body["set"], body["add"] = set, object{"n": u.AddRank}
	return u, body
}

// productList is the answer to an update, a find or a search.
type productList struct {
	Documents, Hits []client.Document
	Count           int
}

func (l *productList) changes() (changes []check.Change) {
	for _, d := range slices.Concat(l.Documents, l.Hits) {
		item := check.Item{Value: string(d.Doc), Revision: d.Revision}
		changes = append(changes, check.Change{Name: check.CatalogPrefix + d.ID, Item: item})
	}
	return changes
}

func (m *merchant) update(ctx context.Context) (err error) {
	u, body := m.newUpdate()
	if m.random.IntN(4) == 0 {
		u.Expect, body["expect_documents"] = &u.Limit, u.Limit
	}
	var out productList
	op := m.begin()
	op.Offset, op.Outcome, err = m.send(ctx, catalogPath+"/update", body, &out)
	op.Update, u.Changed = u, out.changes()
	return m.finish(op, err, "documents_mismatch")
}

// putAndUpdate sends a transaction with a put and an update that must see the put. The two are recorded as
// separate operations.
func (m *merchant) putAndUpdate(ctx context.Context) (err error) {
	w := m.hotProduct()
	u, body := m.newUpdate()
	body["op"], body["collection"] = "doc.update", check.Catalog
	operations := []object{{"op": "state.put", "key": w.Name, "value": json.RawMessage(w.Value)}, body}
	var out struct{ Results [2]productList }
	put := m.begin()
	put.Offset, put.Outcome, err = m.send(ctx, "/v1/tx", object{"operations": operations}, &out)
	update := put
	update.Update, u.Changed = u, out.Results[1].changes()
	if put.Outcome == check.Refused {
		update.Outcome = check.Never
	}
	m.history.Add(update)
	put.Writes = []check.Write{w}
	put.Offset -= uint64(len(u.Changed))
	return m.finish(put, err, "forbidden", "not_found")
}

// delete either deletes some of the frequently rewritten ("hot") products by a filter or, if the catalog is
// small, drops the whole collection.
func (m *merchant) delete(ctx context.Context) (err error) {
	f := m.filter()
	f.MinRank = max(f.MinRank, hotRank/2)
	method, path, body := http.MethodPost, catalogPath+"/delete", any(selecting(&f))
	if m.owner == "" && m.workload.Products == smallCatalog && m.random.IntN(8) == 0 {
		f, method, path, body = check.Filter{}, http.MethodDelete, catalogPath, nil
	}
	var out struct{ Deleted int }
	op := m.begin()
	op.Offset, op.Outcome, err = m.request(ctx, method, path, body, &out)
	op.Clear = &check.Clear{Filter: &f, Deleted: out.Deleted}
	return m.finish(op, err)
}

func (m *merchant) find(ctx context.Context) error {
	f := m.page()
	body := selecting(&f)
	body["count"] = true
	return m.list(ctx, "/find", body, &f)
}

// search sends a text search for one of the words that hotWord returns.
func (m *merchant) search(ctx context.Context) error {
	f := m.filter()
	f.Word = ""
	body := selecting(&f)
	f.Word = hotWord(m.random)
	body["text"], body["limit"] = f.Word, smallCatalog
	return m.list(ctx, "/search", body, &f)
}

// list sends a linearizable find or search, and records the response as the result of the filter f.
func (m *merchant) list(ctx context.Context, route string, body object, f *check.Filter) (err error) {
	var out productList
	op := m.begin()
	path := catalogPath + route + "?consistency=linearizable&wait_ms=3000"
	op.Offset, err = m.nextNode().Do(ctx, http.MethodPost, path, body, &out)
	if err != nil && !transient(err) {
		return fmt.Errorf("%s %+v: %w", route, *f, err)
	}
	if err == nil {
		op.Outcome, op.Read = check.Done, &check.Read{Filter: f, Latest: true, Saw: check.Store{}, Count: &out.Count}
		for _, c := range out.changes() {
			op.Read.Saw[c.Name] = c.Item
			op.Read.Order = append(op.Read.Order, c.Name)
		}
		m.history.Add(op)
	}
	return nil
}
