package sqlite

import (
	"context"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// These constants limit a record. The limits on values and results determine what a record returns on every
// node, so they must not be configurable. approval.go describes how the limits on steps and growth apply.
const (
	// maxStatementBytes is the maximum size of the text of a statement.
	maxStatementBytes = 2 << 20
	// maxPattern is the maximum size of a LIKE or GLOB pattern. The cost of a match is the length of the
	// pattern times the length of the text.
	maxPattern = 1000
	// maxSteps is how many steps of SQLite's virtual machine a record may take: a few
	// seconds of one core, or up to ten if it writes rows.
	maxSteps = 100_000_000
	// runawaySteps is the safety limit for records that run without cost limits because another node has
	// already run them. A record that reaches it is not doing what the other node measured, so this node
	// stops rather than hang.
	runawaySteps = 10 * maxSteps
	// maxRepeated limits the VM steps that an entry may spend on running its earlier records again, which
	// is necessary whenever SQLite rolls back the whole transaction. Beyond this limit, the entry's
	// remaining records are refused if they are older than record.FormatScheduled.
	maxRepeated = maxSteps / 5
	// maxGrowth is the number of bytes by which the tables may grow in one entry. The documentation promises
	// users only half as much.
	maxGrowth = 1 << 30
)

// progressSteps is the number of steps between two calls of budget.Err by the engine. The
// calls happen at the same steps on every node.
const progressSteps = 1000

// budget tracks how many VM steps, rows and bytes the statements of a record may still use. It implements
// context.Context in order to interrupt a runaway statement without a clock: the engine calls Err every
// progressSteps steps. For a statement that finishes, the exact number of steps decides whether it exceeded
// the limit.
type budget struct {
	context.Context
	checks      int // how many more times Err can be called before it interrupts the statement
	steps       int
	result      resultBudget
	checkGrowth func() error // returns an error if a write has grown the tables too much
	growthErr   error        // the error of checkGrowth

	// The next two fields are set only for writes.
	quota *quota
	host  *engine.Host

	deadline *deadline // set only for queries
}

func newBudget() *budget {
	return &budget{
		Context: context.Background(),
		checks:  maxSteps/progressSteps + 1, steps: maxSteps,
		result: resultBudget{limit: smallResult()},
	}
}

// newBudget returns a budget for the store's internal statements. If they run as part of a Lane, closing
// that Lane interrupts them.
func (w *writer) newBudget() *budget {
	left := newBudget()
	left.Context = w.ctx
	if w.approved {
		left.lift()
	}
	// In a transaction with record.SQLLimits.Trusted, internal statements have no step limit. They cannot run
	// forever, because their work is bounded by the size of the tables.
	if w.trusted {
		left.setSteps(endlessSteps)
	}
	return left
}

// recordBudget returns the budget for the statements of a request.
func (w *writer) recordBudget(rules rules) *budget {
	left := newBudget()
	if rules.scheduled {
		left.setSteps(w.scaled(maxSteps))
	}
	return left
}

// scaled returns limit adjusted by Config.MeterScale, with which tests simulate a node that counts steps
// differently.
func (w *writer) scaled(limit int) int {
	if w.meterScale == nil {
		return limit
	}
	return int(float64(limit) / w.meterScale())
}

// setSteps replaces the number of steps that are left.
func (b *budget) setSteps(steps int) { b.steps, b.checks = steps, steps/progressSteps+1 }

// lift removes the limits on steps and growth, except for runawaySteps.
func (b *budget) lift() {
	b.setSteps(runawaySteps)
	b.checkGrowth = nil
}

// Err implements context.Context.
func (b *budget) Err() error {
	if b.checks--; b.checks < 0 || b.quota.overdue() {
		return context.DeadlineExceeded
	}
	if b.quota != nil && b.host.InOutermostStatement() && !b.quota.progress(b.quota.progressCost(b.host)) {
		return context.DeadlineExceeded
	}
	if b.checkGrowth != nil {
		if err := b.checkGrowth(); err != nil {
			b.growthErr = err
			return context.DeadlineExceeded
		}
	}
	err := b.Context.Err()
	if b.deadline != nil {
		return b.deadline.poll(err != nil)
	}
	return err
}

// spend deducts the steps of a finished statement.
func (b *budget) spend(steps int) error {
	if b.steps -= steps; b.steps < 0 {
		return errSteps
	}
	return nil
}

var (
	errFull = refuseAs(sqlite3.FULL,
		"the temporary tables have more than 512 MiB, a table is out of row numbers, "+
			"or a full-text index has 2000 segments: "+
			"see its options automerge and crisismerge")
	errSteps = refuseAs(sqlite3.INTERRUPT, "the statement takes too long: more than %d million steps",
		maxSteps/1_000_000)
	errGrowth     = refuseAs(sqlite3.FULL, "the tables grow by more than 512 MiB at once, or one is out of row numbers")
	errScratch    = refuseAs(sqlite3.FULL, "the statement sorts or sets aside more than %d MiB", maxScratch>>20)
	errForeignKey = refuseAs(sqlite3.CONSTRAINT_FOREIGNKEY, "FOREIGN KEY constraint failed")
)

func errMemory() *fault.Error {
	return refuseAs(sqlite3.NOMEM, "the statement takes too much memory, or is nested too deep")
}

func errOverloaded() *fault.Error {
	return fault.New(fault.Overloaded, "other statements take too long at the moment")
}
