package event

import (
	"slices"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Covers reports whether the log contains the event at offset with this hash chain. If
// so, Truncate can bring the log to a snapshot of that offset, and the snapshot's
// events need not be read. It must be called by the applying goroutine.
func (l *Log) Covers(offset, chain uint64) bool {
	if l.flushAndPublish() != nil {
		return false
	}
	resume := l.sealer.pause()
	defer resume()
	v := l.catalog.current()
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
	if err := l.flushAndPublish(); err != nil {
		return err
	}
	l.saved.Store(offset)
	resume := l.sealer.pause()
	defer resume()
	v := l.catalog.current()
	found, known := l.chainAt(v, offset)
	switch {
	case !known || found != chain:
		l.cfg.Logger.Warn("the event log has a different history: starting with an empty one",
			"offset", offset, "head", v.head, "oldest", v.oldest(), "other_chain", known)
		return l.reset(offset, chain)
	case offset == v.head:
		return nil
	case offset < v.oldest():
		return l.reset(offset, chain)
	case l.cfg.Dir == "":
		l.ring = l.ring.cut(offset, chain)
		l.replace(nil, offset, chain)
		return nil
	}
	return l.cut(v.segs, offset, chain)
}

// SetEpoch sets the offset at which the newest restored backup began. Cursors from before
// it get a gap with Restored set.
func (l *Log) SetEpoch(offset uint64) { l.readers.epoch.Store(offset) }

// StartEpoch empties the log. It continues after offset.
func (l *Log) StartEpoch(offset uint64) error {
	l.Publish()
	resume := l.sealer.pause()
	defer resume()
	l.SetEpoch(offset)
	return l.reset(offset, l.chain)
}

// chainAt returns the hash chain after the event at offset. It is called with the sealer
// paused, so that no segment is replaced meanwhile.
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
		chain, err = scan(f, l.dir.dec, seg, offset, func(*scanned) error { return nil })
	}
	if err != nil {
		l.dir.reportDamage(seg.path, err)
		return 0, false
	}
	return chain, true
}

// replace publishes a history that ends at offset. The head may move forward, which cursors
// see as a gap.
func (l *Log) replace(segs []*segment, offset, chain uint64) {
	l.head, l.chain, l.readByAll = offset, chain, 0
	l.readers.olds.clear()
	l.catalog.replace(segs, offset, chain, l.ring)
	l.readers.notify()
}

// reset empties the log. The new segment is created before the old ones are deleted: if
// a crash leaves both, the newer file is used.
func (l *Log) reset(offset, chain uint64) error {
	l.ring = newRing(len(l.ring.slots), l.ring.limit, offset, chain)
	if l.cfg.Dir == "" {
		l.replace(nil, offset, chain)
		return nil
	}
	if err := l.active.start(l.dir, offset+1, chain); err != nil {
		return err
	}
	obsolete := l.catalog.current().segs
	l.replace([]*segment{new(l.active.written())}, offset, chain)
	return removeAll(obsolete)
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
		if active, err = l.dir.copyUpTo(segs[i], offset, l.active.number+1, l.cfg.Dir); err != nil {
			return err
		}
		obsolete = segs[i:]
	}
	l.ring = l.ring.cut(offset, chain)
	l.replace(append(slices.Clone(segs[:i]), active), offset, chain)
	if err := removeAll(obsolete); err != nil {
		return err
	}
	return l.active.resume(l.dir, active)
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
