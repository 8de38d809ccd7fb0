package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// scrubStep is how long files are read before a pause.
	scrubStep = 5 * time.Millisecond
	// scrubPause is the longest pause. After a step that waited for a busy disk or
	// processor, a proportional one would be far too long.
	scrubPause = 2 * time.Second
)

// scrubber checks the files of the store at intervals. Otherwise damage in a file that is
// never read could remain unnoticed until other members have damage, too.
type scrubber struct {
	store    *fsm.FSM
	replica  *replication.Replica
	log      *slog.Logger
	interval time.Duration
	checksum func(context.Context) (fsm.Checksum, error) // Node.Checksum
	damaged  errorSlot

	intactAt atomic.Int64 // when all files were last found intact, in Unix ns; 0 = not yet
}

func (s *scrubber) run(ctx context.Context) {
	for host.Sleep(ctx, s.interval) {
		corrupt := s.store.Events().Stats().Corrupt
		err := s.checkFiles(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.log.Error("a file of the store is damaged", "error", err)
			if IsDamage(err) {
				s.damaged.report(err)
			}
			s.renewSnapshot(ctx)
		case s.store.Events().Stats().Corrupt == corrupt:
			s.intactAt.Store(time.Now().UnixNano())
		}
	}
}

// checkFiles checks the data that is not in memory: old events, the newest snapshot
// with the files that it shares with the store, and the log. It uses about one
// percent of a core.
func (s *scrubber) checkFiles(ctx context.Context) error {
	start := time.Now()
	throttle := func() error {
		worked := time.Since(start)
		if worked < scrubStep {
			return nil
		}
		if !host.Sleep(ctx, min(checksumShare*worked, scrubPause)) {
			return context.Cause(ctx)
		}
		start = time.Now()
		return nil
	}
	if err := s.store.Events().Check(throttle); err != nil {
		return err
	}
	return s.replica.Disk.Check(throttle)
}

// renewSnapshot replaces a damaged snapshot with a new one, since its content is still
// in memory. A snapshot needs a new entry, which Checksum writes.
func (s *scrubber) renewSnapshot(ctx context.Context) {
	_, err := s.checksum(ctx)
	if err == nil {
		err = s.replica.Snapshots.Take(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.log.Warn("cannot replace a damaged snapshot", "error", err)
	}
}
