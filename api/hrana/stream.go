package hrana

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// stream is a Hrana stream, the equivalent of an SQLite connection, for the duration of one request.
type stream struct {
	state
	db     database
	pragma pragmaView
	// resumed is the id of the transaction that was open when the request began, if any.
	resumed string
	// room is the number of bytes that may still be added to the response.
	room int
	// endsWithClose is true if the last request of the pipeline closes the stream.
	endsWithClose bool
	closed        bool
	// body is the request, and the other fields tell what has run of it; see meansCascade.
	body            []byte
	sentOn, sentOff bool
	copied          tableSet
}

// statement is a statement that is ready to run.
type statement struct {
	record.SQLStatement
	syntax.Class
	wantRows bool
	drops    tableSet // the table of a DROP TABLE, or nil
}

var (
	errAlterColumn = refuse(`ALTER COLUMN ... TO is an extension of libSQL that is not supported: rebuild the table, ` +
		`or configure drizzle-kit with dialect: "sqlite" instead of "turso"`)
	errTimedOut = fault.New(fault.RequestTimeout,
		"the statement was not run: the request has taken too long (REQUEST_TIMEOUT_SECS)")
)

// refuse returns an error that SQLite would report as SQLITE_ERROR.
func refuse(format string, args ...any) error {
	message := strings.TrimSpace(fmt.Sprintf(format, args...))
	return &fault.Error{Code: fault.SQLite, SQLiteCode: "SQLITE_ERROR", Message: message}
}

// report converts err to the form in which clients receive it. As in libSQL, the code of an SQLite error is
// its primary result code.
func (s *stream) report(err error) *failure {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Code == fault.Internal {
		s.db.Log.Error("statement failed", "error", err)
		f = fault.New(fault.Internal, "internal error")
	}
	out := &failure{
		Message: strings.ToValidUTF8(f.Message, "\uFFFD"),
		Code:    strings.ToUpper(f.Code.String()), ExtendedCode: f.SQLiteCode,
	}
	if name, ok := strings.CutPrefix(f.SQLiteCode, "SQLITE_"); ok {
		primary, _, _ := strings.Cut(name, "_")
		out.Code = "SQLITE_" + primary
	} else if f.Code == fault.TransactionEnded {
		out.Code = "TRANSACTION_CLOSED" // @libsql/client uses the same code.
	}
	s.room -= len(out.Message)
	return out
}

// classify returns the SQL that t refers to, and what kind of statement it is. Once the request has timed
// out or the response is full, classify fails for every statement except ROLLBACK.
func (s *stream) classify(ctx context.Context, t text) (sql string, class syntax.Class, err error) {
	if t.SQL == nil || *t.SQL != "ROLLBACK" {
		if err := s.exhausted(ctx); err != nil {
			return "", class, err
		}
	}
	if sql, err = s.sql(t); err != nil {
		return "", class, err
	}
	if syntax.RedefinesColumn(sql) {
		return "", class, errAlterColumn
	}
	class, err = syntax.Classify(sql)
	return sql, class, err
}

func (s *stream) exhausted(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return errTimedOut
	case s.room < 0:
		return errTooLarge
	}
	return nil
}

func (s *stream) prepare(ctx context.Context, in *stmt) (*statement, error) {
	sql, class, err := s.classify(ctx, in.text)
	if err != nil {
		return nil, err
	}
	bound, err := in.bind(sql)
	if err != nil {
		return nil, err
	}
	st := &statement{SQLStatement: bound, Class: class, wantRows: in.wantsRows()}
	if table, drops := syntax.DroppedTable(sql); drops {
		st.drops = newTableSet(table)
		err = s.pragma.load(ctx, &s.db)
	}
	return st, err
}

func (s *stream) execute(ctx context.Context, in *stmt) (*result, error) {
	st, err := s.admit(ctx, in)
	if err != nil {
		return nil, err
	}
	return s.run(ctx, st)
}

func (s *stream) run(ctx context.Context, st *statement) (res *result, err error) {
	res = &result{wantRows: st.wantRows, room: s.room}
	switch st.Verb {
	case syntax.VerbWrite, syntax.VerbPragma:
		results, err := s.write(ctx, st)
		if err != nil {
			return nil, err
		}
		return results[0], nil
	case syntax.VerbRead, syntax.VerbExplain:
		if _, err := s.checkCounters(st); err != nil {
			return nil, err
		}
		err = s.noteOutcome(s.db.query(ctx, s.Tx.ID, st.SQLStatement, res))
	case syntax.VerbForeignKeys:
		on := record.SQLValue{Type: record.SQLInteger, Int: 1}
		if s.keysAreOff() {
			on.Int = 0
		}
		res.Head([]string{"foreign_keys"}, nil)
		res.Row([]record.SQLValue{on})
	default:
		err = s.control(ctx, st)
	}
	if err != nil {
		return nil, err
	}
	s.room = res.room
	return res, nil
}

