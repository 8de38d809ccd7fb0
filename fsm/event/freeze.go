package event

import (
	"bufio"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Frozen is the log as it was at Freeze.
type Frozen struct {
	log    *Log
	head   uint64
	chain  uint64
	segs   []*segment
	err    error    // there is a part missing
	events []*Event // memory mode
	base   uint64   // memory mode: hash chain before events

	release sync.Once
}

// Freeze pins the retained events: their files exist until Release. It writes less than a
// block. All appended events must have been published.
func (l *Log) Freeze() *Frozen {
	f := &Frozen{log: l, head: l.head, chain: l.chain, err: l.settle()}
	if l.cfg.Dir == "" {
		f.events, f.base = l.ring.events(), l.ring.base
		return f
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.segs = l.segs
	for _, seg := range f.segs {
		l.pins[seg.path]++
	}
	return f
}

// Offset returns the newest frozen offset.
func (f *Frozen) Offset() uint64 { return f.head }

// Chain returns the hash chain at Offset.
func (f *Frozen) Chain() uint64 { return f.chain }

// Release releases the files. It may be called more than once.
func (f *Frozen) Release() {
	f.release.Do(func() {
		f.log.mu.Lock()
		for _, seg := range f.segs {
			if f.log.pins[seg.path]--; f.log.pins[seg.path] == 0 {
				delete(f.log.pins, seg.path)
			}
		}
		f.log.mu.Unlock()
		f.log.wakeBackground()
	})
}

// Persist writes the snapshot to w and attaches the sealed files, whose content
// follows. It is safe for concurrent use with all methods of the log. It omits a
// damaged segment and all older ones, so that damage neither spreads nor prevents
// snapshots.
func (f *Frozen) Persist(w io.Writer, attach func(f *os.File, size int64) error) error {
	if f.err != nil {
		return f.err
	}
	bw := bufio.NewWriterSize(w, 4*blockSize)
	if f.log.cfg.Dir == "" {
		if err := f.persistEvents(bw); err != nil {
			return err
		}
		return bw.Flush()
	}
	segs := f.intactSegments()
	if _, err := bw.Write(f.manifest(segs).append(nil)); err != nil {
		return err
	}
	for _, seg := range segs {
		if seg.sealed {
			continue
		}
		c := &chunkWriter{w: bw}
		if err := seg.copySealed(c); err != nil {
			return err
		}
		if err := c.end(); err != nil {
			return err
		}
	}
	if err := bw.Flush(); err != nil {
		return err
	}
	for _, seg := range segs {
		if !seg.sealed {
			continue
		}
		if err := attachSealed(seg, attach); err != nil {
			return err
		}
	}
	f.log.saved.Store(f.head)
	return nil
}

// copySealed writes the segment to w as it will be when it is sealed.
func (s *segment) copySealed(w io.Writer) error {
	file, err := durable.Open(s.path)
	if err != nil {
		return err
	}
	defer file.Close() // only read
	if _, err := io.Copy(w, io.NewSectionReader(file, 0, s.size)); err != nil {
		return err
	}
	_, err = w.Write(s.index())
	return err
}

func attachSealed(seg *segment, attach func(f *os.File, size int64) error) error {
	file, err := durable.Open(seg.path)
	if err != nil {
		return err
	}
	defer file.Close() // only read
	return attach(file, seg.size)
}

func (f *Frozen) manifest(segs []*segment) *manifest {
	m := &manifest{head: f.head, chain: f.chain}
	for _, seg := range segs {
		entry := manifestSegment{first: seg.first, last: seg.last}
		if seg.sealed {
			entry.size = seg.size
		}
		m.segs = append(m.segs, entry)
	}
	return m
}

// intactSegments returns the newest frozen segments, back to the first damaged one.
func (f *Frozen) intactSegments() []*segment {
	l := f.log
	segs := f.segs[max(0, len(f.segs)-maxManifest):]
	l.mu.Lock()
	known := maps.Clone(l.intact)
	l.mu.Unlock()
	for i, seg := range slices.Backward(segs) {
		if known[seg] {
			continue
		}
		if err := seg.check(func() error { return nil }); err != nil {
			l.corrupt(seg.path, err)
			segs = segs[i+1:]
			break
		}
	}
	l.setIntact(segs, known)
	return segs
}

// setIntact remembers which segments are right. Those that are known were not read now, and
// Check may have found damage in them meanwhile.
func (l *Log) setIntact(segs []*segment, known map[*segment]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	intact := map[*segment]bool{}
	for _, seg := range segs {
		if seg.sealed && (l.intact[seg] || !known[seg]) {
			intact[seg] = true
		}
	}
	l.intact = intact
}

// persistEvents writes the events of the ring as a single segment.
func (f *Frozen) persistEvents(w io.Writer) error {
	var segs []*segment
	if len(f.events) > 0 {
		segs = []*segment{{first: f.events[0].Offset, last: f.head}}
	}
	if _, err := w.Write(f.manifest(segs).append(nil)); err != nil || len(segs) == 0 {
		return err
	}
	c := &chunkWriter{w: w}
	s, err := newSegmentWriter(c, f.log.enc, segs[0].first, f.base)
	if err != nil {
		return err
	}
	var frame []byte
	for _, e := range f.events {
		frame = appendFrame(frame[:0], &e.Event)
		if err := s.add(frame, &e.Event); err != nil {
			return err
		}
	}
	if err := s.flush(); err != nil {
		return err
	}
	if _, err := c.Write(s.seg.index()); err != nil {
		return err
	}
	return c.end()
}
