package sqlite

import (
	"bytes"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// SQL that runs within apply delays all other writes. A quota therefore stops a request that needs more
// than quickSteps, so that the request can run in a Lane instead. The quota counts the VM steps of the
// client's statements and their triggers, plus the work of SQL functions as estimated by the meter. A
// Rehearsal also has a deadline, which covers work that is not counted in steps, such as compiling.
const (
	// quickSteps is the number of VM steps up to which a request counts as quick. It corresponds to about
	// 10 ms of work.
	quickSteps = 150_000
	// statementSteps is the fixed cost of starting a statement. Each byte of the statement's text adds one
	// more step.
	statementSteps = 20
)

// errSlow refuses a record that exceeds quickSteps. It does not reach clients.
var errSlow = fault.New(fault.Overloaded, "the statement continues in the background")

// quota counts the steps of a request. A nil quota has no limit.
type quota struct {
	used     int
	running  int       // a lower bound on the VM steps that the running statement has taken so far
	deadline time.Time // set only during the leader's trial run; see Rehearsal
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

// spendAll charges q for work whose cost follows the size of a table, and therefore returns errSlow unless q is nil.
func (q *quota) spendAll() error { return q.spend(quickSteps + 1) }

// progress counts steps of the current statement, and reports whether it may go on.
func (q *quota) progress(steps int) bool {
	q.running += steps
	return q.used+q.running <= quickSteps
}

// start charges q for the part of a statement's cost that is known before the statement runs.
func (q *quota) start(s *record.SQLStatement, rules rules) error {
	if q == nil {
		return nil
	}
	steps := statementSteps + len(s.SQL)
	for v := range s.Params.All {
		steps += 1 + len(v.Bytes)/engine.BytesPerStep
	}
	if steps <= quickSteps && hidesWork(s, rules) {
		steps += quickSteps
	}
	return q.spend(steps)
}

// compile charges q for compiling s, in proportion to the size of the compiled program. This happens only
// in the leader's trial run of a request. The cost is charged even if the leader has s in its cache,
// because other nodes may have to compile s while they apply the entry.
func (q *quota) compile(s *statement) error {
	if !q.rehearses() || s.paidBy == q {
		return nil
	}
	s.paidBy = q
	return q.spend(s.size / engine.BytesPerStep)
}

// hidesWork reports whether s can process a whole table in a few VM steps, so that counting steps
// underestimates its cost.
func hidesWork(s *record.SQLStatement, rules rules) bool {
	sql := string(s.SQL)
	switch syntax.FirstWord(sql) {
	case "DROP", "ALTER":
		return true
	case "CREATE": // CREATE INDEX sorts, and a sorter step takes up to ten times as long as other steps.
		return syntax.CreatesIndex(sql)
	case "DELETE":
		_, truncates := syntax.TruncatedTable(sql)
		return truncates
	case "INSERT": // FTS5 maintenance commands are written as INSERT statements.
		for _, command := range []string{"'rebuild'", "'optimize'", "'merge'", "'integrity-check'", "'delete-all'"} {
			if bytes.Contains(s.SQL, []byte(command)) {
				return true
			}
		}
	}
	// In older formats, turning foreign keys off causes a check of all tables at the end of the request.
	return s.Action == record.SQLForeignKeysOff && !rules.checksChangedKeys
}
