package offline

import (
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// entryError means that an entry of the source's log cannot be applied.
type entryError struct {
	source  string
	failure *fsm.ApplyError
	applied bool // the source has applied the entry
}

// Error implements error.
func (e *entryError) Error() string {
	advice := fmt.Sprintf("--to %d leaves out this entry and all after it", e.failure.Offset)
	if e.failure.Offset == 0 {
		advice = "nothing was written before it, so a cluster without it begins with empty data folders"
	}
	if e.applied {
		advice += ". Warning: the cluster had applied the entry, so acknowledged writes may be among them"
	}
	return fmt.Sprintf("%s: entry %d of the log cannot be applied: %v; %s",
		e.source, e.failure.Index, e.failure.Cause, advice)
}

// Unwrap returns the error of the store.
func (e *entryError) Unwrap() error { return e.failure }

// explain returns an *entryError if a replay has failed at an entry, and otherwise err.
func (r *restore) explain(p *replay.Replay, err error) error {
	failure, ok := errors.AsType[*fsm.ApplyError](err)
	if !ok || integrity.IsDamage(err) {
		return err
	}
	return &entryError{source: r.source.Name, failure: failure, applied: p.SourceApplied(failure.Index)}
}
