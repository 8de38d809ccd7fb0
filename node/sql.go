package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/node/livequery"
	"github.com/kissvdb/kissvdb/replication"
)

// MaxStatements is the maximum number of statements in a request. It does not apply to
// scripts.
const MaxStatements = 1024

// MaxWriteBytes limits the size of a write in the log.
const MaxWriteBytes = replication.MaxRecordBytes

// SQL is the relational model.
type SQL struct {
	n     *Node
	live  *livequery.Hub
	texts callTexts
}

// Enabled reports whether this node accepts SQL.
func (s *SQL) Enabled() bool { return s.n.cfg.SQL.Open }

// CheckEnabled returns an error if this node does not accept SQL, or has halted. A node that does not
// accept SQL still applies the SQL of other nodes.
func (s *SQL) CheckEnabled() error {
	if err := s.n.replica.Halter.Err(); err != nil {
		return err
	}
	if s.Enabled() {
		return nil
	}
	return fault.New(fault.NotEnabled, "sqlite module is disabled on this node: start it with SQLITE_ENABLED=1")
}

// Exec runs statements that write. If one fails, none takes effect. The result contains an SQL result for
// each statement, except that a long script gets results only for its first statements. A script may also
// read. Exec may rewrite x.
func (s *SQL) Exec(ctx context.Context, x *record.SQLExec, w *Write) (record.Result, error) {
	if err := s.plan(ctx, x, false); err != nil {
		return record.Result{}, err
	}
	return s.n.write(ctx, x, w)
}

// plan prepares x for the log and validates it. open is true if x is part of an open transaction.
func (s *SQL) plan(ctx context.Context, x *record.SQLExec, open bool) error {
	allowed := sqlite.Allowed{Reads: x.IsScript(), Temporary: open}
	if err := syntax.Plan(x, open); err != nil {
		return err
	}
	if !allowed.Temporary {
		if err := syntax.InlineTemporary(x); err != nil {
			return err
		}
	}
	return s.check(ctx, x, allowed)
}

// check returns an error if x is invalid regardless of the stored data. It may rewrite x.
func (s *SQL) check(ctx context.Context, x *record.SQLExec, allowed sqlite.Allowed) error {
	if err := s.CheckEnabled(); err != nil {
		return err
	}
	if x.Len() == 0 && allowed.Reads {
		return fault.New(fault.InvalidArgument, "the script has no statement")
	}
	if n := x.Len(); n == 0 || n > MaxStatements && !allowed.Reads {
		return fault.New(fault.InvalidArgument, "statements has %d, it must have from 1 to %d", n, MaxStatements)
	}
	if err := s.queries().Validate(ctx, x, allowed); err != nil {
		return s.fault(ctx, err)
	}
	// Trimming comes last, so that it does not change which statements are accepted.
	syntax.TrimVerticalTabs(x)
	return nil
}

// Query runs a statement that only reads. It returns the rows and the offset at which
// they were read.
func (s *SQL) Query(ctx context.Context, q record.SQLStatement, r Read) (record.SQLResult, uint64, error) {
	rows, err := s.Rows(ctx, q.SQL, r)
	if err != nil {
		return record.SQLResult{}, 0, err
	}
	defer rows.Close()
	res, err := rows.Query(ctx, q)
	return res, rows.Offset, err
}

// Rows streams the rows of a query that sees the database as of Offset. It must be closed.
type Rows struct {
	Offset uint64

	s      *SQL
	turn   *admission.Turn
	reader *sqlite.Reader
	// leaveCrowd is nil unless a visitor has sent the query.
	leaveCrowd func()
}

// SQLSink receives the columns of a query and then its rows.
type SQLSink = sqlite.Sink

// Rows prepares to run the query sql at the current offset. ctx only limits how long that may take.
func (s *SQL) Rows(ctx context.Context, sql []byte, r Read) (*Rows, error) {
	return s.rows(ctx, sqlKind(sql), r)
}

func (s *SQL) rows(ctx context.Context, kind admission.Kind, r Read) (*Rows, error) {
	if err := s.CheckEnabled(); err != nil {
		return nil, err
	}
	s.queries().YieldQuery(ctx)
	if err := s.n.awaitReadable(ctx, r); err != nil {
		return nil, err
	}
	turn, leaveCrowd, err := s.n.awaitCrowdAndTurn(ctx, r.scoped(kind), r.Meter)
	if err != nil {
		return nil, err
	}
	rows := &Rows{s: s, turn: turn, leaveCrowd: leaveCrowd}
	s.n.clockFor(r) // SQL reads the clock itself, but the caller needs r.Observed.
	// A restart of the WAL holds new queries back, so it must not have to wait for the whole queue.
	s.queries().YieldAdmittedQuery(ctx)
	if rows.reader, rows.Offset, err = s.reader(ctx); err != nil {
		rows.endTurn()
		return nil, err
	}
	return rows, nil
}

// Query runs a statement that only reads, and returns all rows. ctx must be the context with which r was prepared.
func (r *Rows) Query(ctx context.Context, q record.SQLStatement) (record.SQLResult, error) {
	res, err := r.reader.Query(r.turn, &sqlite.Query{SQLStatement: q})
	if err != nil {
		return record.SQLResult{}, r.s.fault(ctx, err).At(r.Offset)
	}
	return res, nil
}

