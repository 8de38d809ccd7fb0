package event

import (
	"slices"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Covers reports whether the log contains the event at offset, and the hash chain after that event equals
// chain. If so, a snapshot at that offset can be restored with Truncate, without reading the snapshot's
// events. Covers must be called by the applying goroutine.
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

// Truncate removes all events after offset. chain is the expected hash chain at offset. If the log does not
// contain offset or has a different chain there, it is emptied and continues after offset, and readers see
// a gap. A Frozen that was taken before the call may fail to persist.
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

// SetEpoch records the offset at which the log resumed after the latest restore of a backup. Cursors at
// earlier offsets get a gap with Restored set.
func (l *Log) SetEpoch(offset uint64) { l.readers.epoch.Store(offset) }

// StartEpoch empties the log after the restore of a backup. The next event will follow offset.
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

// replace publishes segs as the new history, which ends at offset. If offset is beyond the old head,
// cursors report the skipped offsets as a Gap.
func (l *Log) replace(segs []*segment, offset, chain uint64) {
	l.head, l.chain, l.readByAll = offset, chain, 0
	l.readers.previous.clear()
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

// cut removes the events after offset; chain is the hash chain at offset. If offset is at the end of a
// block in an unsealed segment, cut deletes the later segments and then truncates the file in place.
// Otherwise it replaces the segment with a shortened copy that has a higher number. After a crash, the log
// may end anywhere between offset and its old end.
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

// upTo returns a description of s without the blocks after offset. It returns nil if the file cannot be
// truncated there, because it is sealed or because offset is not at the end of a block.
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
