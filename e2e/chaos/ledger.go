package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// attemptTimeout is how long a worker waits for a response before it retries on the next node.
const attemptTimeout = 3 * time.Second

// ledgerTables holds the statements that create the ledger: a table of accounts, and a table of postings,
// each of which adds an amount to an account. Package check has a model of both. If a posting's column
// "base" is not NULL, the new balance is base plus the amount. This imitates a client that computes the
// balance from a value that it has read.
var ledgerTables = []string{
	fmt.Sprintf("CREATE TABLE accounts AS SELECT value AS id, 0 AS balance, '' AS list, 0 AS drawn"+
		" FROM generate_series(0, %d)",
		len(check.Accounts{})-1),
	"CREATE UNIQUE INDEX by_id ON accounts (id)",
	`CREATE TABLE postings (id INTEGER PRIMARY KEY, account INTEGER REFERENCES accounts (id), amount INTEGER, base INTEGER,
		random DEFAULT 0, now DEFAULT 0)`,
	fmt.Sprintf(`CREATE TRIGGER posts AFTER INSERT ON postings BEGIN
		UPDATE accounts SET balance = coalesce(new.base, balance) + new.amount, list = substr(list || ' ' || new.id, -%d),
			drawn = drawn + new.random + new.now WHERE id = new.account;
	END`, check.ListBytes),
}

const selectAccounts = "SELECT balance, list, drawn FROM accounts ORDER BY id"

// lookUpAccounts returns the same rows as selectAccounts. As a live query, it depends on the keys of these rows.
const lookUpAccounts = "SELECT balance, list, drawn FROM accounts WHERE id IN (0, 1, 2, 3) ORDER BY id"

// object is a JSON object.
type object = map[string]any

// accountRows is the result of selectAccounts.
type accountRows struct{ Rows check.Accounts }

// transfer generates a random transfer between two accounts. It returns two postings (balance changes): the
// first subtracts the amount from one account, and the second adds the amount to the other account.
func (w *worker) transfer() []check.Posting {
	accounts, amount := w.random.Perm(len(check.Accounts{})), 1+w.random.IntN(100)
	w.writes += 2
	id := int64(w.id)*1e9 + int64(w.writes)
	return []check.Posting{
		{ID: id - 1, Account: accounts[0], Amount: -amount},
		{ID: id, Account: accounts[1], Amount: amount},
	}
}

// post returns the statement that inserts p in an open transaction. If base is not nil, it is the balance
// to which the amount is added.
func post(p check.Posting, base *int) object {
	const sql = `INSERT INTO postings VALUES (?, ?, ?, ?, random() % 1000000, CAST(unixepoch('now', 'subsec') * 1000 AS INTEGER))
		RETURNING random, now`
	return object{"sql": sql, "params": []any{p.ID, p.Account, p.Amount, base}}
}

// postBoth returns the statement that inserts both postings of a transfer.
func postBoth(postings []check.Posting) object {
	from, to := postings[0], postings[1]
	return object{
		"sql":    "INSERT INTO postings (id, account, amount) VALUES (?, ?, ?), (?, ?, ?)",
		"params": []any{from.ID, from.Account, from.Amount, to.ID, to.Account, to.Amount},
	}
}

// seriesUpdate returns an UPDATE that changes no row, and whose cost is proportional to n.
func seriesUpdate(n int) object {
	return object{"sql": "UPDATE accounts SET id = -1 WHERE " + sumOfSeries + " = 0", "params": []any{n}}
}

// slowStatements returns SQL statements that have no lasting effect, but that a node classifies as slow. A
// node runs slow statements in the background, rather than while it applies their log entry.
//
// Usually the statements are schema changes, which count as slow although they take almost no time.
// Occasionally slowStatements returns an UPDATE whose cost is close to the threshold for slow statements, so
// that the nodes disagree on whether the UPDATE is slow. Even more rarely, the statements return many random values, which
// all nodes must agree on.
func (w *worker) slowStatements() []object {
	if w.random.IntN(16) == 0 {
		return []object{seriesUpdate(5_000 + w.random.IntN(55_000))}
	}
	if w.random.IntN(32) == 0 {
		return []object{ // An insert into a view changes no row, so the model need not know about it.
			{"sql": "CREATE VIEW scratch (x) AS SELECT 0"},
			{"sql": "CREATE TRIGGER discards INSTEAD OF INSERT ON scratch BEGIN SELECT 0; END"},
			{"sql": "INSERT INTO scratch SELECT randomblob(3) FROM generate_series(0, 10000) RETURNING x"},
			{"sql": "DROP VIEW scratch"},
		}
	}
	if w.random.IntN(4) == 0 {
		return []object{{"sql": "CREATE INDEX passing ON accounts (list)"}, {"sql": "DROP INDEX passing"}}
	}
	return []object{{"sql": "CREATE TABLE scratch (x)"}, {"sql": "DROP TABLE scratch"}}
}

