package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// compare verifies that all nodes and the live query have the same data, and returns the stream.
func (r *run) compare() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	nodes := map[string]*harness.Client{}
	for _, p := range r.cluster.nodes {
		nodes[p.config.ID] = p.Client
	}
	stream, err := harness.Compare(ctx, nodes)
	if err != nil {
		return stream, err
	}
	view, err := r.cluster.nodes[0].Cluster(ctx)
	if err != nil {
		return stream, err
	}
	r.report.Terms = view.Term
	accounts, err := readAccounts(ctx, r.cluster.nodes[0].Client, r.history, 0)
	if err != nil {
		return stream, err
	}
	ops, _, err := r.joined(stream)
	return stream, errors.Join(err, r.compareRows(ctx, ops), r.measureLogs(), r.live.await(accounts))
}

// measureLogs checks that the Raft log of every node is within its size limit. A node may delete segment
// files during the check.
//
// If the oldest segment exceeds the nominal segment size, the excess is not counted, because the node cannot
// avoid it. A single message from the leader can overfill a segment, and the node must keep that segment
// while it holds the last entry of the newest snapshot.
func (r *run) measureLogs() error {
	for _, p := range r.cluster.nodes {
		what := "the log of " + p.config.ID + " to be within its bound"
		err := eventually(recoveryTimeout, what, func(context.Context) error {
			files, err := filepath.Glob(filepath.Join(p.config.Dir, "raft", "log", "*.wal"))
			var bytes int64
			for i, file := range files {
				if info, err := os.Stat(file); err == nil {
					bytes += info.Size()
				}
				if i == 0 {
					bytes = min(bytes, int64(r.cluster.tuning.LogBytes/8))
				}
			}
			if err == nil && (bytes == 0 || uint64(bytes) > r.cluster.tuning.LogBytes) {
				err = fmt.Errorf("it has %d bytes, %d are allowed", bytes, r.cluster.tuning.LogBytes)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareRows checks that the audit table is the same on all nodes, and that its rows match what the
// clients wrote.
func (r *run) compareRows(ctx context.Context, ops []check.Op) error {
	var values []string
	for from := 0; ; {
		var page string
		for _, p := range r.cluster.nodes {
			var out struct{ Rows json.RawMessage }
			body := map[string]any{
				"sql":    "SELECT rowid, * FROM audit WHERE rowid > ? ORDER BY rowid LIMIT 5000",
				"params": []int{from},
			}
			if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/query?consistency=linearizable", body, &out); err != nil {
				return fmt.Errorf("the rows of %s: %w", p.config.ID, err)
			}
			if page != "" && page != string(out.Rows) {
				return fmt.Errorf("the rows of %s after %d differ from those of %s",
					p.config.ID, from, r.cluster.nodes[0].config.ID)
			}
			page = string(out.Rows)
		}
		var rows []struct {
			RowID int
			T     string
		}
		if err := json.Unmarshal([]byte(page), &rows); err != nil {
			return err
		}
		if len(rows) == 0 {
			r.report.Results = append(r.report.Results, check.Rows(ops, values))
			return nil
		}
		for _, row := range rows {
			values = append(values, row.T)
		}
		from = rows[len(rows)-1].RowID
	}
}

// checkHistory compares what the clients saw with the stream.
func (r *run) checkHistory(stream string) {
	r.report.count(r.history.Ops(), r.stopped)
	if r.report.Gap > longestFault+r.Progress+r.cluster.slowestRestore+r.report.Majority {
		r.fail(fmt.Errorf("no write was acknowledged for %s", r.report.Gap))
	}
	ops, events, err := r.joined(stream)
	if err != nil {
		r.fail(err)
		return
	}
	r.report.Events = len(events)
	if len(events) > 0 {
		r.report.Results = append(r.report.Results, check.Check(r.history.Began, ops, events)...)
		r.report.Results = append(r.report.Results, check.Serializable(ops, events))
		r.report.Results = append(r.report.Results, check.Coordination(ops, events)...)
		r.report.Results = append(r.report.Results, check.Products(ops, events)...)
		r.report.Results = append(r.report.Results, check.Passages(ops, events)...)
	}
	for _, v := range r.report.Results {
		if v.Violated > 0 {
			r.errs = append(r.errs, errors.New(v.Name))
		}
	}
	if err := os.WriteFile(filepath.Join(r.Dir, "stream"), []byte(stream), 0o600); err != nil {
		r.fail(err)
	}
}

// finish writes the history if there was an error, and removes the files otherwise.
func (r *run) finish() error {
	if len(r.errs) == 0 {
		return os.RemoveAll(r.Dir)
	}
	history, err := json.Marshal(r.history.Ops())
	if err == nil {
		err = os.WriteFile(filepath.Join(r.Dir, "history.json"), history, 0o600)
	}
	where := fmt.Errorf("the history, the stream, the logs and the data are in %s", r.Dir)
	return errors.Join(append(r.errs, err, where)...)
}
