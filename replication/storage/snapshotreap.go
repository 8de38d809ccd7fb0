package storage

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// pin keeps a snapshot from being removed until unpin.
func (s *Snapshots) pin(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pins[id]++
}

// unpin undoes one call of pin for each of ids, and then removes the snapshots that are too old to be retained.
func (s *Snapshots) unpin(ids ...string) {
	s.mu.Lock()
	for _, id := range ids {
		s.pins[id]--
		if s.pins[id] <= 0 {
			delete(s.pins, id)
		}
	}
	s.mu.Unlock()
	if err := s.reap(); err != nil {
		s.log.Warn("old snapshots could not be removed", "error", err)
	}
}

// trim verifies the newest snapshot, and removes all older snapshots. A pinned snapshot is removed once it is
// unpinned.
func (s *Snapshots) trim(ctx context.Context) error {
	metas, err := s.intact()
	if err != nil || len(metas) == 0 {
		return err
	}
	if names, err := s.names(); err != nil || len(names) == 1 || s.trimmedTo(metas[0].ID) {
		return errors.Join(err, s.reap())
	}
	// The older snapshot cannot make up for damage in the bytes that both snapshots share, so those are not read.
	shared := map[string]SnapshotFile{}
	if len(metas) > 1 {
		for _, f := range metas[1].Files {
			shared[f.ID] = f
		}
		delete(shared, "")
	}
	if err := s.verify(metas[0].ID, shared, func() error { return context.Cause(ctx) }); err != nil {
		return err
	}
	s.mu.Lock()
	if verified, _ := parseSnapshotName(metas[0].ID); verified.compare(s.oldestKept) > 0 {
		s.oldestKept = verified
	}
	s.mu.Unlock()
	return s.reap()
}

// trimmedTo reports whether trim has verified the snapshot with the given id and discarded all older
// snapshots.
func (s *Snapshots) trimmedTo(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.oldestKept.String() == id
}

// verify checks the checksums of the snapshot with the given id. It calls pace before each chunk, and stops
// if pace returns an error. trusted holds, by their ID, the beginnings of files that need not be read.
func (s *Snapshots) verify(id string, trusted map[string]SnapshotFile, pace func() error) error {
	_, r, err := s.newReader(id, func(SnapshotFile) int64 { return 0 })
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // The files are only read.
	for i, f := range r.files {
		if prefix, ok := trusted[f.ID]; ok && prefix.Size <= f.Size {
			r.files[i].From, r.files[i].skippedSum = prefix.Size, &prefix.Sum
		}
	}
	for err == nil {
		if err := pace(); err != nil {
			return err
		}
		_, err = io.CopyN(io.Discard, r, attachBuffer)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// reap removes the snapshots that are too old to be retained, whether intact or damaged, unless they are
// pinned.
func (s *Snapshots) reap() error {
	metas, err := s.intact()
	if err != nil {
		return err
	}
	s.mu.Lock()
	oldest := s.oldestKept
	s.mu.Unlock()
	if len(metas) >= s.retain {
		n, _ := parseSnapshotName(metas[s.retain-1].ID)
		oldest = slices.MaxFunc([]snapshotName{oldest, n}, snapshotName.compare)
	}
	names, err := s.names()
	if err != nil {
		return err
	}
	var errs []error
	for _, n := range names {
		if n.compare(oldest) < 0 {
			errs = append(errs, s.remove(n.String()))
		}
	}
	return errors.Join(errs...)
}

// remove deletes the snapshot with the given id. It renames the directory first, so that a crash cannot
// leave a partly deleted snapshot.
func (s *Snapshots) remove(id string) error {
	path := filepath.Join(s.dir, id)
	removed, err := s.hide(id, path)
	if err != nil || !removed {
		return err
	}
	return os.RemoveAll(path + snapshotTmp)
}

// hide gives the snapshot's directory a temporary name, and reports whether it did. It does nothing if the
// snapshot is pinned or the node has halted.
func (s *Snapshots) hide(id, path string) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pins[id] > 0 || s.halt.Load() != nil {
		return false, nil
	}
	delete(s.warned, id)
	err := os.Rename(path, path+snapshotTmp)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // A concurrent reap has already removed the snapshot.
	}
	return err == nil, err
}

// RemoveOthers removes all snapshots except the snapshot with the given id.
func (s *Snapshots) RemoveOthers(id string) error {
	names, err := s.names()
	if err != nil {
		return err
	}
	var errs []error
	for _, n := range names {
		if n.String() != id {
			errs = append(errs, s.remove(n.String()))
		}
	}
	return errors.Join(errs...)
}
