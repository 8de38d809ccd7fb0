package sqlite

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// formatPlainExplain is the format from which a record returns no operands for EXPLAIN.
const formatPlainExplain = 8

// formatLoadedSchema is the format from which CREATE finds the schema loaded. SQLite refuses the name of
// a shadow table only then. A rollback unloads the schema, and a query on one node loads it.
const formatLoadedSchema = 8

// formatMeterFirst is the format from which the limit of steps is reported even if the function that it has
// interrupted violates a constraint by its NULL.
const formatMeterFirst = 8

// statement runs the statement at index of a record.
func (w *writer) statement(op *operation, index int, left *budget) (record.SQLResult, error) {
	x := &op.x.Statements[index]
	if err := left.quota.start(x); err != nil {
		return record.SQLResult{}, err
	}
	if isExempt(op.limits, x.SQL) {
		defer w.exempt(left)()
	}
	res := record.SQLResult{LastInsertID: w.c.db.LastInsertRowID()}
	var err error
	if x.Action == record.SQLRun {
		res, err = w.runStatement(op, index, left)
	} else {
		err = w.perform(x.Action)
	}
	if err == nil && x.ExpectRows.Set && res.RowsAffected != x.ExpectRows.Value {
		err = fault.New(fault.RowsMismatch,
			"the statement changes %d rows, but expect_rows is %d", res.RowsAffected, x.ExpectRows.Value)
	}
	return res, err
}

func (w *writer) runStatement(op *operation, index int, left *budget) (record.SQLResult, error) {
	s, err := w.prepare(op.format, op.x.Statements[index].SQL)
	if err != nil {
		return record.SQLResult{}, err
	}
	defer w.c.release(s)
	if s.schema {
		w.schema = true
		defer w.c.clearCache() // they were compiled for the old schema
	}
	if err := w.startStatement(op, index, s); err != nil {
		return record.SQLResult{}, err
	}
	res, err := w.c.results(s, left)
	if op.format >= formatFullTextSettings && w.c.host.meter.commanded {
		w.schema = true // FTS5 keeps a setting that is rolled back until the schema is loaded again
	}
	if err = w.account(s, left, err); err == nil && w.captures() {
		err = w.log.finish(s)
	}
	if err == nil && s.schema && op.format >= formatFreshViews {
		err = w.forgetViewColumns()
	}
	if w.detached && len(res.Columns) > 0 {
		_, res.Types = s.columns()
	}
	if op.format >= formatPlainExplain && len(res.Rows) > 0 && syntax.FirstWord(s.SQL()) == "EXPLAIN" {
		clearOperands(&res)
	}
	if s.counts {
		res.RowsAffected = uint64(w.c.db.Changes())
	}
	res.LastInsertID = w.c.db.LastInsertRowID()
	return res, err
}

// prepare compiles a statement of a record.
func (w *writer) prepare(format uint64, sql []byte) (*statement, error) {
	if word := syntax.FirstWord(string(sql)); format >= formatLoadedSchema && (word == "CREATE" || word == "EXPLAIN") {
		if err := w.c.loadSchema(); err != nil {
			return nil, err
		}
	}
	if w.captures() {
		return w.log.prepare(sql, !w.temporary) // a temporary table may hide the one that DELETE names
	}
	return w.c.prepare(sql)
}

// startStatement makes s, the statement at index of a record, ready to run.
func (w *writer) startStatement(op *operation, index int, s *statement) (err error) {
	if err := op.quota.compile(s); err != nil {
		return err
	}
	if err := s.bindAll(op.x.Statements[index].Params); err != nil {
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
	if op.format >= formatFullTextSettings {
		if err := w.log.prepareFullText(w.log.mayWrite); err != nil {
			return err
		}
	}
	if op.format < formatSearchQuota {
		return nil
	}
	if op.quota == nil {
		w.c.host.meter.counts = searches{commands: true}
		return nil
	}
	if s.rewritesTable() {
		return op.quota.spend(quickSteps + 1)
	}
	w.c.host.meter.counts, err = w.searchesOf(s)
	return err
}

// account deducts the work of a statement that has ended with err. An exceeded limit replaces err.
func (w *writer) account(s *statement, left *budget, err error) error {
	meter := &w.c.host.meter
	steps := s.Status(sqlite3.STMTSTATUS_VM_STEP, false) + meter.steps + meter.searched
	if slow := left.quota.spend(steps); slow != nil {
		return slow
	}
	if left.growthErr != nil {
		return left.growthErr
	}
	if meter.steps > left.steps && w.format >= formatMeterFirst {
		return errSteps
	}
	if w.format >= record.FormatScheduled { // a virtual table may have replaced or ignored the error of a limit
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
	if err := w.checkGrowth(); err != nil && !w.approved {
		return err
	}
	return left.spend(w.c.host.steps() + meter.steps)
}

// clearOperands leaves of a program that EXPLAIN lists only the addresses and opcodes. The operands
// have page numbers and pointers, which differ between nodes.
func clearOperands(res *record.SQLResult) {
	if res.Columns[1] != "opcode" {
		return // EXPLAIN QUERY PLAN
	}
	for _, row := range res.Rows {
		clear(row[2:])
	}
}
