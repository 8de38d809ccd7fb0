package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// stampInterval is how often the stamper checks whether the log is idle. At most two intervals after the
	// last write, the leader proposes an entry whose stamp (a hash of the leader's results) lets the followers
	// verify that write.
	stampInterval = 200 * time.Millisecond
	// stampTimeout is the time limit for proposing one record.
	stampTimeout = 2 * time.Second
)

// stamper ensures that the last write is followed by a stamp. A stamp holds the leader's log index, its offset and
// a running hash of its results, and every node compares these values with its own. Each log entry carries the
// stamp for the previous entry, so an idle leader has to add a no-op entry after the last write. No-op entries also
// start the time of a new store. Once all members have been upgraded, they turn stamps on and raise the log's
// record format.
type stamper struct {
	store     *fsm.FSM
	replica   *replication.Replica
	formats   *formats
	log       *slog.Logger
	replicate replicateFunc
}

func (s *stamper) run(ctx context.Context) {
	var previous uint64
	for task.Sleep(ctx, stampInterval) {
		s.raiseFormat(ctx)
		var index uint64
		var storeTime int64
		s.store.View(func(v *fsm.View) { index, storeTime = v.Index, v.Time })
		idle := index == previous
		previous = index
		if idle || storeTime == 0 || s.formats.used() < record.FormatStamps {
			s.stamp(ctx, stampTimeout)
		}
	}
}

// raiseFormat makes the leader put a record of record.FormatVersioned into the log as soon as all members support
// it. Later writes then get the corrections of that format even while a member cannot be asked.
func (s *stamper) raiseFormat(ctx context.Context) {
	if s.formats.used() >= record.FormatVersioned || !s.replica.Status().Leads {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stampTimeout)
	defer cancel()
	if !s.formats.allSupport(ctx, record.FormatVersioned) {
		return
	}
	if _, err := s.replicate(ctx, formatRecord(record.FormatVersioned)); err != nil {
		s.log.Debug("cannot raise the record format", "error", err)
	}
}

// stamp proposes a no-op entry if this node is the leader and the latest writes are not yet followed by a stamp. A
// stamp is a hash of the leader's results, against which the followers verify their own results.
func (s *stamper) stamp(ctx context.Context, timeout time.Duration) {
	var due bool
	s.store.View(func(v *fsm.View) { due = v.Unstamped })
	if !due || !s.replica.Status().Leads {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !s.formats.allSupport(ctx, record.FormatStamps) {
		return
	}
	if _, err := s.replicate(ctx, record.Noop{}.Append(nil)); err != nil {
		s.log.Debug("cannot add a stamp to the log", "error", err)
	}
}
