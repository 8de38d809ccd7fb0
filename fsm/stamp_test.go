package fsm_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestStampExposesAnotherValue gives one node a log in which a written value was altered. The node must
// detect the difference when the next entry brings the leader's hash of the results. This must work even if
// the node is restored from a snapshot just before that entry.
func TestStampExposesAnotherValue(t *testing.T) {
	t.Parallel()
	script := func(sql string) func(*sqlLog) {
		return func(l *sqlLog) { asScript(l, record.FormatVersioned, sql) }
	}
	for name, write := range map[string]func(*sqlLog){
		"key":      func(l *sqlLog) { l.apply(put("k", `"good"`)) },
		"document": func(l *sqlLog) { l.apply(put("doc:c:1", `{"a":"good"}`)) },
		"vector": func(l *sqlLog) {
			l.apply(&record.VectorCreate{Collection: []byte("c"), Dim: 1, Metric: record.Dot},
				&record.VectorPut{Collection: []byte("c"), ID: []byte("1"), Vector: []byte("good")})
		},
		"insert":         script("INSERT INTO t VALUES('good')"),
		"update":         script("INSERT INTO t VALUES(1); UPDATE t SET a = 'good'"),
		"unlisted row":   script("INSERT INTO t SELECT iif(value = 2000, 'good', 0) FROM generate_series(1, 2000)"),
		"virtual column": script("CREATE TABLE g(k PRIMARY KEY, v AS (1), b) WITHOUT ROWID; INSERT INTO g VALUES(1, 'good')"),
		"created table":  script("CREATE TABLE c AS SELECT 'good' a"),
		"column name":    script("CREATE TABLE c AS SELECT 1 good"),
		"added column":   script("ALTER TABLE t ADD good"),
		"index":          script("CREATE INDEX i ON t(a) WHERE a = 'good'"),
		"view":           script("CREATE VIEW v AS SELECT 'good'"),
		"trigger":        script("CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 'good'; END"),
		"full text":      script("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('good')"),
		"contentless":    script("CREATE VIRTUAL TABLE f USING fts5(a, content=''); INSERT INTO f VALUES('good')"),
		"R*Tree":         script("CREATE VIRTUAL TABLE r USING rtree(id, x0, x1); INSERT INTO r VALUES(1, 0, unicode('good'))"),
		"unlisted key": script(`CREATE TABLE w(k PRIMARY KEY) WITHOUT ROWID; INSERT INTO w SELECT value FROM generate_series(1, 1100);
			DELETE FROM w WHERE k = unicode('good')`),
		"returned row":   script("INSERT INTO t VALUES(1) RETURNING 'good' a"),
		"slow insert":    func(l *sqlLog) { asSlowScript(l, record.FormatVersioned, "INSERT INTO t VALUES('good')") },
		"delayed result": func(l *sqlLog) { asSlowScript(l, record.FormatVersioned, "SELECT 'good' a") },
		"transaction":    func(l *sqlLog) { inOpenTransaction(l, record.FormatVersioned, "INSERT INTO t VALUES('good')") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newSQLLog(t)
			verified := l.f.Offset()
			write(l)
			differing, restored := opened(t, inMemory()), opened(t, inMemory())
			for i, e := range l.entries {
				apply(t, differing, uint64(i+1), bytes.ReplaceAll(e, []byte("good"), []byte("evil")))
			}
			restore(t, restored, snapshot(t, differing))
			l.apply(put("later", "1"))
			for _, f := range []*fsm.FSM{differing, restored} {
				before := f.Offset()
				_, err := f.Apply(uint64(len(l.entries)), 1, l.entries[len(l.entries)-1])
				if d, ok := errors.AsType[*fsm.Disagreement](err); !ok || d.Verified != verified || f.Offset() != before {
					t.Fatalf("at offset %d: %v; want a disagreement after offset %d", f.Offset(), err, verified)
				}
				snapshot(t, f) // Taking a snapshot must still work, so that the data can be backed up.
			}
		})
	}
}

// TestStaleStampVoidsItsSchedule lets another entry change the database after the leader has measured an
// entry's SQL in a trial run. The measurement is then outdated, so the SQL must not run until a later
// entry.
func TestStaleStampVoidsItsSchedule(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	c := l.call(sqlExec("INSERT INTO t SELECT count(*) FROM t"), 1000)
	stale := record.Entry{Time: l.now, Records: [][]byte{c.Append(nil)}}
	l.f.Prepare(&stale, record.NewSecret())
	l.do(sqlExec("INSERT INTO t VALUES(7)"))
	l.entries = append(l.entries, stale.Append(nil))
	if res := apply(t, l.f, uint64(len(l.entries)), stale.Append(nil)); res[0].Kind != record.KindQueued {
		t.Fatalf("the request has run on other data than in its rehearsal: %+v", res[0])
	}
	if l.apply(l.advance()); l.list(l.f, 0) != "7 1" {
		t.Errorf("the rows are %q", l.list(l.f, 0))
	}
}

func TestOneNoopClosesTheLog(t *testing.T) {
	t.Parallel()
	l := &sqlLog{t: t, now: storeTime, f: opened(t, inMemory())}
	for i, step := range []struct {
		rec       interface{ Append([]byte) []byte }
		unstamped bool
	}{
		{put("a", "1"), true},
		// The first no-op does not yet carry a stamp (the leader's hash of its results). It raises the record
		// format, so that later entries carry stamps.
		{record.Noop{}, true},
		{record.Noop{}, false},
		{put("a", "2"), true},
		{record.Noop{}, false},
	} {
		l.apply(step.rec)
		l.f.View(func(v *fsm.View) {
			if v.Unstamped != step.unstamped {
				t.Errorf("after entry %d, Unstamped is %t", i+1, v.Unstamped)
			}
		})
	}
}