// Stream runs a statement that only reads, and passes all rows to out.
func (r *Rows) Stream(ctx context.Context, q record.SQLStatement, out SQLSink) error {
	r.turn.Context = ctx
	if err := r.reader.Stream(r.turn, &q, turnEndingSink{out, r.turn}); err != nil {
		return r.s.fault(ctx, err).At(r.Offset)
	}
	return nil
}

// turnEndingSink ends the turn of a query before the query first waits for its client.
type turnEndingSink struct {
	SQLSink
	turn *admission.Turn
}

// Flush implements SQLSink.
func (s turnEndingSink) Flush() error {
	s.turn.End()
	return s.SQLSink.Flush()
}

// Linger blocks until the node needs something that the query holds, and returns the reason. The caller must then end
// the query. If ctx ends first, Linger returns nil. It may be called concurrently with Stream and Close.
func (r *Rows) Linger(ctx context.Context) error { return r.s.queries().Linger(ctx, r.reader) }

// Close releases the resources of the query.
func (r *Rows) Close() {
	r.reader.Close()
	r.endTurn()
}

func (r *Rows) endTurn() {
	r.turn.End()
	if r.leaveCrowd != nil {
		r.leaveCrowd()
	}
}

// reader returns a reader that sees the database at the returned offset.
func (s *SQL) reader(ctx context.Context) (*sqlite.Reader, uint64, error) {
	return s.readerBeside(ctx, nil)
}

// readerBeside is like reader. It also calls fn, unless that is nil, with a view of the other models at the same offset.
func (s *SQL) readerBeside(ctx context.Context, fn func(*fsm.View)) (*sqlite.Reader, uint64, error) {
	reader, err := s.queries().Reader(ctx)
	if err != nil {
		return nil, 0, s.fault(ctx, err)
	}
	var (
		offset    uint64
		replaying bool
		dropped   bool
		now       = s.n.fsm.Now()
	)
	s.n.fsm.View(func(v *fsm.View) {
		offset, replaying = v.Offset, s.queries().Replaying()
		err = reader.Begin(max(now, v.Time))
		if dropped = v.Dropped != nil; fn != nil && !dropped {
			fn(v)
		}
	})
	switch {
	case dropped && fn != nil:
		reader.Close()
		return nil, offset, fault.New(fault.StaleRead, installing).At(offset)
	case replaying:
		reader.Close()
		return nil, offset, fault.New(fault.StaleRead, "this node is still reading its log").At(offset)
	case err != nil:
		reader.Close()
		return nil, offset, s.fault(ctx, err).At(offset)
	}
	return reader, offset, nil
}

// Types returns the declared types, if any, of the columns in res, which is the result of the write statement
// sql. Replicated results do not include column types, so Types may have to compile sql to find them.
func (s *SQL) Types(ctx context.Context, sql []byte, res *record.SQLResult) []string {
	if res.Types != nil {
		return res.Types
	}
	return s.queries().Types(ctx, sql)
}

// Running returns the number of queries that are running on this node.
func (s *SQL) Running() int { return s.queries().Running() }

// Transactions returns the numbers of open transactions and of waiting writes.
func (s *SQL) Transactions() sqltx.Stats { return s.n.fsm.SQLTransactions().Stats() }

// FileBytes returns the size of the database files, or 0 for an in-memory database.
func (s *SQL) FileBytes() int64 { return s.n.fsm.SQLUsage().FileBytes() }

func (s *SQL) queries() *sqlite.Queries { return s.n.fsm.SQLQueries() }

// stopIfDamaged reports whether err means that the database is damaged. If so, the node
// stops, and the next start restores the database from the log.
func (s *SQL) stopIfDamaged(err error) (damaged bool) {
	if damaged = s.queries().CheckCorruption(err); damaged {
		s.n.failure.stop.Report(damagedDatabase(err))
	}
	return damaged
}

func damagedDatabase(err error) error {
	return fmt.Errorf("%w: the SQL database: %w", integrity.ErrDamaged, err)
}

// fault converts an error of the database to a *fault.Error that the caller may
// change.
func (s *SQL) fault(ctx context.Context, err error) *fault.Error {
	var f *fault.Error
	interrupted := errors.As(err, &f) && f.SQLiteCode == sqlite.ErrTimeout.SQLiteCode
	switch {
	case interrupted && errors.Is(ctx.Err(), context.Canceled):
		return fault.New(fault.Overloaded, "the query was canceled")
	case interrupted && ctx.Err() != nil && f != sqlite.ErrTimeout && s.n.cfg.RequestTimeout > sqlite.QueryTime:
		// On an idle node, the query would have finished or reached its own limit.
		return fault.New(fault.Overloaded, "this node is too busy to finish the query within REQUEST_TIMEOUT_SECS")
	case errors.As(err, &f):
		one := *f
		return &one
	case ctx.Err() != nil:
		return fault.New(fault.Overloaded, "too many queries are running on this node, "+
			"or the query has waited for an earlier statement of its transaction")
	}
	if durable.OutOfFiles(err) {
		return fault.New(fault.Overloaded, "this node cannot open more files; raise the limit (ulimit -n, LimitNOFILE)")
	}
	if s.stopIfDamaged(err) {
		return fault.New(fault.StaleRead,
			"the SQL database of this node is damaged and will be restored: ask another node")
	}
	return fault.New(fault.Internal, "%v", err)
}
