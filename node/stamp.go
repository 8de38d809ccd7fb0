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
// start the time of a new store. They raise the log's record format, too.
type stamper struct {
	store   *fsm.FSM
	replica *replication.Replica
	formats *formats
	log     *slog.Logger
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
		if idle || storeTime == 0 {
			s.stamp(ctx, stampTimeout)
		}
	}
}

// raiseFormat makes the leader put a record of a newer format into the log as soon as the members allow it. Later
// writes then get the corrections of that format even while a member cannot be asked.
func (s *stamper) raiseFormat(ctx context.Context) {
	if !s.replica.Status().Leads {
		return
	}
	if format := s.formats.next(ctx); format != 0 {
		s.propose(ctx, formatRecord(format), stampTimeout)
	}
}

// stamp proposes a no-op entry if this node is the leader and the latest writes are not yet followed by a stamp. A
// stamp is a hash of the leader's results, against which the followers verify their own results.
func (s *stamper) stamp(ctx context.Context, timeout time.Duration) {
	var due bool
	s.store.View(func(v *fsm.View) { due = v.Unstamped && v.Format >= record.FormatFloor })
	if due && s.replica.Status().Leads {
		s.propose(ctx, record.Noop{}.Append(nil), timeout)
	}
}

// propose adds a no-op record to the log. Unlike Node.replicate, it does not wait for record.FormatFloor.
func (s *stamper) propose(ctx context.Context, noop []byte, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := s.replica.Propose(ctx, noop); err != nil {
		s.log.Debug("cannot add a stamp or a record format to the log", "error", err)
	}
}
