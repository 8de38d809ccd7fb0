package durable

import (
	"io"
	"os"
)

// When a write extends a file, XFS reserves up to twice the size of the file after its end. It keeps that space for
// minutes, and does not report it as free, so a node would refuse writes on a disk that has room. XFS reserves nothing
// if the range of the write is already allocated. Code that appends to a large file therefore calls Allocate first.

// allocationStep is the unit in which AllocateAhead allocates.
const allocationStep = 256 << 10

// AllocateAhead is like Allocate for a file that grows by small writes. It rounds the range up, so that the file does
// not become fragmented, and it leaves small files alone.
func AllocateAhead(f *os.File, offset, length int64) {
	if steps := (offset + length) / allocationStep; steps > 0 {
		Allocate(f, offset, (steps+1)*allocationStep-offset)
	}
}

// Appender returns a writer that appends to f, which has the given size. It calls AllocateAhead before each write.
func Appender(f *os.File, size int64) io.Writer { return &appender{f: f, size: size} }

type appender struct {
	f    *os.File
	size int64
}

func (a *appender) Write(b []byte) (int, error) {
	AllocateAhead(a.f, a.size, int64(len(b)))
	n, err := a.f.WriteAt(b, a.size)
	a.size += int64(n)
	return n, err
}
