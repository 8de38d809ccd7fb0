package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// sqlTransaction is an open SQL transaction on the tables of accounts and postings. Its requests go to the
// nodes round-robin, unless the field journal is set. In that case the journal chooses the node.
type sqlTransaction struct {
	check.Transaction
	w      *worker
	ctx    context.Context // the context of all requests
	id     string
	mode   string
	locked bool // whether the transaction holds the write lock
	// journal remembers the transaction's drafts, which are statements that a node has answered before they
	// were in the Raft log. It is nil if the transaction does not allow drafts.
	journal *journal
}

// transact runs a random transaction. It commits, rolls back or is abandoned.
func (w *worker) transact(ctx context.Context) error {
	if !w.transactions.enter() {
		return nil
	}
	defer w.transactions.leave()
	t := &sqlTransaction{w: w, ctx: ctx, mode: choose(w.random, "immediate", "deferred", "deferred", "read")}
	end := choose(w.random, "commit", "commit", "commit", "commit", "commit", "commit", "rollback", "")
	if w.random.IntN(3) > 0 {
		t.journal = &journal{w: w}
	}
	timeout := 2 * time.Second
	if end == "" || w.random.IntN(10) == 0 {
		timeout = between(w.random, 20*time.Millisecond, 320*time.Millisecond)
	}
	return t.run(timeout, end, slices.Repeat([]func() error{t.work}, 1+w.random.IntN(2))...)
}

// run begins the transaction, calls steps in order, and records the transaction in the history. The
// argument end is "commit", "rollback", or empty to abandon the transaction.
func (t *sqlTransaction) run(timeout time.Duration, end string, steps ...func() error) error {
	op := check.Op{Client: t.w.id, Call: t.w.history.Now(), Outcome: check.Never, Transaction: &t.Transaction}
	err := t.begin(timeout)
	if err == nil {
		err = inOrder(steps...)
	}
	switch {
	case err == nil && end == "commit":
		var offset uint64
		var outcome check.Outcome
		offset, outcome, err = t.send("commit", object{}, nil)
		if len(t.Postings) > 0 && outcome != check.Refused {
			op.Offset, op.Outcome = offset, outcome
		}
	case err == nil && end == "rollback", t.outdated(err):
		_, _, err = t.send("rollback", object{}, nil)
	}
	t.w.history.Add(op)
	if err != nil && !transient(err) && (!refusedAs(err, "transaction_ended") || forked(err)) {
		return fmt.Errorf("%v, %s: %w", &op, t.mode, err)
	}
	return nil
}

func (t *sqlTransaction) begin(timeout time.Duration) error {
	var out struct{ Transaction string }
	body := object{"mode": t.mode, "timeout_ms": timeout.Milliseconds()}
	offset, _, err := t.request("begin", body, &out)
	t.id, t.First, t.locked = out.Transaction, offset, t.mode == "immediate"
	return err
}

// outdated reports whether err is a legitimate SQLITE_BUSY_SNAPSHOT. That error is legitimate as long as the
// transaction does not hold the write lock. Even a query may fail with it, if the node has restarted or has
// installed a Raft snapshot.
func (t *sqlTransaction) outdated(err error) bool {
	return !t.locked && refusedAs(err, "SQLITE_BUSY_SNAPSHOT")
}

// work runs a few random statements.
func (t *sqlTransaction) work() error {
	if t.mode == "read" {
		return inOrder(t.query, t.query)
	}
	switch t.w.random.IntN(10) {
	case 0:
		return t.savepoint("RELEASE")
	case 1, 2:
		return t.savepoint("ROLLBACK TO")
	case 3:
		return inOrder(t.fail, t.transfer)
	case 4:
		return inOrder(t.transfer, func() error { return t.exec(t.w.slowStatements()...) })
	case 5:
		return inOrder(t.transfer, t.query)
	case 6:
		return inOrder(t.transfer, t.stumble, t.query)
	}
	return t.readAndTransfer()
}

