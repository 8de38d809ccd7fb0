package replication

import (
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// TestSnapshotIsDue: a snapshot may cost what was written since the last one. But no start
// takes long, and the log stays within its bound.
func TestSnapshotIsDue(t *testing.T) {
	const mib = 1 << 20
	cfg := Config{Retention: Retention{LogBytes: 4 << 30}}
	for _, tc := range []struct {
		name string
		cost int64
		size growth
		soon bool
		must bool
	}{
		{"little was written", 0, growth{bytes: 80 * mib}, false, false},
		{"a small state", 0, growth{bytes: 90 * mib}, true, false},
		{"a state larger than the log", 500 * mib, growth{bytes: 400 * mib}, false, false},
		{"a log as large as the state", 500 * mib, growth{bytes: 500 * mib}, true, false},
		{"a long replay", 500 * mib, growth{bytes: mib, replay: 4 * time.Second}, true, false},
		{"a longer one", 500 * mib, growth{bytes: mib, replay: 5 * time.Second}, true, true},
		{"a state larger than the log may be", 50 << 30, growth{bytes: 700 * mib}, true, false},
		{"a log near its bound", 50 << 30, growth{bytes: 1 << 30}, true, true},
	} {
		soon, must := cfg.threshold(tc.cost)
		if tc.size.reaches(soon) != tc.soon || tc.size.reaches(must) != tc.must {
			t.Errorf("%s: due = %v, must = %v", tc.name, tc.size.reaches(soon), tc.size.reaches(must))
		}
	}
	soon, must := Config{Retention: Retention{LogBytes: storage.SmallLogBytes / 64}}.threshold(0)
	if soon.bytes > must.bytes {
		t.Errorf("with a small log: due from %d bytes on, at most at %d", soon.bytes, must.bytes)
	}
}

// TestBacklog: it has what was applied since the last snapshot that was written.
func TestBacklog(t *testing.T) {
	b := backlog{grown: make(chan struct{}, 1)}
	limit := growth{bytes: 1000, replay: time.Second}
	b.watch(limit)
	b.add(900, time.Millisecond)
	if len(b.grown) > 0 {
		t.Error("too few bytes are signalled")
	}
	b.add(0, time.Second)
	if len(b.grown) == 0 {
		t.Error("a long replay is not signalled")
	}
	b.begin()(false)
	if size := b.get(); size.entries != 2 || !size.reaches(limit) {
		t.Errorf("after a snapshot that was not written: %+v", size)
	}
	end := b.begin()
	b.add(4000, 0)
	if !b.writing() || !b.outruns(4000) || b.outruns(5000) {
		t.Error("what came while one is written does not count")
	}
	if b.replay() < time.Second {
		t.Error("a start would not have the snapshot yet")
	}
	end(true)
	if b.replay() != 0 {
		t.Errorf("a start would take %s", b.replay())
	}
	if b.writing() || b.outruns(0) || b.get().entries != 1 {
		t.Errorf("after a snapshot: %+v", b.get())
	}
	if b.rest() > time.Minute {
		t.Error("a quick one delays the next")
	}
	b.restored()
	if size := b.get(); size != (growth{}) {
		t.Errorf("after an installed one: %+v", size)
	}
}
