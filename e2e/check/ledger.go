package check

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// The ledger is the SQL data that clients use in transactions.
const (
	// Postings is the table that gets a row for each Posting.
	Postings = "postings"
	// ListBytes is the maximum length of Account.List. A longer list is cut at the front.
	ListBytes = 60
)

// Posting adds an amount to the balance of an account, and appends its id to the account's list.
type Posting struct {
	ID      int64 // its rowid, unique within a history
	Account int
	Amount  int

	// Random and Now are the results of random() and 'now' that the INSERT returned in an open transaction.
	// For other postings they are 0.
	Random, Now int64
}

// Account is a row of the ledger.
type Account struct {
	Balance int
	List    string // the ids of the latest postings, each preceded by a space
	Drawn   int64  // the sum of Posting.Random and Posting.Now over all postings of the account
}

// Accounts is a state of the ledger. The zero value is the initial one.
type Accounts [4]Account

// with returns the state after postings.
func (all Accounts) with(postings []Posting) Accounts {
	for _, p := range postings {
		a := &all[p.Account]
		list := a.List + " " + strconv.FormatInt(p.ID, 10)
		a.Drawn += p.Random + p.Now
		a.Balance, a.List = a.Balance+p.Amount, list[max(0, len(list)-ListBytes):]
	}
	return all
}

// Transaction is an SQL transaction on the ledger, or a single SQL request. The outcome of its Op is Done
// if it committed postings, and Never if it has no postings or did not try to commit.
type Transaction struct {
	// Postings lists the transaction's postings, except for any that a failure or a rollback to a savepoint
	// has undone.
	Postings []Posting
	Queries  []Query
	// The transaction has read a snapshot of the ledger. First and Last are the lowest and the highest offset
	// that this snapshot can have. A bound is 0 if no response has revealed it.
	First, Last uint64
}

// Query is a read of all accounts.
type Query struct {
	Own []Posting // the postings that the transaction had made before the query
	Saw Accounts
}

// version is a state of the ledger, and the offset at which it took effect.
type version struct {
	offset   uint64
	accounts Accounts
}

// Serializable checks that the transactions on the ledger are equivalent to running them one at a time, in
// the order of their commits in the stream. A transaction that did not commit must have read a single
// version of the ledger.
func Serializable(ops []Op, stream []Event) *Result {
	v := &Result{Name: "SQL transactions are serializable in the order of their commits"}
	versions, commits := replayLedger(v, ops, stream)
	at := written(stream)
	for i := range ops {
		op := &ops[i]
		t := op.Transaction
		if t == nil {
			continue
		}
		v.Checked++
		n, committed := commits[op]
		switch {
		case committed && (op.Outcome == Refused || op.Outcome == Never):
			v.violated("%v happened at %d", op, versions[n].offset)
		case op.Outcome == Done && (!committed || versions[n].offset != op.Offset):
			v.violated("%v is lost", op)
		case slices.ContainsFunc(op.Writes, func(w Write) bool {
			return len(at[nameValue{w.Name, w.Value}]) > 0 != committed
		}):
			v.violated("%v happened in part", op)
		case committed:
			if why := t.diff(versions[n-1]); why != "" {
				v.violated("%v did not read the state before its commit: %s", op, why)
			}
		case t.Last != 0:
			first, last := versionAt(versions, t.First), versionAt(versions, t.Last)
			wasRead := func(s version) bool { return t.diff(s) == "" }
			if last < first || !slices.ContainsFunc(versions[first:last+1], wasRead) {
				v.violated("%v read no committed state: %s", op, t.diff(versions[first]))
			}
		}
	}
	return v
}

// replayLedger returns all versions of the ledger and, for each committed operation, the index of the
// version that it created. It checks that every event with postings contains exactly one whole transaction,
// and that no transaction commits twice.
func replayLedger(v *Result, ops []Op, stream []Event) (versions []version, commits map[*Op]int) {
	byFirstID := map[int64]*Op{}
	for i := range ops {
		if t := ops[i].Transaction; t != nil && len(t.Postings) > 0 {
			byFirstID[t.Postings[0].ID] = &ops[i]
		}
	}
	versions, commits = []version{{}}, map[*Op]int{}
	for i := range stream {
		e := &stream[i]
		ids := e.postings()
		if len(ids) == 0 {
			continue
		}
		sameID := func(id int64, p Posting) bool { return id == p.ID }
		switch op := byFirstID[ids[0]]; {
		case op == nil || !slices.EqualFunc(ids, op.Transaction.Postings, sameID):
			v.violated("offset %d: no transaction has exactly the postings %v", e.Offset, ids)
		case commits[op] != 0:
			v.violated("%v happened again at %d", op, e.Offset)
		default:
			commits[op] = len(versions)
			accounts := versions[len(versions)-1].accounts.with(op.Transaction.Postings)
			versions = append(versions, version{max(e.Offset, e.Tx[1]), accounts})
		}
	}
	return versions, commits
}

// postings returns the ids of the postings that e lists.
func (e *Event) postings() (ids []int64) {
	for _, c := range e.Data.Changes {
		if c.Table == Postings {
			ids = append(ids, c.RowID)
		}
	}
	return ids
}

// versionAt returns the index of the version that is current at an offset.
func versionAt(versions []version, offset uint64) int {
	next, _ := slices.BinarySearchFunc(versions, offset+1, func(s version, at uint64) int {
		return cmp.Compare(s.offset, at)
	})
	return next - 1
}

// diff checks whether t can have read the ledger version s. Each query must have seen s, changed by the
// postings that t had made before the query. diff describes the first query that saw something else, or
// returns "".
func (t *Transaction) diff(s version) string {
	for i, q := range t.Queries {
		if want := s.accounts.with(q.Own); q.Saw != want {
			return fmt.Sprintf("query %d saw %v, and offset %d gives %v", i, q.Saw, s.offset, want)
		}
	}
	return ""
}
