package durable

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// These functions wait if the process or the machine has too many open files. That is
// not an error of the disk or the data, and ends when other files are closed. While an
// entry is applied, the only alternative would be to stop the node.
const (
	longestWait = time.Minute // after this, the error is returned
	waitPause   = 10 * time.Millisecond
)

// Open is like os.Open, but waits.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY, 0) }

// OpenFile is like os.OpenFile, but waits.
func OpenFile(path string, flag int, perm os.FileMode) (*os.File, error) {
	return Await(func() (*os.File, error) { return os.OpenFile(path, flag, perm) })
}

// ReadDir is like os.ReadDir, but waits.
func ReadDir(path string) ([]os.DirEntry, error) {
	return Await(func() ([]os.DirEntry, error) { return os.ReadDir(path) })
}

// RemoveAll is like os.RemoveAll, but waits, because it opens directories.
func RemoveAll(path string) error {
	return Retry(func() error { return os.RemoveAll(path) })
}

// Await is Retry for a function that returns a value.
func Await[T any](open func() (T, error)) (opened T, err error) {
	err = Retry(func() error {
		opened, err = open()
		return err
	})
	return opened, err
}

// Retry repeats do while it fails because of too many open files.
func Retry(do func() error) error {
	began := time.Now()
	for {
		err := do()
		if !OutOfFiles(err) || time.Since(began) > longestWait {
			return err
		}
		time.Sleep(waitPause)
	}
}

// OutOfFiles reports whether err means that this process or machine has too many open
// files.
func OutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
