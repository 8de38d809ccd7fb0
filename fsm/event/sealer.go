package event

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/task"
)

// sealer seals full segments, oldest first, and empties the trash of the catalog. It runs on
// its own goroutine, so that the applying goroutine does not wait for the disk.
type sealer struct {
	catalog *catalog
	log     *slog.Logger
	work    task.Signal // signals that there may be something to seal or delete

	// mu is held while the sealer seals a segment or deletes files, and while it is paused. It is locked
	// before catalog.mu.
	mu sync.Mutex
	// waiting counts the calls of pause that wait for mu. While it is positive, no further segment is
	// sealed.
	waiting atomic.Int32
}

func newSealer(c *catalog, log *slog.Logger) *sealer {
	return &sealer{catalog: c, log: log, work: task.NewSignal()}
}

// wake makes the sealer look for work. It never blocks.
func (s *sealer) wake() { s.work.Notify() }

// pause gives the caller exclusive access to the segment files until it calls resume.
func (s *sealer) pause() (resume func()) {
	s.waiting.Add(1)
	s.mu.Lock()
	s.waiting.Add(-1)
	return func() {
		s.mu.Unlock()
		s.wake()
	}
}

func (s *sealer) run(ctx context.Context) {
	s.work.Serve(ctx, 0, func(ctx context.Context) {
		s.mu.Lock()
		s.catalog.emptyTrash()
		s.mu.Unlock()
		failed := map[*segment]bool{} // Segments that fail are retried after the next wake.
		for more := true; more && ctx.Err() == nil && s.waiting.Load() == 0; {
			more = s.sealNext(failed)
		}
	})
}

// sealNext seals the oldest full segment, skipping the given set of failed segments. If sealing fails, it
// adds the segment to that set. It reports whether it found a segment to seal.
func (s *sealer) sealNext(failed map[*segment]bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	seg := s.catalog.oldestUnsealed(failed)
	if seg == nil {
		return false
	}
	sealed, err := seg.seal()
	if err == nil {
		s.catalog.setSealed(seg, sealed)
		return true
	}
	failed[seg] = true
	if !errors.Is(err, fs.ErrNotExist) { // A missing file means that the segment was removed in the meantime.
		s.log.Warn("cannot seal an event segment", "error", err)
	}
	return true
}

// sealStep is how many bytes of a segment are written back to the disk at a time. A single large fsync
// would delay the fsync of the Raft log.
const sealStep = 4 << 20

// seal makes a full segment durable and appends its index.
func (s *segment) seal() (*segment, error) {
	f, err := durable.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	for at := int64(0); at < s.size && err == nil; at += sealStep {
		err = durable.WriteBack(f, min(at+sealStep, s.size))
	}
	if err == nil {
		err = errors.Join(f.Sync(), durable.SyncDir(filepath.Dir(s.path)))
	}
	index := s.index()
	if err == nil {
		durable.Allocate(f, s.size, int64(len(index)))
		_, err = f.WriteAt(index, s.size)
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	sealed := *s
	sealed.sealed, sealed.size = true, s.size+int64(len(index))
	return &sealed, nil
}
