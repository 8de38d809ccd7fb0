// Package durable writes files so that they survive a crash, either completely or not at all.
package durable

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Tmp is the extension of files that are still being written. Callers should remove any such files left by
// a crash.
const Tmp = ".tmp"

// File is an *os.File, or something that embeds one.
type File interface {
	Name() string
	Fd() uintptr
	Sync() error
}

// bufferBytes is the size of the write buffer. It is modest, because most files are tiny and large writes
// bypass the buffer.
const bufferBytes = 64 << 10

// FlushStep is the number of written bytes after which writeback to the disk is started. Without these
// steps, the final fsync of a large file would block the fsyncs of other files.
const FlushStep = 4 << 20

// Write atomically and durably creates the file at path. The fill callback writes its content.
func Write(path string, fill func(io.Writer) error) error { return WriteBy(os.Rename, path, fill) }

// WriteBy is like Write, but calls rename instead of os.Rename to move the finished file into place. rename
// can cancel the write by returning an error.
func WriteBy(rename func(from, to string) error, path string, fill func(io.Writer) error) error {
	return create(rename, path, func(f *os.File) error {
		w := bufio.NewWriterSize(Steady(f), bufferBytes)
		if err := fill(w); err != nil {
			return err
		}
		return w.Flush()
	})
}

// WriteSparse is like Write for the content b, in which blocks of zeros take no disk space.
func WriteSparse(path string, b []byte) error {
	return create(os.Rename, path, func(f *os.File) error {
		_, err := Sparse(f).Write(b)
		return err
	})
}

func create(rename func(from, to string) error, path string, fill func(*os.File) error) error {
	dir := filepath.Dir(path)
	f, err := Await(func() (*os.File, error) { return os.CreateTemp(dir, filepath.Base(path)+".*"+Tmp) })
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // After a successful rename, there is nothing left to remove.
	err = fill(f)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(dir)
}

// Steady returns a writer for the empty file f that starts writeback to the disk after every FlushStep
// bytes.
func Steady(f *os.File) io.Writer { return &steadyWriter{f: f} }

type steadyWriter struct {
	f                *os.File
	written, flushed int64
}

func (s *steadyWriter) Write(b []byte) (int, error) {
	Allocate(s.f, s.written, int64(len(b)))
	n, err := s.f.Write(b)
	s.written += int64(n)
	if err == nil && s.written-s.flushed >= FlushStep {
		err = WriteBack(s.f, s.written)
		s.flushed = s.written
	}
	return n, err
}

// SyncDir fsyncs dir, which makes its directory entries durable.
func SyncDir(dir string) error {
	d, err := Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// MkdirAll is like os.MkdirAll, but also fsyncs the parent of each directory that it creates.
func MkdirAll(path string, perm os.FileMode) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) || parent == path {
		return os.MkdirAll(path, perm) // There is nothing to create, but this fails if path is not a directory.
	}
	if err := MkdirAll(parent, perm); err != nil {
		return err
	}
	if err := os.MkdirAll(path, perm); err != nil {
		return err
	}
	return SyncDir(parent)
}
