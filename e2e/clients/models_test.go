package clients_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// withSQL enables SQL on a node.
func withSQL(cfg *node.Config) { cfg.SQL.Open = true }

func TestDocuments(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3), testContext(t)
	c := open(t, client.Config{PageSize: 4}, cluster.URLs()...)
	people := c.Documents("people")
	for i := range 10 {
		_, err := people.Put(ctx, fmt.Sprintf("p/%d", i), map[string]int{"n": i, "odd": i % 2}, client.IfAbsent(), client.TTL(time.Hour))
		must(t, err)
	}
	if _, err := people.Put(ctx, "p/0", 1, client.IfAbsent()); !errors.Is(err, client.ErrRevisionMismatch) {
		t.Errorf("a document that is there: %v", err)
	}
	item, err := c.Get(ctx, "doc:people:p/3")
	if err != nil || item.Revision != 1 || item.Expires.IsZero() {
		t.Errorf("as a key: %+v, %v", item, err)
	}
	found := 0
	for doc, err := range people.Find(ctx, nil) {
		must(t, err)
		if doc.ID != fmt.Sprintf("p/%d", found) {
			t.Errorf("document %d is %s", found, doc.ID)
		}
		found++
	}
	odd := 0
	for _, err := range people.Find(ctx, client.Filter{"odd": 1}) {
		must(t, err)
		odd++
	}
	if found != 10 || odd != 5 {
		t.Errorf("found %d, %d of them odd", found, odd)
	}
	for _, err := range people.Find(ctx, client.Filter{"n": client.Filter{"$near": 1}}) {
		if !errors.Is(err, client.ErrInvalidArgument) {
			t.Errorf("an operator that there is not: %v", err)
		}
	}
	ids := ""
	for doc, err := range people.Find(ctx, nil, client.SortBy("-odd", "-n"), client.Fields("n")) {
		must(t, err)
		ids += doc.ID[2:]
		if string(doc.Doc) != fmt.Sprintf(`{"n":%s}`, doc.ID[2:]) {
			t.Errorf("%s has the field %s", doc.ID, doc.Doc)
		}
	}
	if n, err := people.Count(ctx, client.Filter{"odd": 1}); err != nil || n != 5 || ids != "9753186420" {
		t.Errorf("%d are odd, %v; sorted they are %s", n, err, ids)
	}
	if deleted, err := people.Delete(ctx, "p/3", client.IfRevision(1)); err != nil || !deleted {
		t.Errorf("delete: %v, %v", deleted, err)
	}
	if _, err := people.Get(ctx, "p/3"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a document that is gone: %v", err)
	}
}

func TestDocumentChanges(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 1), testContext(t)
	c := cluster.Client()
	counters := c.Documents("counters")
	type counter struct{ N, Other int }
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 5 {
				_, err := counters.Update(ctx, "a", func(old client.Document) (any, error) {
					var now counter
					if old.Revision > 0 {
						if err := old.Decode(&now); err != nil {
							return nil, err
						}
					}
					now.N++
					return now, nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	doc, err := counters.Patch(ctx, "a", map[string]any{"Other": nil, "b": 1}, client.IfRevision(20))
	if err != nil || string(doc.Doc) != `{"N":20,"b":1}` || doc.Revision != 21 {
		t.Errorf("got %+v, %v; want N=20 and b=1 at revision 21", doc, err)
	}
	if _, err := counters.Patch(ctx, "b", 1); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("patch nothing: %v", err)
	}
	var tx client.Tx
	tx.PutDocument("counters", "b", counter{N: 1})
	patched := tx.PatchDocument("counters", "b", map[string]any{"N": 2}, client.IfRevision(1))
	deleted := tx.DeleteDocuments("counters", client.Filter{"N": 20})
	must(t, c.Commit(ctx, &tx))
	if string(patched.Doc) != `{"N":2,"Other":0}` || deleted.Count != 1 {
		t.Errorf("%s, %d deleted", patched.Doc, deleted.Count)
	}
	all, err := c.DocumentCollections(ctx)
	if err != nil || len(all) != 1 || all[0] != (client.DocumentCollection{Name: "counters", Count: 1}) {
		t.Errorf("got %+v, %v; want only the collection counters, with one document", all, err)
	}
	if _, err := counters.DeleteMatching(ctx, client.Filter{}); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("delete by no filter: %v", err)
	}
	if n, err := counters.DeleteMatching(ctx, client.Filter{"N": 3}); err != nil || n != 0 {
		t.Errorf("%d deleted, %v", n, err)
	}
	if n, err := counters.Drop(ctx); err != nil || n != 1 {
		t.Errorf("%d dropped, %v", n, err)
	}
}

