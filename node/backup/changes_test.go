package backup_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
)

// changes returns the selected changes in a continuous backup.
func changes(t *testing.T, target string, s offline.Selection) (all []offline.Change) {
	t.Helper()
	err := offline.Log(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: target}, s, func(c *offline.Change) bool {
		all = append(all, *c)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestDropsInLog checks that offline.Log reports each dropped table or collection exactly once, together with
// the offset just before the drop began.
func TestDropsInLog(t *testing.T) {
	t.Parallel()
	target, ctx := t.TempDir(), t.Context()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.SQL.Open, cfg.Backup = true, backup.Config{To: archive.Target{Name: target}, Interval: time.Hour}.Eager()
	})
	must := func(_ record.Result, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	exec := func(statements ...string) {
		t.Helper()
		x := record.NewSQLExec()
		for _, sql := range statements {
			x.Add(record.SQLStatement{SQL: []byte(sql)})
		}
		must(n.SQL.Exec(ctx, x, nil))
	}
	const documents = record.DeleteStep + 2
	for ids := range slices.Chunk(make([]int, documents), 200) {
		var puts []node.Operation
		for i := range ids {
			puts = append(puts, new(nodetest.Put(fmt.Sprint("doc:d:", int(n.Offset())+i), "{}")))
		}
		must(n.Transact(ctx, puts, nil))
	}
	exec("CREATE TABLE a (x)", "CREATE VIRTUAL TABLE b USING fts5 (x)", "CREATE TABLE c (x)")
	must(n.Vectors.Create(ctx, record.VectorCreate{Collection: []byte("v"), Dim: 1, Metric: record.Dot}, nil))
	start := n.Offset()
	step, err := plan.Parse(&record.DocDelete{Collection: []byte("d"), Step: true})
	if err != nil {
		t.Fatal(err)
	}
	must(n.Docs.WriteMatching(ctx, step, nil))
	exec("ALTER TABLE c ADD y") // This write falls between the two steps that drop collection "d".
	must(n.Docs.WriteMatching(ctx, step, nil))
	exec("DROP TABLE a", "CREATE TABLE a (y)", "DROP TABLE b")
	must(n.Vectors.Drop(ctx, record.VectorDrop{Collection: []byte("v")}, nil))
	end := n.Offset()
	awaitBackup(t, n)

	var drops []string
	for i, c := range changes(t, target, offline.Selection{}) {
		if c.Dropped != nil {
			drops = append(drops, fmt.Sprint(c.Dropped, c.Before))
		}
		if c.Offset != uint64(i+1) || c.Offset <= documents && c.Before != uint64(i/200*200) || c.Type == record.StateDeleted && c.Before != start {
			t.Fatalf("change %d has offset %d, and the moment before it is %d", i+1, c.Offset, c.Before)
		}
	}
	if want := []string{fmt.Sprint("[doc/d] ", start), fmt.Sprint("[sql/a sql/b] ", end-2), fmt.Sprint("[vector/v] ", end-1)}; !slices.Equal(drops, want) {
		t.Errorf("drops %q, want %q", drops, want)
	}
	filter, err := event.ParseFilter(event.Params{Tables: []string{"a,c"}})
	selected := changes(t, target, offline.Selection{Since: offline.RestorePoint{Offset: start - 1}, To: offline.RestorePoint{Offset: end - 2}, Filter: filter})
	if err != nil || len(selected) != 1 || selected[0].Offset != start+record.DeleteStep+1 {
		t.Errorf("selected %v, %v", selected, err)
	}
}
