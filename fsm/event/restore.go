package event

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// stageName is the name of the directory that holds an incomplete restore.
	stageName = "restore"
	// restoredName, followed by the first new segment number, is the name of the directory that holds a
	// complete restore until its files are moved into place.
	restoredName = "restored-"
)

// Staged is a history that was read from a snapshot and verified, but not installed
// yet.
type Staged struct {
	log         *Log
	head, chain uint64
	first       uint64     // number of the first new segment file
	segs        []*segment // the segments in the staging directory; the last segment is not sealed
	ring        *ring      // the staged events, in memory mode only
}

// Stage reads the output of Frozen.Persist, including the attached files, into a new
// history. The log does not change. Nothing may be appended until Commit or Discard.
func (l *Log) Stage(r io.Reader) (*Staged, error) {
	m, err := readManifest(r)
	if err != nil {
		return nil, fmt.Errorf("event: restore: %w", err)
	}
	s := &Staged{log: l, head: m.head, chain: m.chain, first: l.active.number + 1}
	if l.cfg.Dir == "" {
		err = s.readMemory(r, m)
	} else {
		err = s.readFiles(r, m)
	}
	if err != nil {
		return nil, fmt.Errorf("event: restore: %w", errors.Join(corruptIfEOF(err), s.Discard()))
	}
	return s, nil
}

// Skip reads the same data as Stage and discards it.
func Skip(r io.Reader) error {
	m, err := readManifest(r)
	if err == nil {
		err = m.each(r, func(int, io.Reader) error { return nil })
	}
	if err != nil {
		return fmt.Errorf("event: skip: %w", corruptIfEOF(err))
	}
	return nil
}

// Offset returns the newest offset of the staged history.
func (s *Staged) Offset() uint64 { return s.head }

// Chain returns the hash chain at Offset.
func (s *Staged) Chain() uint64 { return s.chain }

