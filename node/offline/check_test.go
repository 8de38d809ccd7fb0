package offline_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
)

// alterLog calls alter for each archived piece of the log in the repository source, and stores the changed
// piece.
func alterLog(t *testing.T, source string, alter func(*archive.Run)) {
	t.Helper()
	r, err := archive.Create(t.Context(), archive.Target{Name: source})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	list, err := r.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = r.ReadLog(t.Context(), list[0].Cluster, 0, func(run *archive.Run) error {
		alter(run)
		return r.AddRun(t.Context(), run, nil)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// checkRefused checks that the offline tools reject source with an error that contains reason, and that
// restoring to the offset they suggest gives a working cluster.
func checkRefused(t *testing.T, source string, verified uint64, reason string) {
	t.Helper()
	checkRefusedWith(t, nil, source, verified, reason)
}

func checkRefusedWith(t *testing.T, failpoint func([]byte) error, source string, verified uint64, reason string) {
	t.Helper()
	config := func() offline.Config { return offline.Config{Dir: t.TempDir(), ApplyFailpoint: failpoint} }
	from, cfg, errs := archive.Target{Name: source}, config(), map[string]error{}
	_, errs["restore"] = offline.Restore(t.Context(), cfg, from, offline.RestorePoint{})
	_, errs["one further"] = offline.Restore(t.Context(), config(), from, offline.RestorePoint{Offset: verified + 1})
	_, errs["inspect"] = offline.Inspect(t.Context(), config(), from, offline.RestorePoint{})
	if _, err := os.Stat(source + "/raft"); err != nil {
		since := offline.Selection{Since: offline.RestorePoint{Offset: verified}}
		errs["log"] = offline.Log(t.Context(), config(), from, since, func(*offline.Change) bool { return true })
	}
	advice := fmt.Sprintf("the last verified offset is %d, and --to %[1]d ", verified)
	for tool, err := range errs {
		if text := fmt.Sprint(err); !strings.Contains(text, advice) || !strings.Contains(text, reason) {
			t.Errorf("%s: %v; want %q and %q", tool, err, reason, advice)
		}
	}
	r, err := offline.Restore(t.Context(), cfg, from, offline.RestorePoint{Offset: verified})
	if err != nil || r.Offset != verified {
		t.Fatalf("following the advice gives %+v, %v", r, err)
	}
	nodetest.PutKeys(t, nodetest.Open(t, func(s *nodetest.Settings) { s.Dir = cfg.Dir }), 3)
}

// stampedLog starts a node, makes five writes and stops the node. It returns the paths of the node's data
// directory and continuous backup. The third write stores the value "good".
func stampedLog(t *testing.T) (dir, backups string) {
	t.Helper()
	dir, backups = t.TempDir(), t.TempDir()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.Dir, cfg.SQL.Open = dir, true
		cfg.Backup.To.Name, cfg.Backup.Interval = backups, time.Hour
	})
	testenv.Eventually(t, "the first full backup is done", func() bool { return n.Backups.Progress().Index > 0 })
	create := record.NewSQLExec(record.SQLStatement{SQL: []byte("CREATE TABLE t(a)")})
	_, created := n.SQL.Exec(t.Context(), create, nil)
	nodetest.PutKeys(t, n, 1)
	_, put := n.State.Put(t.Context(), nodetest.Put("k", `"good"`), nil)
	nodetest.PutKeys(t, n, 2)
	if err := errors.Join(created, put, n.Close(nodetest.Timeout(t))); err != nil {
		t.Fatal(err)
	}
	return dir, backups
}

func TestReplayWithAnotherValue(t *testing.T) {
	t.Parallel()
	dir, backups := stampedLog(t)
	spoil := func(entry []byte) error {
		copy(entry, bytes.ReplaceAll(entry, []byte("good"), []byte("evil")))
		return nil
	}
	for _, source := range []string{dir, backups} {
		checkRefusedWith(t, spoil, source, 2, "the data differs")
	}
}

func TestReplayWithAnotherOffsetAndEngine(t *testing.T) {
	t.Parallel()
	_, backups := stampedLog(t)
	alterLog(t, backups, func(run *archive.Run) {
		if run.SQLite != fsm.SQLiteVersion {
			t.Errorf("a run names SQLite %q", run.SQLite)
		}
		if run.Offset == 5 {
			run.Offset, run.SQLite = 6, "3.0.0-1"
		}
	})
	checkRefused(t, backups, 5, "written with SQLite 3.0.0-1")
}
