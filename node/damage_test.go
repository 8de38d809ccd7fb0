package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// corruptions holds several ways to damage the content of a file. Some files end in unused space that is filled
// with zeros, so "middle" and "half" ignore trailing zeros.
var corruptions = map[string]func([]byte) []byte{
	"first byte": func(b []byte) []byte { b[0] ^= 0x10; return b },
	"middle":     func(b []byte) []byte { b[len(bytes.TrimRight(b, "\x00"))/2] ^= 0x10; return b },
	"half":       func(b []byte) []byte { return b[:len(bytes.TrimRight(b, "\x00"))/2] },
	"end":        func(b []byte) []byte { return b[:len(b)-min(len(b), 100)] },
}

// TestEveryFileDamaged corrupts each file of a data directory in turn. The node must either have all data
// or report the corruption, which makes a cluster member rebuild from its peers.
func TestEveryFileDamaged(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.SQL.Open, cfg.ManyKeys, cfg.LogBytes = true, 1, 2<<20 })
	const rounds = 3
	w := fillAllModels(t, n, rounds)
	cfg, offset := n.Config(), n.Offset()
	if err := n.Close(nodetest.Timeout(t)); err != nil {
		t.Fatal(err)
	}
	intact, damaged := os.DirFS(cfg.Dir), filepath.Join(t.TempDir(), "damaged")
	cfg.Dir, cfg.Logger = damaged, slog.New(slog.DiscardHandler)
	err := fs.WalkDir(intact, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if name == "SPARE" {
			return os.Remove(filepath.Join(n.Config().Dir, name))
		}
		for how, corrupt := range corruptions {
			content, err := fs.ReadFile(intact, name)
			if err != nil || len(content) == 0 {
				return err
			}
			if err := errors.Join(os.RemoveAll(damaged), os.CopyFS(damaged, intact), os.WriteFile(filepath.Join(damaged, name), corrupt(content), 0o600)); err != nil {
				return err
			}
			t.Run(name+" "+how, func(t *testing.T) {
				if err := hasAllModels(t, nodetest.Settings{Config: cfg, Hooks: node.Hooks{ManyKeys: 1}}, w, offset, rounds); err != nil && !integrity.IsDamage(err) && !errors.Is(err, record.ErrCorrupt) {
					t.Error(err)
				}
			})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestCopyOfRunningNode opens a copy of a data directory in which the log was copied first, so the other
// files contain later changes.
func TestCopyOfRunningNode(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.SQL.Open = true })
	const rounds = 2
	w := fillAllModels(t, n, rounds)
	cfg, offset, early := n.Config(), n.Offset(), filepath.Join(t.TempDir(), "raft")
	log := filepath.Join(cfg.Dir, "raft")
	if err := errors.Join(n.Close(nodetest.Timeout(t)), os.CopyFS(early, os.DirFS(log))); err != nil {
		t.Fatal(err)
	}
	n = nodetest.Open(t, func(again *nodetest.Settings) { again.Config = cfg })
	if err := errors.Join(execSQL(t, n, "INSERT INTO t VALUES (7)"), n.Close(nodetest.Timeout(t)), os.RemoveAll(log), os.Rename(early, log)); err != nil {
		t.Fatal(err)
	}
	if err := hasAllModels(t, nodetest.Settings{Config: cfg}, w, offset, rounds); err != nil {
		t.Error(err)
	}
}

func execSQL(t *testing.T, n *node.Node, sql string) error {
	_, err := n.SQL.Exec(t.Context(), record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)}), nil)
	return err
}

// fillAllModels writes keys, a vector and a row in each round, with snapshots between the rounds.
func fillAllModels(t *testing.T, n *node.Node, rounds int) (w *nodetest.Written) {
	t.Helper()
	_, err := n.Vectors.Create(t.Context(), record.VectorCreate{Collection: []byte("v"), Dim: 1, Metric: record.Dot}, nil)
	err = errors.Join(err, execSQL(t, n, "CREATE TABLE t (x)"))
	for round := range rounds {
		if round > 0 {
			err = errors.Join(err, n.TakeSnapshot(t.Context()))
		}
		w = nodetest.Fill(t, n)
		_, put := n.Vectors.Put(t.Context(), record.VectorPut{Collection: []byte("v"), ID: fmt.Append(nil, round), Vector: make([]byte, 4)}, nil)
		err = errors.Join(err, put, execSQL(t, n, "INSERT INTO t VALUES (7)"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// hasAllModels starts a node and compares its data with what fillAllModels wrote. It returns
// the error with which the node stops.
func hasAllModels(t *testing.T, cfg nodetest.Settings, w *nodetest.Written, offset uint64, rounds int) error {
	n, err := node.OpenWithHooks(cfg.Config, cfg.Hooks)
	if err != nil {
		return err
	}
	defer n.Close(context.Background())
	var ended error
	testenv.WaitFor(t, func() error {
		select {
		case ended = <-n.Fatal():
			return nil
		default:
			return nodetest.FirstError(n.Health.Ready(nodetest.Timeout(t)))
		}
	})
	if ended != nil {
		return ended
	}
	w.Verify(t, n, offset)
	n.Store().View(func(v *fsm.View) {
		for round := range rounds {
			if _, _, found := v.Vectors.Get("v", fmt.Sprint(round), v.Time); !found {
				t.Errorf("vector %d is missing", round)
			}
		}
	})
	rows, at, err := n.SQL.Query(t.Context(), record.SQLStatement{SQL: []byte("SELECT x FROM t WHERE x = 7")}, node.Read{})
	if err != nil && strings.Contains(err.Error(), "is damaged and will be restored") {
		return nil
	}
	if err == nil && (len(rows.Rows) != rounds || at != offset) {
		t.Errorf("%d rows at offset %d, want %d at %d", len(rows.Rows), at, rounds, offset)
	}
	return err
}
