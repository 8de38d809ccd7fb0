package node

import (
	"context"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestKindsOfReads(t *testing.T) {
	type read func() admission.Kind
	where := func(text string) *filter.Filter {
		f, err := filter.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	query := func(text string) read {
		sql := []byte(text)
		return func() admission.Kind { return sqlKind(sql) }
	}
	find := func(collection, text string, count bool) read {
		q := &doc.Query{Filter: where(text), Limit: 10}
		return func() admission.Kind { return findKind(collection, q, count) }
	}
	words := func(text string) read {
		q, err := search.Parse(text, search.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return func() admission.Kind { return textSearchKind("c", &doc.Search{Text: q}) }
	}
	nearest := func(q vector.Query) read { return func() admission.Kind { return vectorSearchKind("c", &q) } }
	update := func(text string) read {
		queries := []*plan.Query{{Filter: where(text)}}
		return func() admission.Kind { return planKind(queries) }
	}
	list := func(prefix string) read { return func() admission.Kind { return keyListKind(prefix, 10) } }

	rows := map[admission.Kind]int{}
	for row, alike := range [][]read{
		{query("SELECT a FROM t WHERE id=1"), query("SELECT a FROM t /* 7 */ WHERE id = 'x'"), query("SELECT a FROM t WHERE id=?")},
		{query("SELECT a FROM t WHERE id>1")},
		{query("SELECT a FROM t WHERE a=1")},
		{query("SELECT a FROM t WHERE id IN (1)"), query("SELECT a FROM t WHERE id IN (2, 3)")},
		{query("")},
		{query("'")},
		{find("c", `{"a":1}`, false), find("c", `{"a":"x"}`, false)},
		{find("c", `{"a":1}`, true)},
		{find("d", `{"a":1}`, false)},
		{find("c", `{"b":1}`, false)},
		{find("c", `{"a":{"$elemMatch":{"b":1}}}`, false)},
		{find("c", `{"a":{"$elemMatch":{"c":1}}}`, false)},
		{words("red"), words("blue shoes")},
		{words("r*")},
		{words("one two three four five")},
		{nearest(vector.Query{K: 5, Vector: []float32{1}}), nearest(vector.Query{K: 10, Vector: []float32{2}})},
		{nearest(vector.Query{K: 200})},
		{nearest(vector.Query{K: 10, Exact: true})},
		{nearest(vector.Query{K: 10, Filter: where(`{"a":1}`)})},
		{update(`{"a":1}`), update(`{"a":2}`)},
		{update(`{"b":1}`)},
		{list("doc:c:1"), list("doc:c:2")},
		{list("doc:d:1")},
	} {
		if other, ok := rows[alike[0]()]; ok {
			t.Errorf("the rows %d and %d have the same kind", other, row)
		}
		rows[alike[0]()] = row
		for _, kind := range alike {
			if kind() != alike[0]() {
				t.Errorf("row %d has several kinds", row)
			}
			if n := testing.AllocsPerRun(100, func() { kind() }); n > 0 {
				t.Errorf("a kind in row %d needs %v allocations", row, n)
			}
		}
	}
}

func TestReadsPassQueriesThatNeverEnd(t *testing.T) {
	t.Parallel()
	n := openAllModels(t)
	tx := beginTransaction(t, n, record.SQLDeferred)
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, leave := context.WithCancel(timeout(t))
	defer leave()
	const reports = 200
	n.gates.reads = admission.NewCores("a test", 3) // On a large machine, the slots outnumber the connections.
	for range reports {
		wg.Go(func() {
			if rows, err := n.SQL.Rows(ctx, []byte("SELECT sum(a) FROM t"), Read{}); err == nil {
				<-ctx.Done()
				rows.Close()
			}
		})
	}
	testenv.Eventually(t, "all reports have arrived", func() bool {
		s := n.gates.reads.Stats()
		return int(s.Used)+s.Waiting == reports
	})
	_, findErr := n.Docs.Find(ctx, "c", &doc.Query{Limit: 1}, false, Read{})
	_, deleteErr := n.write(ctx, &record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"n":{"$in":[5]}}`)}, nil)
	for what, err := range map[string]error{
		"a find":                   findErr,
		"a delete by filter":       deleteErr,
		"a query":                  errorOf(n.SQL.Query(ctx, sqlOf("SELECT a FROM t WHERE rowid=1"), Read{})),
		"a query of a transaction": errorOf(tx.Query(ctx, sqlOf("SELECT a FROM t LIMIT 1"), false)),
		"a text search":            errorOf(n.Docs.Search(ctx, "c", &doc.Search{Text: &search.Query{}, Limit: 1}, Read{})),
		"a vector search":          errorOf(n.Vectors.Search(ctx, "c", &vector.Query{Vector: []float32{1}, K: 1}, Read{})),
		"a list":                   errorOf(n.Docs.List(ctx, Read{})),
	} {
		if err != nil {
			t.Errorf("%s has failed beside the reports: %v", what, err)
		}
	}
}