// control runs a statement that changes only the state of the stream or its transaction.
func (s *stream) control(ctx context.Context, st *statement) error {
	switch open := s.Tx.ID != ""; st.Verb {
	case syntax.VerbSetForeignKeys:
		return s.setForeignKeys(ctx, st)
	case syntax.VerbDeferForeignKeys:
		if open {
			_, err := s.exec(ctx, st.SQLStatement)
			return err
		}
		if s.Requests &^= defersKeys; st.On && s.db.ReadOnly == nil {
			s.Requests |= defersKeys
		}
	case syntax.VerbBegin:
		return s.begin(ctx, st.Mode)
	case syntax.VerbCommit:
		if !open {
			return refuse("cannot commit - no transaction is active")
		}
		return s.commit(ctx)
	case syntax.VerbRollback:
		if !open {
			return refuse("cannot rollback - no transaction is active")
		}
		return s.rollback(ctx)
	case syntax.VerbSavepoint, syntax.VerbRelease, syntax.VerbRollbackTo:
		return s.savepoint(ctx, st)
	}
	return nil
}

// noteOutcome records whether the last statement of the open transaction has failed. It returns err
// unchanged.
func (s *stream) noteOutcome(err error) error {
	s.Tx.Failed = err != nil && s.Tx.ID != ""
	return err
}

// autocommit reports whether the stream is outside a transaction.
//
// A transaction can be rolled back unexpectedly because of its timeout, a limit, or a conflict clause. The
// client may then keep sending statements, which must not take effect without the statements that were rolled
// back. So the stream stays in the ended transaction, where statements fail, until the client rolls back or
// asks whether the stream is in autocommit mode.
func (s *stream) autocommit(ctx context.Context) bool {
	if s.Tx.Failed && s.db.ended(ctx, s.Tx.ID) {
		s.leave()
	}
	return s.Tx.ID == ""
}

func (s *stream) begin(ctx context.Context, mode record.SQLMode) error {
	if !s.autocommit(ctx) {
		return refuse("cannot start a transaction within a transaction")
	}
	if s.db.ReadOnly != nil {
		if mode == record.SQLImmediate {
			return s.db.ReadOnly
		}
		mode = record.SQLReadOnly
	}
	id, err := s.db.begin(ctx, mode)
	if err != nil {
		return err
	}
	s.Tx = transaction{ID: id}
	if s.Requests&defersKeys != 0 && mode != record.SQLReadOnly {
		s.Requests &^= defersKeys
		_, err = s.db.exec(ctx, id, record.SQLStatement{SQL: []byte("PRAGMA defer_foreign_keys=ON")})
	}
	return s.noteOutcome(err)
}

func (s *stream) commit(ctx context.Context) error {
	err := s.noteOutcome(s.db.commit(ctx, s.Tx.ID))
	if err == nil {
		s.leave()
	}
	return err
}

// rollback rolls back the open transaction. It continues even if ctx is canceled, because other clients may
// be waiting for the transaction to end.
func (s *stream) rollback(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), node.DefaultSQLTimeout)
	defer cancel()
	defer s.leave() // If the rollback fails, the transaction is rolled back when it times out.
	return s.db.rollback(ctx, s.Tx.ID)
}

func (s *stream) leave() {
	if s.Tx.Wrote {
		s.CountersLost = new(true)
	}
	s.Tx = transaction{}
}

func (s *stream) close(ctx context.Context) {
	s.closed = true
	s.abandon(ctx)
}

// abandon rolls back the open transaction, if there is one.
func (s *stream) abandon(ctx context.Context) {
	if s.Tx.ID != "" {
		_ = s.rollback(ctx)
	}
}

// savepoint runs SAVEPOINT, RELEASE or ROLLBACK TO. As in SQLite, a SAVEPOINT outside a transaction begins
// a transaction, and releasing that savepoint commits it.
func (s *stream) savepoint(ctx context.Context, st *statement) error {
	begins := s.Tx.ID == ""
	if begins {
		if st.Verb != syntax.VerbSavepoint {
			return sqlite.ErrNoSavepoint(st.Name)
		}
		if err := s.begin(ctx, record.SQLDeferred); err != nil {
			return err
		}
	}
	if _, err := s.db.exec(ctx, s.Tx.ID, record.SQLStatement{SQL: st.SQL}); s.noteOutcome(err) != nil {
		if begins {
			_ = s.rollback(ctx)
		}
		return err
	}
	open := &s.Tx.Savepoints
	if !begins && len(*open) == 0 {
		return nil
	}
	if st.Verb == syntax.VerbSavepoint {
		*open = append(*open, st.Name)
		return nil
	}
	for i, name := range slices.Backward(*open) {
		switch {
		case name != st.Name:
			continue
		case st.Verb == syntax.VerbRollbackTo:
			*open = (*open)[:i+1]
		case i > 0:
			*open = (*open)[:i]
		default:
			return s.commit(ctx)
		}
		break
	}
	return nil
}

// write runs the given write statements atomically.
func (s *stream) write(ctx context.Context, statements ...*statement) ([]*result, error) {
	counters, err := s.checkCounters(statements...)
	if err != nil {
		return nil, err
	}
	done, err := s.execProtected(ctx, statements)
	s.Requests &^= isIdle | defersKeys // As in SQLite, a commit ends PRAGMA defer_foreign_keys.
	s.noteWrites(ctx, statements, err)
	if err != nil {
		return nil, err
	}
	s.noteCounters(counters)
	results := make([]*result, len(statements))
	for i, st := range statements {
		res := &result{
			changes:  changes{done[i].RowsAffected, insertedRowID(st, &done[i])},
			wantRows: st.wantRows, room: s.room,
		}
		if len(done[i].Columns) > 0 {
			res.Head(done[i].Columns, s.db.DB.Types(ctx, st.SQL, &done[i]))
		}
		for _, row := range done[i].Rows {
			res.Row(row)
		}
		results[i], s.room = res, res.room
	}
	return results, nil
}
