package sqlite

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// maxResults is how many statements of a script return results. The others only count in the
// totals.
const maxResults = 1024

// execResult is the result of the statements of a record.
type execResult struct {
	total    record.SQLTotal
	results  []record.SQLResult
	returned int                // the size of the returned rows, as a resultBudget counts it
	changes  *record.SQLChanges // nil unless they are captured
	counters counters           // the connection's counters after the last statement
}

func newExecResult(x *record.SQLExec) execResult {
	n := x.Len()
	if x.IsScript() {
		n = min(n, maxResults)
	}
	return execResult{results: make([]record.SQLResult, 0, n)}
}

// add records the result of a statement. It returns the total size of the column names that it has
// retained.
func (a *execResult) add(res record.SQLResult) (nameBytes int) {
	a.total.Statements++
	a.total.RowsAffected += res.RowsAffected
	a.total.LastInsertID = res.LastInsertID
	if len(a.results) == cap(a.results) {
		return 0
	}
	a.results = append(a.results, res)
	return lengthOfAll(res.Columns)
}

func lengthOfAll(names []string) (bytes int) {
	for _, name := range names {
		bytes += len(name)
	}
	return bytes
}

// result returns the result of x, which was refused if f is set.
func (a *execResult) result(x *record.SQLExec, f *fault.Error) record.Result {
	res := record.Result{Kind: x.Kind(), Fault: f, SQL: a.results}
	if x.IsScript() {
		res.SQLTotal = a.total
	}
	return res
}

// fingerprint returns a hash of the results of op and of the rows that op has written. It returns 0 for records
// before record.FormatCheckedRepeats.
func (a *execResult) fingerprint(op *operation) uint64 {
	if !op.rules.checksRepeats {
		return 0
	}
	res := a.result(op.x, nil)
	return record.Chain(a.changes.Digest, res.Append(nil))
}
