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
	// stampInterval is how often the stamper looks at the log. The last write gets its stamp within two intervals.
	stampInterval = 200 * time.Millisecond
	// stampTimeout limits one proposal.
	stampTimeout = 2 * time.Second
)

// stamper gets the stamp of the last write into the log. Each entry carries the stamp of the entry before it, so
// a leader that has become idle has to add one more entry. The same entry turns the stamps on when the last member
// of a cluster has been upgraded.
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

// stamp adds an entry if this node leads and the log has results that no stamp covers.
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
