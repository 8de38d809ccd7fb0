package sqlite

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// statement runs x, the statement of op with the given index, and charges its work to the given budget.
func (w *writer) statement(op *operation, index int, x *record.SQLStatement, left *budget) (record.SQLResult, error) {
	if err := left.quota.start(x, op.rules); err != nil {
		return record.SQLResult{}, err
	}
	if isExempt(op.limits, x.SQL) {
		defer w.exempt(left)()
	} else if w.detached && op.rules.scheduled && !op.approved {
		defer w.timeCalls()()
	}
	res := record.SQLResult{LastInsertID: w.c.db.LastInsertRowID()}
	var err error
	if x.Action == record.SQLRun {
		res, err = w.runStatement(op, index, x, left)
	} else {
		err = w.keys.perform(x, op)
	}
	if err == nil && x.ExpectRows.Set && res.RowsAffected != x.ExpectRows.Value {
		err = fault.New(fault.RowsMismatch,
			"the statement changes %d rows, but expect_rows is %d", res.RowsAffected, x.ExpectRows.Value)
	}
	return res, err
}

func (w *writer) runStatement(op *operation, index int, x *record.SQLStatement, left *budget) (record.SQLResult, error) {
	s, err := w.prepare(op.rules, x.SQL)
	if err != nil {
		return record.SQLResult{}, err
	}
	defer w.c.statements.release(s)
	if s.schema {
		w.schema = true
		defer w.c.statements.clear() // The cached statements were compiled for the old schema.
		defer w.c.host.DistrustViews()
	}
	if err := w.startStatement(op, index, s, x.Params); err != nil {
		return record.SQLResult{}, err
	}
	// SQLite may compile s again for its parameter values, whether or not s has come from the cache.
	if err := w.c.resetViews(); err != nil {
		return record.SQLResult{}, err
	}
	res, err := w.c.results(s, left)
	if op.rules.fullTextSettings && w.c.host.Meter.Commanded {
		// An FTS5 command may have changed a setting, which FTS5 remembers even after a rollback. Force a
		// reload of the schema, which makes FTS5 read the stored settings again.
		w.schema = true
	}
	if err = w.account(s, left, err); err == nil && w.rules.capturesRows {
		err = w.log.finish(s)
	}
	if err == nil && s.schema && op.rules.digestsSchema {
		err = w.log.digestSchema(s)
	}
	if err == nil && s.schema && op.rules.freshViewColumns && !op.rules.resetsViews {
		err = w.forgetViewColumns()
	}
	if w.detached && len(res.Columns) > 0 {
		_, res.Types = s.columns()
	}
	if op.rules.plainExplain && len(res.Rows) > 0 && syntax.FirstWord(s.SQL()) == "EXPLAIN" {
		clearOperands(&res)
	}
	if s.counts {
		res.RowsAffected = uint64(w.c.db.Changes())
	}
	res.LastInsertID = w.c.db.LastInsertRowID()
	return res, err
}

// prepare compiles a statement of a record.
func (w *writer) prepare(rules rules, sql []byte) (*statement, error) {
	word := syntax.FirstWord(string(sql))
	if word == "EXPLAIN" && rules.freshStatements {
		// A program can have more opcodes once the temporary database is open, and any query may have opened it.
		if err := w.c.db.Exec("SELECT 1 FROM temp.sqlite_schema WHERE 0"); err != nil {
			return nil, err
		}
	}
	if rules.loadsSchema && (word == "CREATE" || word == "EXPLAIN") {
		if err := w.c.loadSchema(); err != nil {
			return nil, err
		}
	}
	if w.rules.capturesRows {
		// If the transaction has temporary tables, do not let a DELETE use SQLite's truncate optimization.
		// The name in the DELETE might refer to a temporary table instead of the permanent table with that
		// name.
		return w.log.prepare(sql, !w.temporary)
	}
	return w.c.statements.prepare(sql)
}

// startStatement binds the parameters of s, the statement of op with the given index, and sets up change
// capture and metering.
func (w *writer) startStatement(op *operation, index int, s *statement, params record.SQLParams) (err error) {
	if err := op.quota.compile(s); err != nil {
		return err
	}
	if err := s.bindAll(params); err != nil {
		return err
	}
	if s.temporary {
		if err := w.useTemporary(s); err != nil {
			return err
		}
	}
	if err := w.log.start(s, index); err != nil {
		return err
	}
	if err := w.keys.watch(s, op.quota); err != nil {
		return err
	}
	w.reportWrites(s)
	if op.rules.fullTextSettings {
		if err := w.log.prepareFullText(w.log.mayWrite); err != nil {
			return err
		}
	}
	if !op.rules.countsHiddenWork {
		return nil
	}
	if op.quota == nil {
		w.c.host.Meter.Counts = engine.HiddenWork{Commands: true}
		return nil
	}
	if s.rewritesTable() {
		return op.quota.spendAll()
	}
	w.c.host.Meter.Counts, err = w.hiddenWorkOf(s)
	return err
}

// reportWrites passes the tables of s to Config.OnWrite.
func (w *writer) reportWrites(s *statement) {
	if w.onWrite == nil {
		return
	}
	for _, table := range slices.Concat(w.log.mayWrite, w.log.alters) {
		w.onWrite(table)
	}
	if s.creates != "" && !strings.HasPrefix(s.creates, "sqlite_") {
		w.onWrite(s.creates)
	}
}

// reportRefusal calls Config.OnRefusedStep if o is the outcome of a refused step.
func (w *writer) reportRefusal(o *Outcome) {
	if w.onRefusedStep == nil {
		return
	}
	if res, err := record.DecodeResult(o.Result); err == nil && res.Fault != nil {
		w.onRefusedStep()
	}
}

// account charges the work of the finished statement s to the given budget. If a limit is exceeded, it
// returns the error for that limit. Otherwise it returns err, the statement's own error.
func (w *writer) account(s *statement, left *budget, err error) error {
	meter := &w.c.host.Meter
	steps := s.Status(sqlite3.STMTSTATUS_VM_STEP, false) + meter.Steps + meter.HiddenSteps
	if slow := left.quota.spend(steps); slow != nil {
		return slow
	}
	if left.growthErr != nil {
		return left.growthErr
	}
	if meter.Steps > left.steps && w.rules.meterFirst {
		return errSteps
	}
	// Do not rely on err to report an exceeded limit, because a virtual table may have replaced or ignored
	// that error.
	if w.rules.scheduled {
		if left.checks < 0 {
			return errSteps
		}
		if refused := w.c.scratch.refusal(); refused != nil {
			return refused
		}
	}
	if err != nil {
		return err
	}
	if err := w.growth.check(); err != nil && !w.approved {
		return err
	}
	return left.spend(w.c.host.Steps() + meter.Steps)
}

// clearOperands clears all columns of an EXPLAIN result except the address and the opcode. The operands
// contain page numbers and pointers, which differ between nodes.
func clearOperands(res *record.SQLResult) {
	if res.Columns[1] != "opcode" {
		return // The result comes from EXPLAIN QUERY PLAN, which has no operands.
	}
	for _, row := range res.Rows {
		clear(row[2:])
	}
}
