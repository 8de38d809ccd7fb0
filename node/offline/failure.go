package offline

import (
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// entryError means that an entry of the source's log cannot be applied.
type entryError struct {
	source  string
	failure *fsm.ApplyError
	applied bool // true if the original cluster had applied the entry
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

// contradiction is the error for a replay whose results differ from the results recorded in the backup.
type contradiction struct {
	source string
	cause  error
	index  uint64 // the replay went wrong at this entry or before
	// certain is true if the replay has definitely gone wrong. It is false if the mismatch could also be caused
	// by a log that ends in the middle of a write.
	certain  bool
	verified uint64 // the last offset at which the replay agreed with the source
	snapshot uint64 // the offset with which the replay began
	// stalePlans is true if the replay went wrong in a record format in which rehearsals can change results.
	stalePlans bool
}

// Error implements error.
func (c *contradiction) Error() string {
	advice := fmt.Sprintf("the last verified offset is %d, and --to %[1]d restores up to it", c.verified)
	if c.verified == 0 {
		advice = "the last verified offset is 0, so no value of --to restores verified data"
	}
	if c.verified < c.snapshot {
		advice += fmt.Sprintf(". The snapshot itself differs from the log, as on a node that has halted: "+
			"--to %d restores the snapshot as it is", c.snapshot)
	}
	if errors.As(c.cause, new(*fsm.Disagreement)) {
		advice += ". To keep the later changes although some data may differ, use restore --accept-differences"
	}
	return fmt.Sprintf("%s: the replay contradicts the log: %v; %s", c.source, c.cause, advice)
}

// Unwrap returns the error that describes the difference.
func (c *contradiction) Unwrap() error { return c.cause }

// lastVerified returns the last offset up to which the replay has agreed with its source.
func (r *restore) lastVerified() uint64 { return max(r.Verified(), r.beforeStamps) }

// noteVerified updates r.beforeStamps after the snapshot and after each entry. Matching a recorded offset shows
// that the replay made the right number of changes, but not that it stored the right values. Such a match
// therefore counts as verification only in the part of the log that has no stamps (the leader's checksums).
func (r *restore) noteVerified() {
	r.View(func(v *fsm.View) {
		if v.Format < record.FormatStamps {
			r.beforeStamps = r.offsets.verified.offset
		}
	})
}

func (r *restore) contradict(p *replay.Replay, cause error, certain bool) *contradiction {
	c := &contradiction{
		source: r.source.Name, cause: cause, index: p.Index() + 1, certain: certain,
		verified: r.lastVerified(), snapshot: r.snapshot,
	}
	// The snapshot counts as verified, unless the leader's checksum in the very first log entry after the
	// snapshot does not match the restored state.
	if r.entries > 0 || !errors.As(cause, new(*fsm.Disagreement)) {
		c.verified = max(c.verified, r.snapshot)
	}
	r.View(func(v *fsm.View) {
		c.stalePlans = v.Format >= record.FormatScheduled && v.Format < record.FormatFreshStatements
	})
	r.locate(c)
	return c
}

// noteSQLite remembers the SQLite version of a backup or log run if it differs from this program's version.
func (r *restore) noteSQLite(version string) {
	if version != "" && version != fsm.SQLiteVersion {
		r.otherSQLite = version
	}
}

// explain returns a *contradiction or an *entryError if a replay has failed at an entry, and otherwise err.
func (r *restore) explain(p *replay.Replay, err error) error {
	failure := r.classify(p, err)
	switch {
	case failure == nil:
		return err
	case r.otherSQLite == "":
		return failure
	}
	return fmt.Errorf("%w. The backup was written with SQLite %s, and this program has %s: "+
		"restore it with the version of kissvdb that wrote it", failure, r.otherSQLite, fsm.SQLiteVersion)
}

// classify returns the *contradiction or the *entryError for err, or nil.
func (r *restore) classify(p *replay.Replay, err error) error {
	if c, ok := errors.AsType[*contradiction](err); ok {
		return c
	}
	if cause, ok := errors.AsType[*fsm.Disagreement](err); ok {
		return r.contradict(p, cause, true)
	}
	if cause, ok := errors.AsType[*offsetError](err); ok {
		return r.contradict(p, cause, true)
	}
	if cause, ok := errors.AsType[*sqltx.UnknownTransaction](err); ok {
		return r.contradict(p, cause, true)
	}
	if failure, ok := errors.AsType[*fsm.ApplyError](err); ok && !integrity.IsDamage(err) {
		return &entryError{source: r.source.Name, failure: failure, applied: p.SourceApplied(failure.Index)}
	}
	return nil
}
