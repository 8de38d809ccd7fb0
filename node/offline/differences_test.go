package offline_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
	"github.com/kissvdb/kissvdb/replication"
)

// faultyMachine stores "evil" where the log says "good", so that a replay of its log has other results.
type faultyMachine struct {
	*fsm.FSM
	shared *atomic.Int64 // counts the entries that schedule several SQL requests
}

func (m faultyMachine) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if e, _ := record.DecodeEntry(entry); len(e.Schedule) > 2 {
		m.shared.Add(1)
	}
	return m.FSM.Apply(index, term, bytes.ReplaceAll(entry, []byte("good"), []byte("evil")))
}

func statements(texts ...string) *record.SQLExec {
	e := record.NewSQLExec()
	for _, sql := range texts {
		e.Add(record.SQLStatement{SQL: []byte(sql)})
	}
	return e
}

func execSQL(t *testing.T, n *node.Node, sql string) error {
	_, err := n.SQL.Exec(t.Context(), statements(sql), nil)
	return err
}

// openFaulty opens a node with a faultyMachine and a continuous backup.
func openFaulty(t *testing.T, shared *atomic.Int64) (n *node.Node, dir, backups string) {
	dir, backups = t.TempDir(), t.TempDir()
	n = nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.Dir, cfg.SQL.Open, cfg.SQL.RehearsalTime = dir, true, time.Minute
		cfg.Backup.To.Name, cfg.Backup.Interval = backups, time.Hour
		cfg.Machine = func(store *fsm.FSM) replication.StateMachine { return faultyMachine{store, shared} }
	})
	testenv.Eventually(t, "the first full backup is done", func() bool { return n.Backups.Progress().Index > 0 })
	return n, dir, backups
}

// spoiledLog writes a log whose replay differs from offset 7 on. It returns the node's data directory, its
// continuous backup, and the number of rows that it has added to the table kept.
func spoiledLog(t *testing.T) (dir, backups string, kept int) {
	var shared atomic.Int64
	n, dir, backups := openFaulty(t, &shared)
	mustExec := func(sql string) {
		if err := execSQL(t, n, sql); err != nil {
			t.Error(err)
		}
	}
	for _, table := range []string{"earlier", "t", "missed", "refusing", "kept"} {
		mustExec("CREATE TABLE " + table + "(a NOT NULL)")
	}
	mustExec("INSERT INTO earlier VALUES(1)")
	mustExec("INSERT INTO t VALUES('good')")
	mustExec("INSERT INTO missed SELECT a FROM t WHERE a = 'evil'")
	// Only the node stores the key "evil". It therefore refuses the slow request, which never takes the write lock.
	_, put := n.State.Put(t.Context(), nodetest.Put("good", "1"), nil)
	slow := record.NewSQLExec(record.SQLStatement{SQL: []byte("CREATE INDEX i ON t(a)")})
	if _, err := n.Transact(t.Context(), []node.Operation{&record.StateCheck{Key: []byte("evil")}, slow}, nil); err == nil || put != nil {
		t.Fatalf("the put returns %v, and the transaction %v", put, err)
	}
	testenv.Eventually(t, "requests have shared entries", func() bool {
		var clients sync.WaitGroup
		for range 4 {
			// Only the replay refuses the first statement. Only the node refuses the second statement, contrary to
			// its own rehearsal, and therefore drops the rest of its schedule.
			clients.Go(func() { mustExec("INSERT INTO refusing SELECT max(a) FROM missed") })
			clients.Go(func() { _ = execSQL(t, n, "INSERT INTO refusing VALUES(nullif('good', 'evil'))") })
			clients.Go(func() { mustExec("INSERT INTO kept VALUES(1)") })
			kept++
		}
		clients.Wait()
		return shared.Load() >= 30
	})
	_, put = n.State.Put(t.Context(), nodetest.Put("last", "1"), nil)
	if err := errors.Join(put, n.Close(nodetest.Timeout(t))); err != nil {
		t.Fatal(err)
	}
	return dir, backups, kept
}

