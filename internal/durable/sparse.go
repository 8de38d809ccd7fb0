package durable

import (
	"bytes"
	"io"
	"os"
)

// holeBytes is the size and the alignment of the runs of zeros that become holes.
const holeBytes = 4096

// Sparse is like Steady, but skips blocks of zeros, which then take no disk space. Writing the zeros and punching
// them afterwards would not do, because a copy-on-write file system keeps an extent while any part of it is in use.
func Sparse(f *os.File) io.Writer { return &sparseWriter{steadyWriter{f: f}} }

type sparseWriter struct{ steady steadyWriter }

func (s *sparseWriter) Write(b []byte) (n int, err error) {
	for n < len(b) {
		size, hole := nextExtent(b[n:], s.steady.written)
		if hole {
			err = s.skip(int64(size))
		} else {
			_, err = s.steady.Write(b[n : n+size])
		}
		if err != nil {
			return n, err
		}
		n += size
	}
	return n, nil
}

// skip extends the file by a hole.
func (s *sparseWriter) skip(size int64) error {
	s.steady.written += size
	if err := s.steady.f.Truncate(s.steady.written); err != nil {
		return err
	}
	_, err := s.steady.f.Seek(size, io.SeekCurrent)
	return err
}

// nextExtent returns the size of the hole or the data with which b begins. offset is the position of b in its file.
func nextExtent(b []byte, offset int64) (size int, hole bool) {
	var zeros [holeBytes]byte
	for size < len(b) {
		rest := holeBytes - int((offset+int64(size))%holeBytes)
		block := b[size:min(size+rest, len(b))]
		empty := bytes.Equal(block, zeros[:])
		if size > 0 && empty != hole {
			break
		}
		size += len(block)
		hole = empty
	}
	return size, hole
}
