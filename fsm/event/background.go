package event

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/internal/durable"
)

func (l *Log) wakeBackground() {
	select {
	case l.work <- struct{}{}:
	default:
	}
}

// background deletes the files of removed segments and seals full ones, oldest first, so
// that the applying goroutine need not.
func (l *Log) background(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.work:
		}
		l.files.Lock()
		l.emptyTrash()
		l.files.Unlock()
		l.sealAll(ctx)
	}
}

// sealAll seals all full segments. After an error, it tries again when the next segment is
// full.
func (l *Log) sealAll(ctx context.Context) {
	failed := map[*segment]bool{}
	for ctx.Err() == nil && l.filesWanted.Load() == 0 {
		l.files.Lock()
		seg := l.nextToSeal(failed)
		var err error
		if seg != nil {
			err = l.seal(seg)
		}
		l.files.Unlock()
		if seg == nil {
			return
		}
		failed[seg] = err != nil
	}
}

// emptyTrash deletes files that nobody needs. What remains after an error or a crash is
// deleted by the next Open.
func (l *Log) emptyTrash() {
	l.mu.Lock()
	var gone []string
	l.trash = slices.DeleteFunc(l.trash, func(path string) bool {
		if l.pins[path] > 0 {
			return false
		}
		gone = append(gone, path)
		return true
	})
	l.mu.Unlock()
	for _, path := range gone {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			l.log.Warn("cannot remove an event segment", "error", err)
		}
	}
}

// nextToSeal returns the oldest full segment that is not sealed.
func (l *Log) nextToSeal(skip map[*segment]bool) *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seg := range l.segs[:len(l.segs)-1] {
		if !seg.sealed && !skip[seg] {
			return seg
		}
	}
	return nil
}

// seal makes a full segment durable and gives it its index. It is called with files locked.
func (l *Log) seal(seg *segment) error {
	sealed, err := seg.seal()
	if errors.Is(err, os.ErrNotExist) {
		return err // it was removed meanwhile
	}
	if err != nil {
		l.log.Warn("cannot seal an event segment", "error", err)
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.segs, seg); i >= 0 {
		l.segs = slices.Clone(l.segs)
		l.segs[i] = sealed
		l.showSegments()
	}
	return nil
}

// sealStep is how much is sent to the disk at once. Otherwise the fsync would block that of
// the Raft log.
const sealStep = 4 << 20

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

// lockFiles takes the segment files from the background, which goes on after unlock.
func (l *Log) lockFiles() (unlock func()) {
	l.filesWanted.Add(1)
	l.files.Lock()
	l.filesWanted.Add(-1)
	return func() {
		l.files.Unlock()
		l.wakeBackground()
	}
}
