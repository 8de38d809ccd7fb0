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

// stamper ensures that the last write is followed by a stamp: the leader's index, offset and running hash,
// which every node compares with its own. Each entry carries the stamp for the previous entry, so an idle
// leader has to add one more entry. Such an entry also enables stamps once the last member of a cluster has
// been upgraded.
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
		var index uint64
		s.store.View(func(v *fsm.View) { index = v.Index })
		idle := index == previous
		previous = index
		if idle || s.formats.used() < record.FormatStamps {
			s.stamp(ctx, stampTimeout)
		}
	}
}

// stamp proposes a no-op entry if this node is the leader and the latest writes are not yet followed by a stamp,
// the hash of the leader's results against which the followers verify their own results.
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
