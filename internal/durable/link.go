package durable

import "io"

// Linker is a reader of files that follow one another.
type Linker interface {
	// Link makes a hard link at path to the next file, if that is what the next size bytes are.
	// They must still be read, which verifies them.
	Link(path string, size int64) bool
}

// Link calls the method of r, if it has one.
func Link(r io.Reader, path string, size int64) bool {
	l, ok := r.(Linker)
	return ok && l.Link(path, size)
}

// Receive creates the file at path with the next size bytes of r. Meanwhile it passes them to
// read, which need not read all. If r is a Linker, this may cost no disk space.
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
