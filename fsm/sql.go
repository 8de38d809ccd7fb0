package fsm

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

// requests implements sqltx.Machine.
type requests struct{ f *FSM }

// Run implements sqltx.Machine.
func (r requests) Run(index uint64, rec []byte) (record.Result, error) {
	return r.f.applyVersioned(index, rec)
}

// Answered implements sqltx.Machine.
func (r requests) Answered(i *record.Idempotent) bool { return r.f.idempotency.Knows(i) }

// SQLTransactions returns the open SQL transactions.
func (f *FSM) SQLTransactions() *sqltx.Table { return f.sql.Table }

// SQLTickets returns where the results of requests arrive that have waited for the SQL database.
func (f *FSM) SQLTickets() *sqltx.Tickets { return f.sql.Tickets }
