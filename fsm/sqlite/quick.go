package sqlite

import (
	"bytes"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// SQL that runs within apply delays all other writes. A quota stops a request that needs more than quickSteps, so
// that it runs in a Lane instead. It counts the steps of the client's statements and their triggers, and the steps
// of the meter. A Rehearsal also has a deadline, which covers the work that no step counts, such as compiling.
const (
	// quickSteps is about 10 ms of work.
	quickSteps = 150_000
	// statementSteps, and a step for each byte of its text, is the cost of starting a statement.
	statementSteps = 20
)

// errSlow refuses a record that exceeds quickSteps. It does not reach clients.
var errSlow = fault.New(fault.Overloaded, "the statement continues in the background")

// quota counts the steps of a request. A nil quota has no limit.
type quota struct {
	used     int
	running  int       // lower bound of the steps of the current statement
	deadline time.Time // zero outside a rehearsal
	operands operandCount
}

func (q *quota) rehearses() bool { return q != nil && !q.deadline.IsZero() }
func (q *quota) overdue() bool   { return q.rehearses() && time.Now().After(q.deadline) }
func (q *quota) exceeded() bool  { return q != nil && q.used > quickSteps || q.overdue() }

// spend counts steps, and returns errSlow if there are too many.
func (q *quota) spend(steps int) error {
	if q == nil {
		return nil
	}
	q.used += max(steps, q.running)
	q.running = 0
	if q.exceeded() {
		return errSlow
	}
	return nil
}

// progress counts steps of the current statement, and reports whether it may go on.
func (q *quota) progress(steps int) bool {
	q.running += steps
	return q.used+q.running <= quickSteps
}

// start counts the work of a statement that is known before it runs.
func (q *quota) start(s *record.SQLStatement) error {
	if q == nil {
		return nil
	}
	steps := statementSteps + len(s.SQL)
	for i := range s.Params {
		steps += 1 + len(s.Params[i].Bytes)/bytesPerStep
	}
	if steps <= quickSteps && hidesWork(s) {
		steps += quickSteps
	}
	return q.spend(steps)
}

// compile counts the work of compiling a statement by the size of its program. A rehearsal may find the statement
// in its cache, while another node has to compile it within apply.
func (q *quota) compile(s *statement) error {
	if !q.rehearses() || s.paidBy == q {
		return nil
	}
	if s.size == 0 {
		s.size = s.Status(sqlite3.STMTSTATUS_MEMUSED, false)
	}
	s.paidBy = q
	return q.spend(s.size / bytesPerStep)
}

// hidesWork reports whether a statement can process a whole table in a few steps.
func hidesWork(s *record.SQLStatement) bool {
	sql := string(s.SQL)
	switch syntax.FirstWord(sql) {
	case "DROP", "ALTER":
		return true
	case "CREATE": // a step of the sorter takes up to ten times as long as others
		return syntax.CreatesIndex(sql)
	case "DELETE":
		_, truncates := syntax.TruncatedTable(sql)
		return truncates
	case "INSERT": // commands of FTS5
		for _, command := range []string{"'rebuild'", "'optimize'", "'merge'", "'integrity-check'", "'delete-all'"} {
			if bytes.Contains(s.SQL, []byte(command)) {
				return true
			}
		}
	}
	return s.Action == record.SQLForeignKeysOff // all tables are checked at the end
}
