package event

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Check reads all events in files and verifies their checksums, so that damage is found
// before they are needed. It reports damage to Config.Damaged. After each block it calls
// throttle, which may block and whose error ends the check. It is safe for concurrent use
// with all methods of the log.
func (l *Log) Check(throttle func() error) error {
	v := l.catalog.current()
	for _, seg := range v.segs {
		var stopped error
		err := seg.check(func() error {
			stopped = throttle()
			return stopped
		})
		if stopped != nil {
			return stopped
		}
		// Ignore the error if the segment was removed, truncated or extended during the check.
		if err != nil && slices.Contains(l.catalog.current().segs, seg) {
			l.verified.remove(seg)
			l.dir.reportDamage(seg.path, err)
		}
	}
	return nil
}

// check verifies the blocks of a segment as they are in the file, without decoding them.
// It calls throttle after each block and returns its error.
func (s *segment) check(throttle func() error) error {
	file, err := durable.Open(s.path)
	if err != nil {
		return err
	}
	defer file.Close()
	err = s.checkEnds(file)
	var buf []byte
	for _, k := range s.blocks {
		if err == nil {
			buf, err = readPacked(file, k, buf)
		}
		if err == nil {
			err = throttle()
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corruptf("the file ends too early")
	}
	return err
}

// checkEnds verifies the header at the start of the segment file and, if the segment is sealed, the block
// index at its end.
func (s *segment) checkEnds(file *os.File) error {
	header := make([]byte, headerSize)
	if _, err := file.ReadAt(header, 0); err != nil {
		return err
	}
	if !bytes.Equal(header, appendHeader(nil, segmentMagic, s.first, s.chain)) {
		return corruptf("invalid segment header")
	}
	if !s.sealed {
		return nil
	}
	index := s.index()
	found := make([]byte, len(index))
	if _, err := file.ReadAt(found, s.size-int64(len(index))); err != nil {
		return err
	}
	if !bytes.Equal(found, index) {
		return corruptf("invalid segment index")
	}
	return nil
}

// verifiedSet remembers which sealed segments were verified, so that snapshots verify each segment only
// once. Check removes a segment in which it finds damage. A verifiedSet is safe for concurrent use.
type verifiedSet struct {
	mu   sync.Mutex
	segs map[*segment]bool
}

// intactSuffix verifies segs and returns the segments that follow the newest damaged segment, or all of segs
// if none is damaged. It reports damage to d. It also replaces the contents of v with the sealed segments
// that it returns.
func (v *verifiedSet) intactSuffix(d *directory, segs []*segment) []*segment {
	v.mu.Lock()
	skip := maps.Clone(v.segs)
	v.mu.Unlock()
	for i, seg := range slices.Backward(segs) {
		if skip[seg] {
			continue
		}
		if err := seg.check(func() error { return nil }); err != nil {
			d.reportDamage(seg.path, err)
			segs = segs[i+1:]
			break
		}
	}
	v.replace(segs, skip)
	return segs
}

// replace replaces the contents of v with the sealed segments in segs. The map skipped holds the segments
// that the caller did not verify, because they were already in v. A concurrent Log.Check may since have found
// damage in such a segment and removed it from v. replace does not add that segment back.
func (v *verifiedSet) replace(segs []*segment, skipped map[*segment]bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	verified := map[*segment]bool{}
	for _, seg := range segs {
		if seg.sealed && (v.segs[seg] || !skipped[seg]) {
			verified[seg] = true
		}
	}
	v.segs = verified
}

func (v *verifiedSet) remove(seg *segment) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.segs, seg)
}