// savepoint makes a transfer within a savepoint, and ends the savepoint with verb, which is RELEASE or
// ROLLBACK TO.
func (t *sqlTransaction) savepoint(verb string) error {
	before := slices.Clip(t.Postings)
	control := func(sql string) func() error {
		return func() error {
			_, _, err := t.send("exec", object{"sql": sql}, nil)
			return err
		}
	}
	if err := inOrder(control("SAVEPOINT s"), t.transfer, control(verb+" s")); err != nil {
		return err
	}
	if verb == "ROLLBACK TO" {
		t.Postings = before
	}
	return t.query()
}

// fail sends a request that inserts postings and then fails its expect_rows check, so that they must be
// rolled back.
func (t *sqlTransaction) fail() error {
	postings := t.w.transfer()
	last := post(postings[1], nil)
	last["expect_rows"] = 2
	if err := t.exec(post(postings[0], nil), last); !refusedAs(err, "rows_mismatch") {
		// If the request wrongly succeeded, err is nil, and the checker reports the unexpected postings.
		return err
	}
	return nil
}

// stumble sends a flawed statement, which must be refused. If the flaw rolls the transaction back, a
// subsequent commit must be refused too.
func (t *sqlTransaction) stumble() error {
	bad := choose(t.w.random, flaws()...)
	switch err := t.exec(object{"sql": bad.sql}); {
	case err == nil:
		return wronglyAccepted(bad.sql)
	case !refusedAs(err, bad.code):
		return err
	case !bad.ends:
		return nil
	}
	_, _, err := t.send("commit", object{}, nil)
	return cmp.Or(err, wronglyAccepted("a commit after "+bad.sql))
}

// wronglyAccepted returns a permanent error which reports that a node has accepted something that it should
// have refused.
func wronglyAccepted(what string) error {
	return &harness.Failure{Status: http.StatusOK, Message: what + " is accepted"}
}

// transfer makes a transfer without reading.
func (t *sqlTransaction) transfer() error { return t.post(nil) }

// readAndTransfer makes a transfer that overwrites the balances that it has read.
func (t *sqlTransaction) readAndTransfer() error {
	if err := t.query(); err != nil {
		return err
	}
	return t.post(&t.Queries[len(t.Queries)-1].Saw)
}

// post sends the two postings of a transfer in separate requests. The parameter read is nil, or holds the
// accounts as the transaction has read them. In the latter case, the new balances are computed from those
// accounts.
func (t *sqlTransaction) post(read *check.Accounts) error {
	for _, p := range t.w.transfer() {
		var base *int
		if read != nil {
			base = &read[p.Account].Balance
		}
		var out struct {
			Rows [1]struct{ Random, Now int64 }
		}
		if _, _, err := t.send("exec", post(p, base), &out); err != nil {
			return err
		}
		t.locked = true
		p.Random, p.Now = out.Rows[0].Random, out.Rows[0].Now
		t.Postings = append(t.Postings, p)
	}
	return nil
}

func (t *sqlTransaction) exec(statements ...object) error {
	_, _, err := t.send("exec", object{"statements": statements}, nil)
	t.locked = t.locked || err == nil
	return err
}

func (t *sqlTransaction) query() error {
	var out accountRows
	_, _, err := t.send("query", object{"sql": selectAccounts}, &out)
	if err == nil {
		t.Queries = append(t.Queries, check.Query{Own: t.Postings, Saw: out.Rows})
	}
	return err
}

func (t *sqlTransaction) request(route string, body object, out any) (uint64, check.Outcome, error) {
	if t.journal != nil {
		return t.journal.send(t.ctx, route, body, out)
	}
	return t.w.send(t.ctx, "/v1/sql/"+route, body, out)
}

// send sends a request of the transaction, after a pause.
func (t *sqlTransaction) send(route string, body object, out any) (uint64, check.Outcome, error) {
	time.Sleep(t.w.think() / 4)
	body["transaction"] = t.id
	offset, outcome, err := t.request(route, body, out)
	if err == nil && len(t.Queries) > 0 && t.Last == 0 {
		// The transaction has already run a query, which fixed its snapshot. The offset of this response is
		// therefore an upper bound for the snapshot's offset.
		t.Last = offset
	}
	return offset, outcome, err
}
