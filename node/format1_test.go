package node

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// TestFormat1 opens the data of a killed node of release 0.1.0: a snapshot, and the log after
// it. testdata/format-1.tgz must never be regenerated.
func TestFormat1(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if out, err := exec.Command("tar", "xzf", "testdata/format-1.tgz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n := open(t, func(cfg *settings) { cfg.Dir, cfg.SQL.Open = filepath.Join(dir, "n1"), true })
	ctx, local := timeout(t), Read{}

	items, offset, err := n.State.List(ctx, "", "", 1000, state.AllKeys, local)
	if err != nil || offset != 88 {
		t.Errorf("offset %d, %v", offset, err)
	}
	keys := map[string]uint64{}
	for _, item := range items {
		keys[item.Key()] = item.Revision
	}
	if len(keys) != 60 || keys["k4"] != 1 || keys["k3"] != 0 || keys["late"] != 1 || keys["doc:people:p7"] != 1 {
		t.Errorf("%d keys: %v", len(keys), keys)
	}
	hits, _, err := n.Vectors.Search(ctx, "points", &vector.Query{Vector: []float32{1, 0, 0}, K: 2}, local)
	if err != nil || len(hits) != 2 || hits[0].ID != "v20" || hits[1].ID != "v19" {
		t.Errorf("%+v, %v", hits, err)
	}
	res, _, err := n.SQL.Query(ctx, record.SQLStatement{SQL: []byte("SELECT count(*), sum(x) FROM t")}, local)
	if err != nil || res.Rows[0][0].Int != 39 || res.Rows[0][1].Int != 819 {
		t.Errorf("%+v, %v", res, err)
	}
	b, err := n.Events().Cursor(0).Next(context.Background(), 1)
	if err != nil || b.Gap != nil || string(b.Events[0].Key) != "k1" {
		t.Errorf("the stream begins with %+v, %v", b, err)
	}
	if again, err := n.State.Put(ctx, put("k4", "2"), nil); err != nil || again.Revision != 2 || again.Offset != 89 {
		t.Errorf("%+v, %v", again, err)
	}
}
