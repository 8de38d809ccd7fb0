package durable

import (
	"io"
	"os"
)

// When a write extends a file, XFS reserves up to twice the size of the file after its end. It keeps that space for
// minutes, and does not report it as free, so a node would refuse writes on a disk that has room. XFS reserves nothing
// if the range of the write is already allocated. Code that appends to a large file therefore calls Allocate first.

// allocationStep is the unit in which an Allocation grows.
const allocationStep = 256 << 10

// An Allocation tracks the allocated part of one file that grows by small writes. The zero value is ready for use.
type Allocation struct{ end int64 }

// Extend is like Allocate, but leaves small files alone and rounds the range up. The file therefore does not become
// fragmented, and most writes need no call of Allocate, which takes a round trip on a network file system.
func (a *Allocation) Extend(f File, offset, length int64) {
	if end := offset + length; end >= max(a.end, allocationStep) {
		a.end = (end/allocationStep + 1) * allocationStep
		Allocate(f, offset, a.end-offset)
	}
}

// Appender returns a writer that appends to f, which has the given size. It extends an Allocation before each write.
func Appender(f *os.File, size int64) io.Writer { return &appender{f: f, size: size} }

type appender struct {
	f          *os.File
	size       int64
	allocation Allocation
}

func (a *appender) Write(b []byte) (int, error) {
	a.allocation.Extend(a.f, a.size, int64(len(b)))
	n, err := a.f.WriteAt(b, a.size)
	a.size += int64(n)
	return n, err
}
