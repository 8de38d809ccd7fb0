package record

// This file defines the records of SQL transactions that span several requests. Package sqltx applies them.

// SQLMode is the mode of a transaction. The numbers must not change.
type SQLMode uint8

// The modes of an SQL transaction.
const (
	SQLImmediate SQLMode = 0 // takes the write lock when the transaction begins
	SQLDeferred  SQLMode = 1 // takes the write lock at the first write
	SQLReadOnly  SQLMode = 2
)

// SQLBegin begins a transaction. Layout: kind, owner, mode, timeout.
type SQLBegin struct {
	Owner     []byte // the principal who may use the transaction
	Mode      SQLMode
	TimeoutMS int64 // how long the transaction may be idle
}

// Append appends the encoded record to dst.
func (b *SQLBegin) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindSQLBegin)), b.Owner)
	return AppendUint(append(dst, byte(b.Mode)), uint64(b.TimeoutMS))
}

func (b *SQLBegin) validate() error { return nil }
func (b *SQLBegin) size() int       { return overhead + len(b.Owner) }

// DecodeSQLBegin parses a record of KindSQLBegin. Owner is a slice of rec.
func DecodeSQLBegin(rec []byte) (SQLBegin, error) {
	r := Reader{b: rec}
	expectKind(&r, KindSQLBegin)
	b := SQLBegin{
		Owner:     r.Bytes("transaction owner"),
		Mode:      SQLMode(r.Byte("transaction mode")),
		TimeoutMS: r.Time("transaction timeout"),
	}
	if b.Mode > SQLReadOnly {
		r.fail("transaction mode")
	}
	return b, r.Done("begin")
}

// SQLStepOp is what a step of a transaction does. The numbers must not change.
type SQLStepOp uint8

// The operations of an SQLStep.
const (
	StepExec SQLStepOp = 0 // runs the encoded SQLExec in SQLStep.Data
	// For StepSavepoint, StepRelease and StepRollbackTo, SQLStep.Data is the name of the savepoint.
	StepSavepoint  SQLStepOp = 1
	StepRelease    SQLStepOp = 2
	StepRollbackTo SQLStepOp = 3
	StepCheck      SQLStepOp = 4 // checks the foreign keys ahead of the commit
	StepRead       SQLStepOp = 5 // announces a query, which runs only on the node that received it
	StepKeepAlive  SQLStepOp = 6 // restarts the idle timeout
	StepCommit     SQLStepOp = 7
	StepRollback   SQLStepOp = 8
)

// SQLStep continues or ends a transaction. Layout: kind, transaction, owner, op, data.
type SQLStep struct {
	Transaction uint64
	Owner       []byte
	Op          SQLStepOp
	Data        []byte
}

// Append appends the encoded record to dst.
func (s *SQLStep) Append(dst []byte) []byte {
	dst = AppendBytes(AppendUint(append(dst, byte(KindSQLStep)), s.Transaction), s.Owner)
	return AppendBytes(append(dst, byte(s.Op)), s.Data)
}

func (s *SQLStep) validate() error { return nil }
func (s *SQLStep) size() int       { return overhead + len(s.Owner) + len(s.Data) }

// DecodeSQLStep parses a record of KindSQLStep. Owner and Data are slices of rec; the record in
// Data is not parsed.
func DecodeSQLStep(rec []byte) (SQLStep, error) {
	r := Reader{b: rec}
	expectKind(&r, KindSQLStep)
	s := SQLStep{
		Transaction: r.Uint("transaction"),
		Owner:       r.Bytes("transaction owner"),
		Op:          SQLStepOp(r.Byte("step")),
		Data:        r.Bytes("step data"),
	}
	if s.Op > StepRollback {
		r.fail("step")
	}
	return s, r.Done("step")
}

// stepFrees reports whether a step adds no data.
func stepFrees(rec []byte) bool {
	s, err := DecodeSQLStep(rec)
	return err == nil && (s.Op != StepExec || onlyDeletes(s.Data))
}

// SQLAdvance advances the queue of requests that wait for the SQL write lock. Nodes propose it on their own,
// not on behalf of a client.
//
// Layout: kind, Withdraw, length of Ends, then the Transaction and Activity fields of each SQLEnd.
type SQLAdvance struct {
	// Withdraw, if not zero, removes a request from the queue because its client or its node has gone. It
	// holds the request's Queued.Waiter.
	Withdraw uint64
	Ends     []SQLEnd
}

// SQLEnd rolls back an idle transaction, or completes a request whose SQL has run in the background.
type SQLEnd struct {
	Transaction uint64
	// Activity is the number of steps that the transaction had when the SQLEnd was proposed. The SQLEnd has
	// no effect if the transaction has taken another step since.
	Activity uint64
}

// Append appends the encoded record to dst.
func (a *SQLAdvance) Append(dst []byte) []byte {
	dst = AppendUint(AppendUint(append(dst, byte(KindSQLAdvance)), a.Withdraw), uint64(len(a.Ends)))
	for _, end := range a.Ends {
		dst = AppendUint(AppendUint(dst, end.Transaction), end.Activity)
	}
	return dst
}

func (a *SQLAdvance) validate() error { return nil }
func (a *SQLAdvance) size() int       { return overhead * (1 + len(a.Ends)) }

// DecodeSQLAdvance parses a record of KindSQLAdvance.
func DecodeSQLAdvance(rec []byte) (SQLAdvance, error) {
	r := Reader{b: rec}
	expectKind(&r, KindSQLAdvance)
	a := SQLAdvance{Withdraw: r.Uint("waiter")}
	for n := r.operations("ends"); n > 0 && r.err == nil; n-- {
		a.Ends = append(a.Ends, SQLEnd{Transaction: r.Uint("transaction"), Activity: r.Uint("activity")})
	}
	return a, r.Done("advance")
}

// EndsSQL reports whether a record only completes, aborts or rolls back SQL that is already in the log.
func EndsSQL(rec []byte) bool {
	kind := KindOf(rec)
	if parts := kinds[kind].parts(rec); len(parts) == 1 {
		return EndsSQL(parts[0])
	}
	if kind == KindSQLStep {
		s, err := DecodeSQLStep(rec)
		return err == nil && s.Op == StepRollback
	}
	return kind == KindSQLAbort || kind == KindSQLAdvance
}
