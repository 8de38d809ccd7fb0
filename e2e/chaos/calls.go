package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// textVersions is the number of texts that the call can have. It is small, so that earlier texts return.
const textVersions = 3

// callText returns a version of the text that inserts a row into the table "audit". If it runs while another version
// is stored, it inserts a row that no client has written.
func callText(version int) string {
	return fmt.Sprintf("INSERT INTO audit (t) SELECT iif(sql LIKE '%%%d', :t, 'of a replaced text') "+
		"FROM kissvdb_statements WHERE name = 'add' AND %[1]d = %[1]d", version)
}

// setTables returns the statements that create the set "app" and the public set "site". The text of "app" is changed through a
// view, because the checkers take all rows that a statement has changed directly for rows of "audit".
func setTables() []string {
	return []string{
		"CREATE TABLE kissvdb_statements AS SELECT 'app' AS set_name, 'add' AS name, '' AS sql " +
			"UNION ALL SELECT 'site', 'accounts', '" + lookUpAccounts + "' " +
			fmt.Sprintf("UNION ALL SELECT 'app', 'may_read', CAST(x'%x' AS TEXT)", gateText),
		"CREATE VIEW texts AS SELECT sql FROM kissvdb_statements",
		"CREATE TRIGGER replaces INSTEAD OF INSERT ON texts BEGIN " +
			"UPDATE kissvdb_statements SET sql = new.sql WHERE name = 'add'; END",
		fmt.Sprintf("INSERT INTO texts VALUES (CAST(x'%x' AS TEXT))", callText(0)),
	}
}

// startCalls starts a client that calls the set, and a client that replaces its text.
func (r *run) startCalls(ctx context.Context, working *sync.WaitGroup) (err error) {
	caller := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
	deployer := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
	if caller.token, err = setToken("ann", r.Duration+time.Hour); err != nil {
		return err
	}
	working.Go(func() { r.fail(caller.repeat(ctx, caller.call)) })
	working.Go(func() { r.fail(deployer.repeat(ctx, deployer.replaceText)) })
	return nil
}

// repeat makes a request again and again, less often than other clients, until it fails or ctx ends.
func (w *worker) repeat(ctx context.Context, request func(context.Context) error) error {
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		err := request(once)
		cancel()
		if err != nil {
			return fmt.Errorf("client %d: %w", w.id, err)
		}
		time.Sleep(retryPause + 3*w.think())
	}
	return nil
}

// replaceText stores a random version of the text, sometimes as a part of a migration behind which calls have to wait.
func (w *worker) replaceText(ctx context.Context) error {
	statements := []object{{"sql": "INSERT INTO texts VALUES (?)", "params": []any{callText(w.random.IntN(textVersions))}}}
	if w.random.IntN(8) == 0 {
		statements = append(statements, w.slowStatements()...)
	}
	if _, outcome, err := w.send(ctx, "/v1/sql/exec", object{"statements": statements}, nil); outcome == check.Refused {
		return fmt.Errorf("replace the text: %w", err)
	}
	return nil
}

// call inserts a row through the set, sometimes as an upload. It discards some responses, so that retries are frequent even without faults.
func (w *worker) call(ctx context.Context) error {
	row := check.Write{Name: check.SQLRows, Value: w.value()}
	op := check.Op{Client: w.id, Call: w.history.Now(), Writes: []check.Write{row}}
	header, body := w.requestHeader(nil), object{"sql": "CALL add", "params": object{"t": row.Value}}
	path := "/v1/sql/exec"
	if w.random.IntN(2) == 0 {
		path = "/v1/file/add?t=" + url.QueryEscape(row.Value)
	}
	var err error
	op.Offset, op.Outcome, err = retry(ctx, func(ctx context.Context) (uint64, error) {
		c := w.nextNode()
		c.Header = header
		offset, err := c.Do(ctx, http.MethodPost, path, body, nil)
		if w.random.IntN(3) == 0 {
			return 0, errors.New("the response was lost")
		}
		return offset, err
	})
	if refusedAs(err, "idempotency_mismatch") { // An earlier attempt has run with another text.
		op.Offset, op.Outcome = 0, check.Unknown
	}
	w.history.Add(op)
	if op.Outcome == check.Refused {
		return fmt.Errorf("%v: %w", &op, err)
	}
	return nil
}
