package archive

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"slices"
)

// A splitter splits the files of one backup into chunks.
type splitter struct {
	outline *outline
	r       *bufio.Reader
	err     error // the error that follows the buffered bytes of r
}

// newSplitter returns a splitter that keeps the boundaries of the given chunks of the previous backup.
func newSplitter(previous []oldChunk) *splitter {
	return &splitter{outline: newOutline(newChunker(), previous), r: bufio.NewReaderSize(nil, 2*lookahead)}
}

// A piece is a chunk of a new backup.
type piece struct {
	data     []byte
	boundary uint64 // the rolling hash at the end of data
	similar  string // the SHA-256 of the previous backup's chunk that data probably resembles, or ""
}

// begin starts the next file.
func (s *splitter) begin(content io.Reader) {
	s.r.Reset(content)
	s.err = nil
}

// next returns the next chunk of the file, reusing buf if it is large enough. It returns io.EOF after the last chunk.
// It returns a read error only after the complete chunks before it, which the next attempt need not store again.
func (s *splitter) next(buf []byte) (p piece, err error) {
	if s.err == nil {
		_, s.err = s.r.Peek(lookahead)
	}
	ahead, err := s.r.Peek(min(s.r.Buffered(), lookahead))
	if err != nil || len(ahead) == 0 || len(ahead) < maxChunk && !errors.Is(s.err, io.EOF) {
		return p, cmp.Or(err, s.err)
	}
	var size int
	size, p.boundary, p.similar = s.outline.cut(ahead)
	p.data = slices.Grow(buf[:0], size)[:size]
	_, err = io.ReadFull(s.r, p.data)
	return p, err
}
