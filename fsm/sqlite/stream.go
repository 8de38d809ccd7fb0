package sqlite

import (
	"cmp"
	"context"
	"errors"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// MaxStreams is how many of the running queries may be streams. The limit keeps slow clients from occupying all read
// connections.
const MaxStreams = defaultReaders / 4

// errWALPinned ends a stream that would fill the disk.
var errWALPinned = fault.New(fault.Overloaded,
	"%d GiB were written while this query was streaming, and cannot be checkpointed until it ends: "+
		"read the rows in smaller parts, or faster", dbfile.MaxPinnedPages*pageSize>>30)

var errStreams = fault.New(fault.Overloaded, "this node is already streaming %d queries", MaxStreams)

// Sink receives the rows of a stream. An error from Flush ends the stream.
type Sink interface {
	Head(columns, types []string)
	// Row must not keep the values or their bytes, which the next row overwrites.
	Row(values []record.SQLValue) (full bool)
	// Flush is called when a row has filled the sink. It may block.
	Flush() error
}

// Stream runs a read-only statement and passes its rows to the given Sink as they are found. The limits
// apply to each row separately. If the statement is refused, the error is a *fault.Error. Other errors come
// from the Sink, or mean that this machine has failed.
func (r *Reader) Stream(ctx context.Context, x *record.SQLStatement, out Sink) error {
	if err := r.loadSchema(); err != nil {
		return err
	}
	defer r.leavePlace()
	if !r.takeFreePlace() {
		// Only a result that cannot be collected is worth the end of a lingering stream.
		err := r.collect(ctx, x, out)
		if !errors.Is(err, errStreams) || r.c == nil || ctx.Err() != nil || !r.takePlace() {
			return err
		}
	}
	left := r.queryBudget(ctx)
	err := r.run(left, x, func(s *statement) error { return r.stream(left, s, out) })
	return r.explain(left, err)
}

// collect is the fallback of Stream when MaxStreams streams are already running. It buffers the whole
// result, within the limits of Query, and passes it to the Sink without waiting for the client.
func (r *Reader) collect(ctx context.Context, x *record.SQLStatement, out Sink) error {
	res, err := r.Query(ctx, &Query{SQLStatement: *x})
	if f, ok := errors.AsType[*fault.Error](err); ok && ExceedsLimit(f) && f != ErrTimeout {
		return errStreams
	} else if err != nil {
		return err
	}
	out.Head(res.Columns, res.Types)
	for _, row := range res.Rows {
		out.Row(row)
	}
	return nil
}

func (r *Reader) stream(left *budget, s *statement, out Sink) (err error) {
	c := r.c
	columns, types := s.columns()
	out.Head(columns, types)
	c.db.SetInterrupt(left)
	defer c.db.SetInterrupt(context.Background())
	defer c.unlessAbandoned(c.host.StopMeter)
	row := make([]record.SQLValue, len(columns))
	var content []byte
	var escapes int // the memory that has been counted for the escapes of a row
	startPages := r.readers.usage.WALPages()
	for {
		left.renew()
		c.host.Meter.Start(left.steps)
		if !s.Step() {
			return s.Err()
		}
		if content, err = c.readRow(s, row, content); err != nil {
			return err
		}
		if grown := record.EscapeBytes(row) - escapes; grown > 0 && c.mayCollect != nil {
			if !c.mayCollect(grown) {
				return sqlite3.INTERRUPT
			}
			escapes += grown
		}
		if c.host.Meter.Steps > left.steps {
			return errSteps // A function call was skipped at the step limit, so the row may be wrong.
		}
		if r.readers.usage.WALPages()-startPages > dbfile.MaxPinnedPages {
			return errWALPinned
		}
		r.scratchBytes.Store(c.scratch.used)
		if err := r.pass(left.deadline, row, out); err != nil || left.deadline.isEvicted() {
			return cmp.Or[error](err, left.deadline.refusal())
		}
	}
}

// pass passes a row to out, which may block. The query can be evicted meanwhile, and then has no connection.
func (r *Reader) pass(d *deadline, row []record.SQLValue, out Sink) error {
	r.busy.Unlock()
	defer r.busy.Lock()
	if !out.Row(row) {
		return nil
	}
	r.readers.memory.park(&r.share) // If the stream does not fit, it can be evicted.
	d.watchdog.Pause()
	defer d.watchdog.Resume()
	return out.Flush()
}

// ErrWrites refuses a query that writes.
var ErrWrites = &fault.Error{
	Code:       fault.InvalidArgument,
	Message:    "the statement writes: queries only read, /v1/sql/exec writes",
	SQLiteCode: ErrReadOnly.SQLiteCode,
}

// run compiles a read-only statement and calls fn to run it, within the limits of the given budget.
func (r *Reader) run(left *budget, x *record.SQLStatement, fn func(*statement) error) error {
	if !r.borrowed {
		r.reserveCache()
		defer r.watchSpace(left.deadline)()
	}
	return r.supervise(left.deadline, func() error { return r.runStatement(left, x, fn) })
}

func (r *Reader) runStatement(left *budget, x *record.SQLStatement, fn func(*statement) error) (err error) {
	if err := r.sizeCache(); err != nil {
		return err
	}
	c, sql := r.c, x.SQL
	if syntax.IsDatabaseList(string(sql)) {
		sql = []byte(sqlDatabaseList)
	}
	var s *statement
	if r.borrowed { // Bypass the cache of the writing connection, because writes are compiled under different rules.
		s, err = c.newStatement(string(sql))
	} else {
		s, err = c.statements.prepare(sql)
	}
	if err != nil {
		return err
	}
	defer c.unlessAbandoned(func() { c.statements.release(s) })
	if !s.reads() {
		return ErrWrites
	}
	if err := s.bindAll(x.Params); err != nil {
		return err
	}
	c.scratch.unlimited = left.deadline.lifted && c.scratch.path != ""
	defer func() { c.scratch.unlimited = false }()
	c.host.SeedFromSystem()
	// Keep the authorizer active, because table-valued pragma functions are compiled only when they run.
	c.authorizer.begin("")
	defer c.authorizer.end()
	return c.authorizer.explain(fn(s))
}

// explain converts the error of a query to a *fault.Error for the client, if the cause is the statement
// itself or a full disk. Other errors are failures of this machine, and are not converted.
func (r *Reader) explain(left *budget, err error) error {
	if err == nil || r.c == nil || left.deadline.interrupted {
		return err
	}
	switch f, lost := r.c.classify(err); {
	case lost != nil:
		r.drop()
		return errMemory()
	case f != nil && allowanceOf(left.Context) > 0:
		return f
	case f != nil:
		return withAdvice(f)
	}
	full, err := r.c.explain(err)
	if full {
		return fault.New(fault.InsufficientStorage,
			"this node's disk has no room for the query's temporary files")
	}
	return err
}

// columns returns the names of the result columns and the types that their tables
// declare, which are empty for expressions.
func (s *statement) columns() (names, types []string) {
	n := s.ColumnCount()
	names, types = make([]string, n), make([]string, n)
	for i := range n {
		names[i], types[i] = s.ColumnName(i), s.ColumnDeclType(i)
	}
	return names, types
}

// Types returns the declared types of the result columns of a statement, or nil if it does not
// compile against the current schema.
func (q *Queries) Types(ctx context.Context, sql []byte) []string {
	r, err := q.Reader(ctx)
	if err != nil {
		return nil
	}
	defer r.Close()
	_, types, _ := r.Columns(ctx, string(sql))
	return types
}
