package event

import (
	"errors"
	"io"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Covers reports whether the log contains the event at offset with this hash chain. If
// so, Truncate can bring the log to a snapshot of that offset, and the snapshot's
// events need not be read. It must be called by the applying goroutine.
func (l *Log) Covers(offset, chain uint64) bool {
	if l.settle() != nil {
		return false
	}
	unlock := l.lockFiles()
	defer unlock()
	v := l.view.Load()
	if offset == 0 {
		return chain == 0 && v.oldest() == 1
	}
	if offset < v.oldest() {
		return false
	}
	found, ok := l.chainAt(v, offset)
	return ok && found == chain
}

// Truncate removes all events after offset, where the hash chain must be chain. If the
// log does not contain that position, it is emptied and continues after offset; readers
// see a gap. A Frozen from before the call may fail to persist.
func (l *Log) Truncate(offset, chain uint64) error {
	l.Publish()
	if err := l.settle(); err != nil {
		return err
	}
	l.saved.Store(offset)
	unlock := l.lockFiles()
	defer unlock()
	v := l.view.Load()
	found, known := l.chainAt(v, offset)
	switch {
	case !known || found != chain:
		l.log.Warn("the event log has a different history: starting with an empty one",
			"offset", offset, "head", v.head, "oldest", v.oldest(), "other_chain", known)
		return l.reset(offset, chain)
	case offset == v.head:
		return nil
	case offset < v.oldest():
		return l.reset(offset, chain)
	case l.cfg.Dir == "":
		l.ring = l.ring.cut(offset, chain)
		l.rewrite(nil, offset, chain)
		return nil
	}
	return l.cut(v.segs, offset, chain)
}

// SetEpoch sets the offset at which the newest restored backup began. Cursors from
// before it get a gap that says so.
func (l *Log) SetEpoch(offset uint64) { l.epoch.Store(offset) }

// StartEpoch empties the log. It continues after offset.
func (l *Log) StartEpoch(offset uint64) error {
	l.Publish()
	unlock := l.lockFiles()
	defer unlock()
	l.SetEpoch(offset)
	return l.reset(offset, l.chain)
}

// chainAt returns the hash chain after the event at offset. It is called with files locked, so
// that no segment is replaced meanwhile.
func (l *Log) chainAt(v *view, offset uint64) (chain uint64, ok bool) {
	switch {
	case offset == v.head:
		return v.chain, true
	case offset > v.head || offset+1 < v.oldest():
		return 0, false
	case l.cfg.Dir == "" && offset+1 == v.low:
		return l.ring.base, true
	case l.cfg.Dir == "":
		return l.ring.get(offset).chain, true
	case offset < v.oldest():
		return v.segs[0].chain, true
	}
	seg := v.segs[segmentOf(v.segs, offset)]
	f, err := durable.Open(seg.path)
	if err == nil {
		defer f.Close()
		chain, err = scan(f, l.dec, seg, offset, func(*scanned) error { return nil })
	}
	if err != nil {
		l.corrupt(seg.path, err)
		return 0, false
	}
	return chain, true
}

// segmentOf returns the index of the segment that contains offset; -1 = all start after
// it.
func segmentOf(segs []*segment, offset uint64) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].first > offset }) - 1
}

// rewrite makes the log in memory end at offset with the given segments. The head may
// move forward, which cursors see as a gap.
func (l *Log) rewrite(segs []*segment, offset, chain uint64) {
	l.head, l.chain = offset, chain
	l.mu.Lock()
	l.segs = segs
	l.show()
	l.mu.Unlock()
	l.changed.raise()
	l.selects.raise()
}

// reset empties the log. The new segment is created before the old ones are deleted: if
// a crash leaves both, the newer file is used.
func (l *Log) reset(offset, chain uint64) error {
	l.ring = newRing(len(l.ring.slots), l.ring.limit, offset, chain)
	if l.cfg.Dir == "" {
		l.rewrite(nil, offset, chain)
		return nil
	}
	number := l.number + 1
	file, active, err := l.create(l.cfg.Dir, number, offset+1, chain)
	if err != nil {
		return err
	}
	obsolete := l.view.Load().segs
	err = l.file.Close()
	l.file, l.active, l.size, l.number = file, active, headerSize, number
	begun := active.seg
	l.rewrite([]*segment{&begun}, offset, chain)
	return errors.Join(err, removeAll(obsolete))
}

// cut removes the events after offset, where the hash chain is chain. If a block of a segment
// that is not sealed ends there, its file is truncated after the later ones were deleted.
// Otherwise a copy with a higher number replaces the segment. After a crash, the log ends
// anywhere between offset and its old end.
func (l *Log) cut(segs []*segment, offset, chain uint64) error {
	i := segmentOf(segs, offset)
	active, obsolete := segs[i].upTo(offset, chain), segs[i+1:]
	if active == nil {
		var err error
		if active, err = l.reopen(segs[i], offset, l.number+1, l.cfg.Dir); err != nil {
			return err
		}
		obsolete = segs[i:]
	}
	l.ring = l.ring.cut(offset, chain)
	l.rewrite(append(slices.Clone(segs[:i]), active), offset, chain)
	if err := removeAll(obsolete); err != nil {
		return err
	}
	return l.activate(active)
}

// removeAll deletes segment files, newest first, so that a crash leaves no gap.
func removeAll(segs []*segment) error {
	for _, seg := range slices.Backward(segs) {
		if err := removeFile(seg.path); err != nil {
			return err
		}
	}
	return nil
}

// upTo describes the segment without the blocks after offset; nil = its file cannot end there.
func (s *segment) upTo(offset, chain uint64) *segment {
	n := len(s.blocks)
	for n > 0 && s.blocks[n-1].first > offset {
		n--
	}
	c := *s
	c.blocks, c.last, c.end, c.cuts = s.blocks[:n:n], offset, chain, s.cuts+1
	next := s.last + 1
	if n < len(s.blocks) {
		next, c.size = s.blocks[n].first, s.blocks[n].pos
	}
	if s.sealed || next != offset+1 {
		return nil
	}
	return &c
}

// reopen writes the events of seg up to offset to a segment in dir that is not sealed.
func (l *Log) reopen(seg *segment, offset, number uint64, dir string) (*segment, error) {
	src, err := durable.Open(seg.path)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	var s *segmentWriter
	path := segmentPath(dir, number)
	err = durable.Write(path, func(w io.Writer) error {
		if s, err = newSegmentWriter(w, l.enc, seg.first, seg.chain); err != nil {
			return err
		}
		_, err := scan(src, l.dec, seg, offset, func(r *scanned) error { return s.add(r.frame, &r.event) })
		if errors.Is(err, io.EOF) {
			return corruptf("the file ends before offset %d", offset)
		}
		return errors.Join(err, s.flush())
	})
	if err != nil {
		return nil, err
	}
	s.seg.number, s.seg.path = number, path
	return &s.seg, nil
}
