package sqlite

import (
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
)

// TestEngineOffsets checks the hard-coded offsets into SQLite's structs. It runs statements whose cost is
// known exactly, and expects the meter, which reads through those offsets, to report that cost.
func TestEngineOffsets(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(text, blob)")
	exec("INSERT INTO t VALUES (replace(hex(zeroblob(8000)), '0', 'x'), randomblob(3200))")
	for _, c := range []struct {
		sql   string
		steps int
	}{
		{"SELECT unicode(text) FROM t", 16000 / engine.BytesPerStep},
		{"SELECT quote(blob) IS NULL FROM t", 3200/engine.BytesPerStep + (2*3200+3)/engine.WrittenPerStep},
		{"SELECT unicode(12345) FROM t", 0},
		{"SELECT unicode(zeroblob(1600))", 1600/engine.WrittenPerStep + 1600/engine.BytesPerStep},
		{"SELECT instr(text, substr(text, 1, 116)) FROM t", 16000/engine.BytesPerStep + 116/engine.WrittenPerStep + 16116/engine.BytesPerStep + 16000*100/1024},
		// The sliding window adds three texts and removes one. It produces three rows, which concatenate
		// one, two and two texts. The expected cost is the sum of these parts.
		{"SELECT group_concat(text) OVER (ROWS 1 PRECEDING) IS NULL FROM t, generate_series(1, 3)", 3*(16000/engine.BytesPerStep) + 16000/engine.WrittenPerStep + 2*(32001/engine.WrittenPerStep) + 16000/engine.BytesPerStep + 32001/engine.MovedPerStep},
	} {
		exec(c.sql)
		if got := w.c.host.Meter.Steps; got != c.steps {
			t.Errorf("%s: %d steps, not %d", c.sql, got, c.steps)
		}
	}

	want := 0
	w.c.host.ResetSteps()
	for _, sql := range []string{"SELECT sum(value) FROM generate_series(1, 100)", "SELECT 1"} {
		s, _, err := w.c.db.Prepare(sql)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for s.Step() {
		}
		want += s.Status(sqlite3.STMTSTATUS_VM_STEP, false)
	}
	if got := w.c.host.Steps(); got != want || want < 100 {
		t.Errorf("the statements took %d steps, not %d", want, got)
	}
}

// TestFileHooks checks that the hooks on SQLite's file methods report the pages that a transaction writes.
func TestFileHooks(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	clear(w.dirty.chunks)
	exec("CREATE TABLE t AS SELECT hex(zeroblob(2000)) FROM generate_series(1, 2100)")
	commit(t, w)
	if len(w.dirty.chunks) != 2 || !w.dirty.chunks[0] || !w.dirty.chunks[1] {
		t.Errorf("parts of the file that have changed: %v", w.dirty.chunks)
	}
}
