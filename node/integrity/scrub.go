package integrity

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// scrubStep is how long files are read before a pause.
	scrubStep = 5 * time.Millisecond
	// scrubPause caps the pause between two steps. The pause is proportional to the duration of the step,
	// and would be far too long after a step that waited for a busy disk or CPU.
	scrubPause = 2 * time.Second
)

// scrubber checks the files of the store at intervals. Otherwise damage in a file that is
// never read could remain unnoticed until other members have damage, too.
type scrubber struct {
	*Config

	// intactAt is when all files were last found intact, in Unix nanoseconds. It is zero before the first
	// successful check.
	intactAt atomic.Int64
}

func (s *scrubber) run(ctx context.Context) {
	for task.Sleep(ctx, s.Interval) {
		corrupt := s.Store.Events().Stats().Corrupt
		err := s.checkFiles(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.Logger.Error("a file of the store is damaged", "error", err)
			if IsDamage(err) {
				s.Damaged.Report(err)
			}
			s.renewSnapshot(ctx)
		case s.Store.Events().Stats().Corrupt == corrupt:
			s.intactAt.Store(time.Now().UnixNano())
		}
	}
}

// checkFiles verifies the data on disk: the old events, the Raft log and the newest snapshot. That includes the
// files that the snapshot shares with the store. The check is throttled to about one percent of a core.
func (s *scrubber) checkFiles(ctx context.Context) error {
	start := time.Now()
	throttle := func() error {
		worked := time.Since(start)
		if worked < scrubStep {
			return nil
		}
		if !task.Sleep(ctx, min(checksumShare*worked, scrubPause)) {
			return context.Cause(ctx)
		}
		start = time.Now()
		return nil
	}
	if err := s.Store.Events().Check(throttle); err != nil {
		return err
	}
	return s.Replica.Disk.Check(throttle)
}

// renewSnapshot replaces a damaged snapshot by taking a new snapshot of the data in memory. Raft takes a
// snapshot only if the log has a new entry, so renewSnapshot first calls Checksum, which appends an entry.
func (s *scrubber) renewSnapshot(ctx context.Context) {
	_, err := s.Checksum(ctx)
	if err == nil {
		err = s.Replica.Snapshots.Take(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.Logger.Warn("cannot replace a damaged snapshot", "error", err)
	}
}
