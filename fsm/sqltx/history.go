package sqltx

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// These constants limit the steps of a transaction. Changing them changes the results of existing log
// entries.
const (
	MaxSteps      = 100_000
	maxBytes      = 64 << 20 // the total size of the statements and their parameters
	maxSavepoints = 256      // the nesting depth of savepoints
	maxNameBytes  = 256      // the length of a savepoint's name
)

var errSavepoint = fault.New(fault.InvalidArgument,
	"at most %d savepoints may be nested, with names of at most %d bytes", maxSavepoints, maxNameBytes)

// Start returns the position of a transaction that has no steps.
func Start(id uint64) record.SQLPosition { return record.SQLPosition{Chain: id} }

// head is the state of a transaction after one of its steps. It is immutable.
type head struct {
	record.SQLPosition
	id         uint64
	secret     record.Secret // zero if the transaction began before record.FormatSecrets; see secrets.go
	savepoints []string
	bytes      int // the total size of the steps so far
}

// link pairs a step with the state of the transaction after that step.
type link struct {
	step sqlite.Step
	head head
}

// hasRoom reports whether another step with the given data fits within MaxSteps and maxBytes.
func (h *head) hasRoom(data []byte) bool { return h.Step < MaxSteps && h.bytes+len(data) <= maxBytes }

// next builds the step that follows h, without changing h. data is the Data field of a record.SQLStep, and
// is retained. salt is ignored unless the transaction has a secret.
func (h *head) next(
	op record.SQLStepOp, data []byte, format uint64, time int64, salt record.Secret,
) (l link, refused *fault.Error) {
	step, savepoints := sqlite.Step{Op: op, Format: format, Time: time}, h.savepoints
	if !h.secret.IsZero() {
		step.Salt = salt
	}
	switch op {
	case record.StepExec:
		step.Exec = data
	case record.StepSavepoint, record.StepRelease, record.StepRollbackTo:
		savepoints, step.Depth, refused = changeSavepoints(savepoints, op, string(data))
	}
	l = h.link(step)
	l.head.savepoints = savepoints
	return l, refused
}

// link assigns step its random seed, and computes the state of the transaction after it.
func (h *head) link(step sqlite.Step) link {
	inputs := []byte{byte(step.Op)}
	for _, n := range [...]uint64{step.Depth, step.Format, uint64(step.Time)} {
		inputs = record.AppendUint(inputs, n)
	}
	if !step.Salt.IsZero() {
		inputs = step.Salt.Append(inputs)
	}
	after := *h
	after.Step, after.Time, after.Chain = h.Step+1, step.Time, record.Chain(h.Chain, inputs, step.Exec)
	after.bytes += len(step.Exec)
	step.Seed = sqlite.Seed(h.id, h.Step)
	if !h.secret.IsZero() {
		step.Seed, step.Secret = after.Chain, h.secret.Derive(step.Salt[:])
	}
	return link{step, after}
}

// changeSavepoints applies op to stack. It returns the new stack and the depth of the savepoint with the
// given name.
func changeSavepoints(
	stack []string, op record.SQLStepOp, name string,
) (after []string, depth uint64, refused *fault.Error) {
	if op == record.StepSavepoint {
		if len(stack) == maxSavepoints || len(name) > maxNameBytes {
			return nil, 0, errSavepoint
		}
		return append(slices.Clip(stack), name), uint64(len(stack)), nil
	}
	for i, have := range slices.Backward(stack) {
		if have != name {
			continue
		}
		if op == record.StepRelease {
			return stack[:i], uint64(i), nil
		}
		return stack[:i+1], uint64(i), nil
	}
	return nil, 0, sqlite.ErrNoSavepoint(name)
}

// history holds the steps of a transaction that are in the log.
type history struct {
	head
	steps  []sqlite.Step
	chains []uint64 // chains holds, for each step, the hash of all steps up to and including it.
}

func newHistory(id uint64, secret record.Secret) history {
	return history{head: head{SQLPosition: Start(id), id: id, secret: secret}}
}

func (h *history) append(l link) {
	h.head = l.head
	h.steps = append(h.steps, l.step)
	h.chains = append(h.chains, l.head.Chain)
}

// restoreStep appends a step without changing the savepoints.
func (h *history) restoreStep(step sqlite.Step) { h.append(h.link(step)) }

// keepSavepointsOnly resets the history to one step for each open savepoint. It is used for transactions
// that have not written yet.
func (h *history) keepSavepointsOnly(savepoints []string) {
	*h = newHistory(h.id, h.secret)
	h.savepoints = savepoints
	for depth := range savepoints {
		h.restoreStep(sqlite.Step{Op: record.StepSavepoint, Depth: uint64(depth)})
	}
}

// position returns the position after the step with the given number, which must be in the history. Step 0
// is the start.
func (h *history) position(step uint64) record.SQLPosition {
	if step == 0 {
		return Start(h.id)
	}
	return record.SQLPosition{Step: step, Time: h.steps[step-1].Time, Chain: h.chains[step-1]}
}
