package sqlite

import (
	"cmp"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// operation is a record with everything that its result depends on.
type operation struct {
	x        *record.SQLExec
	limits   record.SQLLimits
	rules    rules
	counters counters // the connection's counters before the first statement
	now      int64    // the store's time in Unix ms
	seed     seed
	shared   *budget // a budget shared with other records, or nil
	quota    *quota  // the step quota, or nil if there is none
	// approved is true if some node has already run the record within the cost limits, so that these limits
	// are not enforced again.
	approved bool
	open     bool // true if the transaction continues, so foreign keys are checked later
	cost     int  // the number of steps that the record took
	// countsFirst is true if PRAGMA foreign_keys=OFF counts the orphans at once; see errUncounted.
	countsFirst bool
	// temporary is the value of writer.temporary before the record, and fingerprint is a hash of what the record
	// has returned and written. Both are set once the record has succeeded.
	temporary   bool
	fingerprint uint64
	control     string // the statement of writer.control; if it is set, all other fields are unused
}

// seed determines the random numbers of a record. Records that share a secret have different numbers.
type seed struct {
	secret record.Secret
	number uint64
}

// secretUnder returns the secret, or the zero secret if the rules ignore it.
func (s seed) secretUnder(rules rules) record.Secret {
	if !rules.usesSecret {
		return record.Secret{}
	}
	return s.secret
}

// exec runs a record. If a statement is refused, the record has no effect, and the fault says why. An error
// means that this machine has failed.
func (w *writer) exec(op operation) (execResult, *fault.Error, error) {
	if w.repeated > maxRepeated && !op.rules.scheduled {
		return execResult{}, errOverloaded(), nil
	}
	return w.tryExec(op, false)
}

// tryExec runs a record. If the engine panics, it retries once on a new connection. The parameter fresh is
// true if the connection is already new, in which case there is no retry.
func (w *writer) tryExec(op operation, fresh bool) (execResult, *fault.Error, error) {
	left := op.shared
	if left == nil {
		left = w.recordBudget(op.rules)
	}
	left.Context, left.checkGrowth, left.quota, left.host = w.ctx, w.growth.check, op.quota, &w.c.host
	left.result.limit = resultOfWrite(op.rules)
	if op.approved {
		left.lift()
	}
	before := *left
	var quotaBefore quota
	if op.quota != nil {
		quotaBefore = *op.quota
	}
	op.temporary = w.temporary
	results, err := w.runWatched(op, left)
	// A panic or an exceeded quota ends the leader's trial run, and all of its changes are discarded.
	// Return at once, without restoring the changes of the earlier records.
	if op.quota.rehearses() {
		if isEnginePanic(err) || errors.Is(err, errHalted) {
			return execResult{}, nil, err
		}
		if op.quota.exceeded() {
			return execResult{}, nil, errSlow
		}
	}
	if errors.Is(err, errHalted) {
		f, err := w.refuseHalted()
		return execResult{}, f, err
	}
	if isEnginePanic(err) && !fresh {
		// The retry may happen on some nodes only, so the failed attempt must not count against any limit.
		if *left = before; op.quota != nil {
			*op.quota = quotaBefore
		}
		repeated := w.repeated
		err := w.reconnect()
		w.repeated, w.temporary = repeated, op.temporary
		if err != nil {
			return execResult{}, nil, err
		}
		return w.tryExec(op, true)
	}
	if errors.Is(err, errUncounted) {
		*left, op.countsFirst = before, true
		w.forgetSchema()
		if err := w.rollbackRecord(); err != nil {
			return execResult{}, nil, err
		}
		return w.tryExec(op, fresh)
	}
	if err != nil {
		f, err := w.refuse(err, &op)
		if err == nil && op.approved && exceedsCost(f) {
			err = errCannotFollow(f)
		}
		return execResult{}, f, err
	}
	op.shared, op.quota = nil, nil // If the record has to be repeated, it gets a fresh budget.
	op.approved = op.rules.scheduled
	op.cost = before.steps - left.steps
	results.returned = left.result.bytes - before.result.bytes
	op.fingerprint = results.fingerprint(&op)
	w.done = append(w.done, op)
	return results, nil, nil
}

// runAtomically runs a record within a savepoint, which is left open after an error.
func (w *writer) runAtomically(op operation, left *budget) (all execResult, err error) {
	defer guardEngine(&err)()
	if op.approved {
		defer w.liftLimits()()
	} else if op.isMeasured() {
		defer w.limitMemory()()
	}
	if w.mark >= 0 && !w.marked {
		if err := w.c.exec(sqlMark); err != nil {
			return all, err
		}
		w.marked = true
	}
	if err := w.c.exec(sqlRecord); err != nil {
		return all, err
	}
	if all, err = w.run(op, left); err != nil {
		return all, err
	}
	return all, w.c.exec(sqlKeep)
}

// run runs the statements of a record.
func (w *writer) run(op operation, left *budget) (execResult, error) {
	c := w.c
	defer c.limitValues(op.rules)()
	c.host.Now = op.now
	c.host.Seed(op.seed.secretUnder(op.rules), op.seed.number)
	if !op.rules.separateRandomness {
		defer c.host.ShareGenerator(op.seed.number)()
	}
	c.setCounters(op.counters)
	if err := w.setRules(op); err != nil {
		return execResult{}, err
	}
	defer w.log.end()
	if op.rules.uncappedFile {
		if err := w.growth.limitFileSize(w.rules); err != nil {
			return execResult{}, err
		}
	}
	a := &c.authorizer
	a.inRecord, a.rules, a.script = true, op.rules, op.x.IsScript()
	a.open = op.open && op.rules.temporaryObjects
	a.quota, c.host.HidesCounters = op.quota, op.rules.hidesCounters
	c.host.HidesFirstUse = op.rules.hidesFirstUse
	defer func() { a.quota, c.host.HidesCounters, c.host.HidesFirstUse = nil, false, false }()
	c.host.NativeFloats = !op.rules.portableModules
	defer func() { c.host.NativeFloats = false }()
	c.catalog.off = !op.rules.hidesReplayLog
	defer func() { a.inRecord, a.script, a.open, c.catalog.off = false, false, false, false }()
	if !op.rules.deepStack {
		// Load the schema before switching to the small stack, on which a deeply nested schema might not
		// load.
		if err := c.loadSchema(); err != nil {
			return execResult{}, err
		}
		defer c.useShallowStack()()
	}
	all := newExecResult(op.x)
	for i, x := range op.x.All {
		res, err := w.statement(&op, i, &x, left)
		if err == nil {
			err = left.result.addNames(all.add(res), op.rules)
		}
		if err != nil {
			return all, w.endRecord(op, &statementError{statement: i, exec: op.x, err: err})
		}
	}
	all.counters = c.counters()
	if w.rules.capturesRows {
		all.changes = w.log.changes()
	}
	return all, w.endRecord(op, w.settle(op, all.changes))
}

// settle is called at the end of a record, and checks that the record's changes can be committed. Without
// these checks, a problem would surface only when the whole entry commits, which is too late to refuse the
// record.
func (w *writer) settle(op operation, changes *record.SQLChanges) error {
	if changes != nil {
		if f := checkNames(lengthOfAll(changes.Tables), op.rules); f != nil {
			return f
		}
	}
	if err := w.prepareCommit(); err != nil || op.open {
		return err
	}
	if err := w.keys.check(op.rules, op.quota); err != nil {
		return err
	}
	if op.rules.exactForeignKeys {
		w.c.host.ClearViolations()
	}
	return nil
}

// prepareCommit performs in advance the parts of a commit that can fail even on a healthy machine. It sets
// a savepoint, which makes virtual tables flush their buffers.
func (w *writer) prepareCommit() error {
	return w.c.bounded(w.newBudget(), func() error {
		if err := w.c.exec(sqlFlush); err != nil {
			return err
		}
		if w.c.host.IsDoomed() {
			return errVirtualTable
		}
		if w.log.rowsCounted { // This rollback undoes nothing, but resets FTS5's pending row count; see fullText.countsRows.
			if err := w.c.exec(sqlToFlush); err != nil {
				return err
			}
		}
		return w.c.exec(sqlFlushed)
	})
}

// endRecord resets the foreign key settings after op, unless its transaction stays open. It returns err,
// the record's own error, unless the reset fails.
func (w *writer) endRecord(op operation, err error) error {
	if op.open {
		return err
	}
	return cmp.Or(w.keys.reset(), err)
}

// setRules switches the writer to the rules of op, and starts capturing changes. A change of
// format clears the caches, because the format affects how statements are compiled.
func (w *writer) setRules(op operation) error {
	if op.rules.keepsEstimates && !w.rules.keepsEstimates && !w.schema {
		// An older record may have left an estimate behind. If the transaction has changed the schema, the reload at its
		// end removes that estimate.
		if err := w.c.exec(sqlReloadSchema); err != nil {
			return err
		}
	}
	if w.rules != op.rules {
		w.rules = op.rules
		w.log.invalidate()
		w.c.statements.forgetPrograms()
		w.c.host.DistrustViews()
	}
	if w.c.host.KeepsHistory && op.rules.separateRandomness {
		// An older record may have given random names to the columns of a view.
		if err := w.forgetViewColumns(); err != nil {
			return err
		}
	}
	w.c.host.SetSorterMemory(sorterMemory(op.rules))
	w.c.host.KeepsHistory = !op.rules.freshStatements
	if w.rules.capturesRows {
		w.log.begin(op)
	} else {
		w.written.AddUnknownTables()
	}
	return nil
}
