package event

import (
	"bufio"
	"io"
	"os"
	"sync"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Frozen is the log as it was at Freeze.
type Frozen struct {
	log   *Log
	head  uint64
	chain uint64
	segs  []*segment
	// err is set if Freeze could not flush the buffered events, which are then missing from segs.
	err    error
	events []*Event // the retained events, in memory mode only
	base   uint64   // the hash chain before events[0], in memory mode only

	release sync.Once
}

// Freeze captures the retained events for a snapshot, and keeps their files from being deleted until
// Release. Its only I/O is to flush the buffered events, which are less than one block. All appended events
// must have been published.
func (l *Log) Freeze() *Frozen {
	f := &Frozen{log: l, head: l.head, chain: l.chain, err: l.flushAndPublish()}
	if l.cfg.Dir == "" {
		f.events, f.base = l.ring.events(), l.ring.base
		return f
	}
	f.segs = l.catalog.pin()
	return f
}

// Offset returns the newest frozen offset.
func (f *Frozen) Offset() uint64 { return f.head }

// Chain returns the hash chain at Offset.
func (f *Frozen) Chain() uint64 { return f.chain }

// Release releases the files. It may be called more than once.
func (f *Frozen) Release() {
	f.release.Do(func() {
		f.log.catalog.unpin(f.segs)
		f.log.sealer.wake()
	})
}

// Persist writes the snapshot to w, and then calls attach for each sealed segment file, whose content must
// follow in the snapshot. It omits a damaged segment and all older segments, so that damage neither spreads
// nor prevents snapshots. It is safe for concurrent use with all methods of the log.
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
	segs := f.log.verified.intactSuffix(f.log.dir, f.segs[max(0, len(f.segs)-maxManifest):])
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

// copySealed writes the unsealed segment to w, followed by the index and the trailer that sealing would
// add.
func (s *segment) copySealed(w io.Writer) error {
	file, err := durable.Open(s.path)
	if err != nil {
		return err
	}
	defer file.Close() // The file is only read, so the error does not matter.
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
	defer file.Close() // The file is only read, so the error does not matter.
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
	s, err := newSegmentWriter(c, f.log.dir.enc, segs[0].first, f.base)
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