func TestAcceptDifferences(t *testing.T) {
	t.Parallel()
	dir, backups, kept := spoiledLog(t)
	for _, source := range []archive.Target{{Name: dir}, {Name: backups}} {
		cfg := offline.Config{Dir: t.TempDir()}
		_, err := offline.Restore(t.Context(), cfg, source, offline.RestorePoint{})
		if !strings.Contains(fmt.Sprint(err), "--accept-differences") {
			t.Fatalf("a plain restore returns %v", err)
		}

		cfg.AcceptDifferences = true
		r, err := offline.Restore(t.Context(), cfg, source, offline.RestorePoint{})
		if err != nil {
			t.Fatal(err)
		}
		want := &offline.Differences{FirstUnverified: 7, Tables: []string{"earlier", "kept", "missed", "refusing", "t"}, OtherOutcomes: true}
		if !reflect.DeepEqual(r.Differences, want) || !r.Complete {
			t.Errorf("the restore reports %+v with %+v, want %+v", r, r.Differences, want)
		}
		c, err := offline.Inspect(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: cfg.Dir}, offline.RestorePoint{})
		if err != nil || c.Tables["kept"] != kept || c.Keys != 2 {
			t.Errorf("the restored data is %+v, want %d rows in kept and two keys; %v", c, kept, err)
		}
		nodetest.PutKeys(t, nodetest.Open(t, func(s *nodetest.Settings) { s.Dir = cfg.Dir }), 3)

		for to, want := range map[uint64]*offline.Differences{6: nil, 8: {FirstUnverified: 7, Tables: []string{"missed", "t"}}} {
			cfg.Dir = t.TempDir()
			r, err := offline.Restore(t.Context(), cfg, source, offline.RestorePoint{Offset: to})
			if err != nil || r.Offset != to || !reflect.DeepEqual(r.Differences, want) {
				t.Errorf("the restore to offset %d reports %+v, %v", to, r, err)
			}
		}
	}
}

// TestAcceptDifferencesInTransactions covers transactions whose requests have other outcomes in the replay.
func TestAcceptDifferencesInTransactions(t *testing.T) {
	t.Parallel()
	const failsInReplay = "INSERT INTO r SELECT max(a) FROM t WHERE a = 'evil'"
	must := func(t *testing.T, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	for name, transact := range map[string]func(*testing.T, *node.Node){
		"only the replay gives the lock to the transaction": func(t *testing.T, n *node.Node) {
			tx, _, err := n.SQL.Begin(t.Context(), nil, record.SQLDeferred, time.Minute, nil)
			must(t, err)
			_, _, err = tx.Query(t.Context(), record.SQLStatement{SQL: []byte("SELECT * FROM t")}, false)
			must(t, err, execSQL(t, n, failsInReplay))
			if _, err := tx.Exec(t.Context(), statements("INSERT INTO r VALUES(5)"), &node.Write{}); err == nil {
				t.Fatal("an outdated transaction has written")
			}
			must(t, execSQL(t, n, "INSERT INTO kept VALUES(1)"))
			_, err = tx.Rollback(t.Context(), &node.Write{})
			must(t, err)
		},
		"only the replay refuses a request of the transaction": func(t *testing.T, n *node.Node) {
			tx, _, err := n.SQL.Begin(t.Context(), nil, record.SQLImmediate, time.Minute, nil)
			must(t, err)
			_, first := tx.Exec(t.Context(), statements("INSERT INTO kept VALUES(1)"), &node.Write{})
			_, second := tx.Exec(t.Context(), statements(failsInReplay, "INSERT INTO lost VALUES(1)"), &node.Write{})
			_, err = tx.Commit(t.Context(), &node.Write{})
			must(t, first, second, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _, backups := openFaulty(t, new(atomic.Int64))
			for _, table := range []string{"t", "r", "kept", "lost"} {
				must(t, execSQL(t, n, "CREATE TABLE "+table+"(a NOT NULL)"))
			}
			must(t, execSQL(t, n, "INSERT INTO t VALUES('good')"))
			transact(t, n)
			must(t, execSQL(t, n, "INSERT INTO kept VALUES(2)"), n.Close(nodetest.Timeout(t)))

			cfg := offline.Config{Dir: t.TempDir(), AcceptDifferences: true}
			r, err := offline.Restore(t.Context(), cfg, archive.Target{Name: backups}, offline.RestorePoint{})
			must(t, err)
			c, err := offline.Inspect(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: cfg.Dir}, offline.RestorePoint{})
			must(t, err)
			if c.Tables["kept"] != 2 || !slices.Contains(r.Differences.Tables, "lost") {
				t.Errorf("the restore has the rows %v, and reports %+v", c.Tables, r.Differences)
			}
		})
	}
}