// readFiles writes the segments that this node retains to the staging directory.
func (s *Staged) readFiles(r io.Reader, m *manifest) error {
	dir := filepath.Join(s.log.cfg.Dir, stageName)
	if err := errors.Join(durable.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	skip := max(0, len(m.segs)-s.log.cfg.Retention)
	s.segs = make([]*segment, len(m.segs)-skip)
	err := m.each(r, func(i int, body io.Reader) (err error) {
		if i >= skip {
			s.segs[i-skip], err = s.readFile(dir, s.first+uint64(i-skip), body, m.segs[i])
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := checkChain(s.segs, m); err != nil {
		return err
	}
	return s.stageActive(dir)
}

// readFile writes a segment to a file and verifies its records.
func (s *Staged) readFile(dir string, number uint64, body io.Reader, want manifestSegment) (*segment, error) {
	path := segmentPath(dir, number)
	size := want.size
	var err error
	if size > 0 {
		err = durable.Receive(path, body, size, func(io.Reader) error { return nil })
	} else {
		err = durable.Write(path, func(w io.Writer) (err error) {
			size, err = io.Copy(w, body)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	f, err := durable.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	seg, err := s.log.dir.verify(f, size, want, func(*scanned) error { return nil })
	if err != nil {
		return nil, err
	}
	seg.number, seg.path = number, path
	return seg, nil
}

// checkChain verifies that the hash chain is continuous over all segments up to the
// head.
func checkChain(segs []*segment, m *manifest) error {
	for i, seg := range segs {
		if i > 0 && seg.chain != segs[i-1].end {
			return corruptf("hash chain mismatch before offset %d", seg.first)
		}
	}
	if n := len(segs); n > 0 && segs[n-1].end != m.chain {
		return corruptf("hash chain mismatch at offset %d", m.head)
	}
	return nil
}

// stageActive replaces the last staged segment with an unsealed copy, so that events can be appended to it.
// If there are no segments, it creates an empty segment.
func (s *Staged) stageActive(dir string) error {
	number := s.first + uint64(len(s.segs))
	if len(s.segs) == 0 {
		file, active, err := s.log.dir.create(dir, number, s.head+1, s.chain)
		if err != nil {
			return err
		}
		s.segs = append(s.segs, &active.seg)
		return errors.Join(file.Sync(), file.Close(), durable.SyncDir(dir))
	}
	n := len(s.segs) - 1
	active, err := s.log.dir.copyUpTo(s.segs[n], s.head, number, dir)
	if err != nil {
		return err
	}
	if err := os.Remove(s.segs[n].path); err != nil {
		return err
	}
	s.segs[n] = active
	return durable.SyncDir(dir)
}

// readMemory fills a ring with the newest events of the snapshot. It reads all segments into memory; a
// snapshot that was taken in memory mode has only one segment.
func (s *Staged) readMemory(r io.Reader, m *manifest) error {
	data := make([]bytes.Buffer, len(m.segs))
	err := m.each(r, func(i int, body io.Reader) error {
		_, err := data[i].ReadFrom(body)
		return err
	})
	if err != nil {
		return err
	}
	segs := make([]*segment, len(m.segs))
	s.ring = newBuffer(s.log.cfg.BufferSize, s.head, s.chain)
	for i := range segs {
		file := bytes.NewReader(data[i].Bytes())
		segs[i], err = s.log.dir.verify(file, file.Size(), m.segs[i], func(r *scanned) error {
			if i == 0 && r.event.Offset == m.segs[0].first {
				s.ring = newBuffer(s.log.cfg.BufferSize, r.event.Offset-1, 0)
			}
			e, err := decodeFrame(bytes.Clone(r.frame), r.event.Offset)
			s.ring.add(&Event{Event: e, chain: r.chain})
			return err
		})
		if err != nil {
			return err
		}
	}
	s.ring.trim(s.log.cfg.BufferSize, func(*Event) bool { return false })
	if len(segs) > 0 && s.ring.low == segs[0].first {
		s.ring.base = segs[0].chain
	}
	return checkChain(segs, m)
}

// Discard drops the staged history.
func (s *Staged) Discard() error {
	if s.log.cfg.Dir == "" {
		return nil
	}
	return durable.RemoveAll(filepath.Join(s.log.cfg.Dir, stageName))
}

// Commit replaces the history of the log with the staged history. Open cursors continue in the new history
// or report a gap. A crash leaves either the old or the new history. After an error, the log cannot be
// used.
func (s *Staged) Commit() error {
	l := s.log
	l.Publish()
	l.saved.Store(s.head)
	resume := l.sealer.pause()
	defer resume()
	if l.cfg.Dir == "" {
		l.ring = s.ring
		l.replace(nil, s.head, s.chain)
		return nil
	}
	if err := s.install(); err != nil {
		return fmt.Errorf("event: restore: %w", err)
	}
	return nil
}

// install makes the restore permanent by renaming the staging directory. It then moves the staged files into
// the log's directory. Cursors see the new history before the old files are deleted.
func (s *Staged) install() error {
	l := s.log
	restored := filepath.Join(l.cfg.Dir, fmt.Sprintf("%s%06d", restoredName, s.first))
	if err := os.Rename(filepath.Join(l.cfg.Dir, stageName), restored); err != nil {
		return err
	}
	if err := durable.SyncDir(l.cfg.Dir); err != nil {
		return err
	}
	if err := moveFiles(restored, l.cfg.Dir); err != nil {
		return err
	}
	for _, seg := range s.segs {
		seg.path = filepath.Join(l.cfg.Dir, filepath.Base(seg.path))
	}
	old := l.catalog.current().segs
	if err := l.active.resume(l.dir, s.segs[len(s.segs)-1]); err != nil {
		return err
	}
	l.ring = newRing(len(l.ring.slots), l.ring.limit, s.head, s.chain)
	l.replace(s.segs, s.head, s.chain)
	l.verified.replace(s.segs, nil)
	l.catalog.discard(old)
	l.catalog.emptyTrash()
	return os.Remove(restored)
}

// finishRestore completes a Commit that was interrupted by a crash.
func finishRestore(dir string) error {
	entries, err := durable.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		var first uint64
		name, ok := strings.CutPrefix(e.Name(), restoredName)
		if !ok || !e.IsDir() {
			continue
		}
		if _, err := fmt.Sscanf(name, "%d", &first); err != nil {
			return fmt.Errorf("%s: %w", e.Name(), err)
		}
		if err := removeBelow(dir, first); err != nil {
			return err
		}
		restored := filepath.Join(dir, e.Name())
		if err := errors.Join(moveFiles(restored, dir), durable.RemoveAll(restored)); err != nil {
			return err
		}
	}
	return nil
}

func removeBelow(dir string, first uint64) error {
	entries, err := durable.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if number, ok := parseName(e.Name()); !ok || number >= first {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func moveFiles(from, to string) error {
	entries, err := durable.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(to), durable.SyncDir(from))
}
