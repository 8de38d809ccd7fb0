package durable

import "io"

// Linker is an optional interface for a reader whose content is several files, one after the other. It lets the
// caller hard-link such a file instead of copying it.
type Linker interface {
	// Link checks whether the next bytes of the reader, of the given size, are exactly the content of one
	// file. If so, it creates a hard link to that file at path. It reports whether it did. The caller must
	// still read these bytes, because reading verifies them.
	Link(path string, size int64) bool
}

// Link calls r.Link if r is a Linker. Otherwise it returns false.
func Link(r io.Reader, path string, size int64) bool {
	l, ok := r.(Linker)
	return ok && l.Link(path, size)
}

// Receive creates the file at path from the next size bytes of r. It also passes these bytes to the read
// callback, which need not consume them all. If r is a Linker, the file may be a hard link that takes no
// additional disk space.
func Receive(path string, r io.Reader, size int64, read func(io.Reader) error) error {
	part := &io.LimitedReader{R: r, N: size}
	all := func(r io.Reader) error {
		err := read(r)
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if err == nil && part.N > 0 {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	if Link(r, path, size) {
		return all(part)
	}
	return Write(path, func(w io.Writer) error { return all(io.TeeReader(part, w)) })
}
