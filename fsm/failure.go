package fsm

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// ApplyError is the error that Apply returns when an entry cannot be applied.
type ApplyError struct {
	Index uint64 // the log index of the failed entry
	// Offset is the offset of the last event before the failed entry. This node has returned no results for
	// that entry or any later entry. If Cause is a Disagreement, Offset is instead the last offset at which
	// this node's results were known to match the leader's.
	Offset uint64
	Cause  error
}

// Error implements error.
func (e *ApplyError) Error() string {
	if _, differs := Disagrees(e.Cause); differs && e.Offset == 0 {
		return fmt.Sprintf("%v; no stamp has matched before, so the difference may be older", e.Cause)
	}
	return fmt.Sprintf("%v; the last good offset is %d", e.Cause, e.Offset)
}

// Unwrap returns the cause.
func (e *ApplyError) Unwrap() error { return e.Cause }

var errPanic = errors.New("panic")

// applyOrFail calls apply, and records a panic or an error other than ErrDropped as the permanent failure of f.
func (f *FSM) applyOrFail(n int, index, term uint64, entry []byte) (results [][]byte, err error) {
	before := f.view.Offset
	defer func() {
		if reason := recover(); reason != nil {
			f.log.Error("apply has panicked", "index", index, "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: %v", errPanic, reason)
		}
		if err != nil && !errors.Is(err, ErrDropped) {
			if disagreement, ok := errors.AsType[*Disagreement](err); ok {
				before = disagreement.Verified
			}
			f.failed = &ApplyError{Index: index, Offset: before, Cause: err}
			err = f.failed
		}
	}()
	if results, err = f.apply(n, index, term, entry); err != nil {
		f.view.Vectors.Abort()
	}
	if errors.Is(err, sqlite.ErrInterrupted) {
		err = f.giveUp(index)
	}
	return results, err
}

// panicked reports whether apply was cut short by a panic, which may have left the locks of the
// stores held.
func (f *FSM) panicked() bool { return errors.Is(f.failed, errPanic) }

// intact reports whether the stores are consistent, that is, no failure has left them partly updated.
func (f *FSM) intact() bool {
	var disagreement *Disagreement
	return f.failed == nil || errors.As(f.failed, &disagreement)
}
