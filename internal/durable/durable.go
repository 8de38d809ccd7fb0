// Package durable makes files durable.
package durable

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Tmp is the extension of incomplete files. After a crash, remove those that remain.
const Tmp = ".tmp"

// File is an *os.File, or something that embeds one.
type File interface {
	Name() string
	Fd() uintptr
	Sync() error
}

// bufferBytes is modest, because most files are tiny and large writes bypass the buffer.
const bufferBytes = 64 << 10

// FlushStep is after how many bytes data is sent to the disk. Otherwise the final fsync of
// a large file would block those of other files.
const FlushStep = 4 << 20

// Write creates the file at path with the data that fill writes, atomically and
// durably.
func Write(path string, fill func(io.Writer) error) error { return WriteBy(os.Rename, path, fill) }

// WriteBy is Write with another function to rename the file, which may return an error
// instead.
func WriteBy(rename func(from, to string) error, path string, fill func(io.Writer) error) error {
	dir := filepath.Dir(path)
	f, err := Await(func() (*os.File, error) { return os.CreateTemp(dir, filepath.Base(path)+".*"+Tmp) })
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // after a success there is nothing to remove
	w := bufio.NewWriterSize(Steady(f), bufferBytes)
	err = fill(w)
	if err == nil {
		err = w.Flush()
	}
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

// Steady returns a writer for an empty file that sends what was written to the disk in steps.
func Steady(f *os.File) io.Writer { return &steadyWriter{f: f} }

type steadyWriter struct {
	f                *os.File
	written, flushed int64
}

func (s *steadyWriter) Write(b []byte) (int, error) {
	n, err := s.f.Write(b)
	s.written += int64(n)
	if err == nil && s.written-s.flushed >= FlushStep {
		err = WriteBack(s.f, s.written)
		s.flushed = s.written
	}
	return n, err
}

// SyncDir makes the names in dir durable.
func SyncDir(dir string) error {
	d, err := Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// MkdirAll is os.MkdirAll, and makes the names of the directories that it creates durable.
func MkdirAll(path string, perm os.FileMode) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) || parent == path {
		return os.MkdirAll(path, perm) // it fails unless this is a directory
	}
	if err := MkdirAll(parent, perm); err != nil {
		return err
	}
	if err := os.MkdirAll(path, perm); err != nil {
		return err
	}
	return SyncDir(parent)
}
