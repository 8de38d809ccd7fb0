package offline_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
)

// sample returns a copy of testdata/name, a continuous backup that version 0.4.0 wrote. In each sample, an
// UPDATE scans 2,000 rows with a long parameter at offset 4. The UPDATE runs again with a short parameter, and
// inserts follow. The log does not record whether the node treated the second UPDATE as slow, that is, ran it in
// the background. In the following samples, all statements store random numbers:
//
//	quick       the node restarted between the updates, so only a replay treats the second update as slow
//	slow        a full backup lies between the updates, so only the node treated the second update as slow
//	concurrent  like "slow", with 12 concurrent clients that update, insert and put
//	ambiguous   like "slow", but another scan precedes the second update in its entry
//
// These samples store no random numbers:
//
//	stuck       like "quick", with eight different updates that arrive together
//	ties        like "slow", with the same eight updates
//	view        a stale temporary view made the node accept an insert that a replay refuses; 400 rapid puts follow
func sample(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", name))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// randomValues returns the random numbers stored in a restored sample backup, one per line.
func randomValues(t *testing.T, n *node.Node) string {
	t.Helper()
	const sql = `SELECT group_concat(r || char(10), '') FROM (SELECT r FROM t UNION ALL SELECT r FROM pages)`
	res, _, err := n.SQL.Query(t.Context(), record.SQLStatement{SQL: []byte(sql)}, node.Read{})
	if err != nil {
		t.Fatal(err)
	}
	return string(res.Rows[0][0].Bytes)
}

func TestOldLogFollowsTheLeader(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"quick", "slow", "concurrent", "stuck", "ties"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			source := sample(t, name)
			n, whole := nodetest.Restore(t, source, offline.RestorePoint{})
			if got := randomValues(t, n); got != string(want) || !whole.Complete {
				t.Errorf("%+v has the values\n%s", whole, got)
			}

			n, _ = nodetest.Restore(t, source, offline.RestorePoint{Offset: 5})
			for value := range strings.Lines(randomValues(t, n)) {
				if (name == "quick" || name == "slow") && !strings.Contains(string(want), value) {
					t.Errorf("offset 5 has %q, which the cluster never had", value)
				}
			}

			var listed uint64
			err = offline.Log(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: source},
				offline.Selection{}, func(c *offline.Change) bool {
					listed++
					return c.Offset == listed
				})
			if err != nil || listed != whole.Offset {
				t.Errorf("%d of %d changes are listed in order: %v", listed, whole.Offset, err)
			}
		})
	}
}

func TestOldLogThatHidesTheDecision(t *testing.T) {
	t.Parallel()
	checkRefused(t, sample(t, "ambiguous"), 4, "does not show which SQL request was slow")
}

func TestOldLogWithARowThatTheReplayRefuses(t *testing.T) {
	t.Parallel()
	checkRefused(t, sample(t, "view"), 4, "the cluster had offset")
}

func TestOldLogWithAnotherOffset(t *testing.T) {
	t.Parallel()
	source := sample(t, "slow")
	alterLog(t, source, func(run *archive.Run) { run.Offset-- })
	checkRefused(t, source, 4, "the cluster had offset 9")
}

// TestOldRunMayNameTheNextEntry checks that a restore tolerates a quirk of older versions. In an archive.Run
// that they wrote, the recorded offset and time may belong to the log entry that follows the Run.
func TestOldRunMayNameTheNextEntry(t *testing.T) {
	t.Parallel()
	source := sample(t, "quick")
	alterLog(t, source, func(run *archive.Run) {
		if run.Offset == 10 {
			run.Offset++
			run.TimeMS++
		}
	})
	if _, r := nodetest.Restore(t, source, offline.RestorePoint{}); r.Offset != 10 {
		t.Errorf("restored %+v", r)
	}
}