// singleTransfer moves an amount between two SQL accounts in one request. Sometimes the request also
// includes slow statements or writes a key.
func (w *worker) singleTransfer(ctx context.Context) error {
	postings := w.transfer()
	op := check.Op{Client: w.id, Call: w.history.Now(), Transaction: &check.Transaction{Postings: postings}}
	statements := []object{postBoth(postings)}
	if w.random.IntN(2) == 0 {
		statements = slices.Insert(statements, w.random.IntN(2), w.slowStatements()...)
	}
	path, body := "/v1/sql/exec", object{"statements": statements}
	if w.random.IntN(2) == 0 {
		for _, s := range statements {
			s["op"] = "sql.exec"
		}
		op.Writes = []check.Write{w.change(0)}
		path, body = "/v1/tx", object{"operations": append(statements, operation(op.Writes[0]))}
	}
	header := w.requestHeader(nil)
	// The timeout may expire while the statement is queued, while it runs, or just before it completes.
	if w.random.IntN(4) == 0 {
		header.Set("Kiss-Statement-Timeout", fmt.Sprint(1<<w.random.IntN(10)))
	}
	var err error
	op.Offset, op.Outcome, err = w.requestWith(ctx, header, http.MethodPost, path, body, nil)
	w.history.Add(op)
	if op.Outcome == check.Refused && !refusedAs(err, "revision_mismatch") {
		return fmt.Errorf("%v: %w", &op, err)
	}
	return nil
}

// readAccounts reads the ledger outside a transaction.
func readAccounts(ctx context.Context, c *harness.Client, history *check.History, id int) (check.Accounts, error) {
	called := history.Now()
	var out accountRows
	const path = "/v1/sql/query?consistency=linearizable&wait_ms=3000"
	offset, err := c.Do(ctx, http.MethodPost, path, object{"sql": selectAccounts}, &out)
	if err == nil {
		history.Add(accountsRead(id, called, offset, out.Rows))
	}
	return out.Rows, err
}

// accountsRead returns the operation of a client that has read the ledger at an offset.
func accountsRead(id int, called time.Duration, offset uint64, saw check.Accounts) check.Op {
	read := &check.Transaction{Queries: []check.Query{{Saw: saw}}, First: offset, Last: offset}
	return check.Op{Client: id, Call: called, Outcome: check.Never, Transaction: read}
}

// singleQuery reads the accounts on the next node, outside a transaction.
func (w *worker) singleQuery(ctx context.Context) error {
	if _, err := readAccounts(ctx, w.ledger.node(), w.history, w.id); err != nil && !transient(err) {
		return fmt.Errorf("read the accounts: %w", err)
	}
	return nil
}

// nextNode returns a client of the next node, with the worker's credential.
func (w *worker) nextNode() *harness.Client {
	c := *w.ledger.node()
	c.Key = cmp.Or(w.token, c.Key)
	return &c
}

// send sends a POST request, with the same retries as worker.request.
func (w *worker) send(ctx context.Context, path string, body object, out any) (uint64, check.Outcome, error) {
	return w.request(ctx, http.MethodPost, path, body, out)
}

// request sends a request, and retries it on one node after another with the same idempotency key.
func (w *worker) request(ctx context.Context, method, path string, body, out any) (uint64, check.Outcome, error) {
	return w.requestWith(ctx, w.requestHeader(out), method, path, body, out)
}

// requestHeader returns the HTTP header for a request, as keyHeader does. One time in three, it adds a
// statement timeout of ten minutes, which is so long that the statement never times out.
func (w *worker) requestHeader(out any) http.Header {
	header := w.keyHeader(out)
	if w.random.IntN(3) == 0 {
		header.Set("Kiss-Statement-Timeout", "600000")
	}
	return header
}

// requestWith is like request, but sends the given header.
func (w *worker) requestWith(
	ctx context.Context, header http.Header, method, path string, body, out any,
) (uint64, check.Outcome, error) {
	return retry(ctx, func(ctx context.Context) (uint64, error) {
		c := w.nextNode()
		c.Header = header
		return c.Do(ctx, method, path, body, out)
	})
}

// keyHeader returns an HTTP header with a new idempotency key, or an empty header if the request is a query.
// A request counts as a query if its response is decoded into an *accountRows.
func (w *worker) keyHeader(out any) http.Header {
	if _, reads := out.(*accountRows); reads {
		return http.Header{}
	}
	return http.Header{"Idempotency-Key": {w.unique()}}
}

// retry calls attempt until the outcome of the request is definite or ctx is done. The error is nil if the
// outcome is check.Done.
func retry(
	ctx context.Context, attempt func(context.Context) (uint64, error),
) (offset uint64, outcome check.Outcome, err error) {
	for outcome, err = check.Never, ctx.Err(); ctx.Err() == nil; time.Sleep(retryPause) {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		offset, err = attempt(limited)
		cancel()
		var failure *harness.Failure
		switch {
		case err == nil:
			return offset, check.Done, nil
		// An operator has aborted the statement. That result is stored under the idempotency key, which all
		// attempts share, so no attempt can have taken effect.
		case wasAborted(err):
			return 0, check.Never, err
		// If a statement times out while it is queued, the error is not stored under the idempotency key.
		// An earlier attempt might still have taken effect, so keep the outcome of the earlier attempts.
		case timedOut(err):
			return 0, outcome, err
		case !transient(err):
			return offset, check.Refused, err
		case !errors.As(err, &failure) || failure.Status == http.StatusGatewayTimeout:
			// The outcome is unknown even if the connection was refused. net/http itself retries a request
			// that has an idempotency key, so it might have sent the request before on another connection.
			outcome = check.Unknown
		}
	}
	return 0, outcome, err
}

// transient reports whether err may be the result of a fault.
func transient(err error) bool {
	var failure *harness.Failure
	statuses := []int{http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage}
	return !errors.As(err, &failure) || slices.Contains(statuses, failure.Status)
}

// refusedAs reports whether err is a response with this error code or sqlite_code.
func refusedAs(err error, code string) bool {
	var failure *harness.Failure
	return errors.As(err, &failure) && (failure.Code == code || failure.SQLiteCode == code)
}
