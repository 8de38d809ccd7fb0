package fsm

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

// sqlMachine implements sqltx.Machine.
type sqlMachine struct{ f *FSM }

// Run implements sqltx.Machine.
func (m sqlMachine) Run(index uint64, r *record.Request, sql sqlite.Runner) (record.Result, error) {
	s := staging{f: m.f, index: index, sql: sql}
	return s.request(r)
}

// Answered implements sqltx.Machine.
func (m sqlMachine) Answered(i *record.Idempotent) bool { return m.f.idempotency.Knows(i) }

// View implements sqltx.Machine.
func (m sqlMachine) View(f func(index uint64)) { m.f.View(func(v *View) { f(v.Index) }) }

// SQLTransactions returns the open SQL transactions.
func (f *FSM) SQLTransactions() *sqltx.Table { return f.sql.Table }

// SQLTransaction returns this node's handle for the SQL transaction with the given id and owner.
func (f *FSM) SQLTransaction(id uint64, owner []byte) sqltx.Handle { return f.sql.Handle(id, owner) }

// SQLWaiters returns the registry that delivers the results of queued SQL requests.
func (f *FSM) SQLWaiters() *sqltx.Waiters { return f.sql.Waiters }

// SQLContention returns the result of sqltx.Scheduler.Contention. It waits while an entry is applied, and returns the
// zero value if ctx ends first.
func (f *FSM) SQLContention(ctx context.Context) sqltx.Contention {
	if !f.writer.lockWithin(ctx) {
		return sqltx.Contention{}
	}
	defer f.writer.unlock()
	return f.sql.Contention()
}
