package event

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Check reads all events in files and verifies their checksums, so that damage is found
// before somebody needs them. It reports damage to Config.Damaged. After each block or
// so, it calls rest, which may block and whose error ends the check. It is safe for
// concurrent use with all methods of the log.
func (l *Log) Check(rest func() error) error {
	v := l.view.Load()
	for _, seg := range v.segs {
		var ended error
		err := seg.check(func() error {
			ended = rest()
			return ended
		})
		if ended != nil {
			return ended
		}
		// A segment that was removed or truncated meanwhile, or has grown, is not damaged.
		if err != nil && slices.Contains(l.view.Load().segs, seg) {
			l.mu.Lock()
			delete(l.intact, seg)
			l.mu.Unlock()
			l.corrupt(seg.path, err)
		}
	}
	return nil
}

// check verifies the blocks of a segment as they are in the file, without decoding them. It
// calls rest after each block and returns its error.
func (s *segment) check(rest func() error) error {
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
			err = rest()
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corruptf("the file ends too early")
	}
	return err
}

// checkEnds verifies the header, and the index if there is one.
func (s *segment) checkEnds(file *os.File) error {
	header := make([]byte, headerSize)
	if _, err := file.ReadAt(header, 0); err != nil {
		return err
	}
	if !bytes.Equal(header, appendHeader(nil, segmentMagic, s.first, s.chain)) {
		return corruptf("segment header")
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
		return corruptf("segment index")
	}
	return nil
}
