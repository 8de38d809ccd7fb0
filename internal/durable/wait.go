package durable

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// The functions in this file retry while the process or the machine has too many open files. That condition
// says nothing about the disk or the data, and ends when other files are closed. While a log entry is being
// applied, the only alternative to waiting would be to stop the node.
const (
	longestWait = time.Minute // the time after which Retry gives up
	waitPause   = 10 * time.Millisecond
)

// Open is like os.Open, but retries while there are too many open files.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY, 0) }

// OpenFile is like os.OpenFile, but retries while there are too many open files.
func OpenFile(path string, flag int, perm os.FileMode) (*os.File, error) {
	return Await(func() (*os.File, error) { return os.OpenFile(path, flag, perm) })
}

// ReadDir is like os.ReadDir, but retries while there are too many open files.
func ReadDir(path string) ([]os.DirEntry, error) {
	return Await(func() ([]os.DirEntry, error) { return os.ReadDir(path) })
}

// RemoveAll is like os.RemoveAll, which has to open directories, but retries while there are too many open
// files.
func RemoveAll(path string) error {
	return Retry(func() error { return os.RemoveAll(path) })
}

// Await is like Retry, but for a function that also returns a value.
func Await[T any](open func() (T, error)) (opened T, err error) {
	err = Retry(func() error {
		opened, err = open()
		return err
	})
	return opened, err
}

// Retry calls the given function, and repeats the call for up to a minute while it fails because of too
// many open files.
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