func TestSQL(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3, clienttest.Options{Node: withSQL}), testContext(t)
	c := cluster.Client()
	_, err := c.Exec(ctx, "CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB, note TEXT)")
	must(t, err)
	want := []byte{0, 1, 2, 255}
	inserted, err := c.Exec(ctx, "INSERT INTO t (data, note) VALUES (?, ?), (NULL, 'b') RETURNING id", want, "a")
	must(t, err)
	var ids []struct{ ID int64 }
	if err := inserted.Decode(&ids); err != nil || inserted.RowsAffected != 2 || inserted.LastInsertID != 2 || len(ids) != 2 || ids[0].ID != 1 {
		t.Errorf("inserted: %+v, %v, %v", inserted, ids, err)
	}
	for range 3 {
		rows, err := c.Query(ctx, "SELECT data, note FROM t ORDER BY id")
		must(t, err)
		var got []struct {
			Data client.Blob
			Note string
		}
		if err := rows.Decode(&got); err != nil || len(got) != 2 || !bytes.Equal(got[0].Data, want) || got[1].Data != nil || got[1].Note != "b" ||
			fmt.Sprint(rows.Columns) != "[data note]" {
			t.Errorf("rows: %v of %v, %v", got, rows.Columns, err)
		}
	}
	if _, err := c.Query(ctx, "DELETE FROM t"); err == nil {
		t.Error("a query has written")
	}
	if _, err := clienttest.Start(t, 1).Client().Query(ctx, "SELECT 1"); !errors.Is(err, client.ErrNotEnabled) {
		t.Errorf("without SQL: %v", err)
	}
}

// TestSQLRows checks that QueryRows streams a result with more rows than a non-streaming response is
// allowed to have, and that named parameters work.
func TestSQLRows(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 1, clienttest.Options{Node: withSQL}), testContext(t)
	c := cluster.Client()
	done, err := c.Script(ctx, "BEGIN; CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB); INSERT INTO t SELECT value, :data FROM generate_series(1, :n); COMMIT;",
		client.Named{"n": 20000, "data": []byte{1, 2}})
	must(t, err)
	if done.Statements != 4 || done.RowsAffected != 20000 || done.LastInsertID != 20000 || len(done.Results) != 4 {
		t.Errorf("script: %+v", done)
	}
	n, last := 0, int64(0)
	for row, err := range c.QueryRows(ctx, "SELECT id, data, id AS id FROM t WHERE id > $from ORDER BY id", client.Named{"from": 5}) {
		must(t, err)
		var again int64
		var data client.Blob
		must(t, row.Scan(&last, &data, &again))
		var both struct {
			ID   int64
			Data client.Blob
		}
		must(t, row.Decode(&both))
		n++
		if last != again || both.ID != last || !bytes.Equal(data, []byte{1, 2}) || !bytes.Equal(both.Data, data) {
			t.Fatalf("row %d: %s", n, row.Values)
		}
	}
	if n != 19995 || last != 20000 {
		t.Errorf("%d rows up to %d", n, last)
	}
	for range c.QueryRows(ctx, "SELECT * FROM t") {
		break
	}
	for _, sql := range []string{"SELECT abs(iif(id < 3, id, -9223372036854775808)) FROM t ORDER BY id", "SELECT nothing"} {
		var failed error
		for _, err := range c.QueryRows(ctx, sql) {
			failed = err
		}
		if !errors.Is(failed, client.ErrSQLite) {
			t.Errorf("%s: got %v, want ErrSQLite", sql, failed)
		}
	}
}

// TestTx commits one operation of each kind, and then checks that a failed precondition
// undoes the operations before it.
func TestTx(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3, clienttest.Options{Node: withSQL}), testContext(t)
	c := cluster.Client()
	must(t, c.Vectors("v").Create(ctx, 2, client.Dot))
	must(t, c.Vectors("v").Upsert(ctx, client.Point{ID: "old", Vector: []float32{1, 2}}))
	_, err := c.Exec(ctx, "CREATE TABLE log (what TEXT)")
	must(t, err)
	_, err = c.Put(ctx, "old", 1)
	must(t, err)
	_, err = c.Documents("d").Put(ctx, "old", 1)
	must(t, err)

	var tx client.Tx
	tx.Check("new", client.IfAbsent())
	put := tx.Put("new", nil, client.TTL(time.Hour))
	gone := tx.Delete("old", client.IfRevision(1))
	doc := tx.PutDocument("d", "new", []int{1})
	docGone := tx.DeleteDocument("d", "old")
	tx.UpsertVector("v", client.Point{ID: "new", Vector: []float32{3, 4}, Meta: map[string]int{"a": 1}})
	tx.DeleteVector("v", "old")
	vectorsGone := tx.DeleteVectors("v", client.Filter{"a": 2})
	logged := tx.Exec("INSERT INTO log VALUES (?)", "moved")
	must(t, c.Commit(ctx, &tx))
	if put.Revision != 1 || put.Expires.IsZero() || !gone.Deleted || doc.Revision != 1 || doc.ID != "new" || !docGone.Deleted || vectorsGone.Count != 0 || logged.RowsAffected != 1 {
		t.Errorf("results: %+v %+v %+v %+v %+v", put, gone, doc, docGone, logged)
	}
	at := c.Offset()

	var again client.Tx
	again.Exec("INSERT INTO log VALUES ('twice')")
	again.Put("new", 2)
	again.Check("new", client.IfRevision(1))
	err = c.Commit(ctx, &again)
	var refused *client.Error
	if !errors.As(err, &refused) || refused.Code != client.ErrRevisionMismatch || refused.Operation != 2 {
		t.Errorf("refused: %v", err)
	}
	if item, err := c.Linearizable().Get(ctx, "new"); err != nil || item.Revision != 1 || string(item.Value) != "null" || c.Offset() != at {
		t.Errorf("after a refusal: %+v at %d, %v", item, c.Offset(), err)
	}
	for event, err := range c.Stream(ctx, client.Events{After: at - 1}) {
		must(t, err)
		if event.Tx[1] != at || event.Tx[0] >= at {
			t.Errorf("the last event is of transaction %v", event.Tx)
		}
		break
	}
}
