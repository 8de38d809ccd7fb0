package vector

import (
	"container/list"
	"fmt"
	"os"
	"sync"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// openFiles limits the number of open vectors.bin files, because there may be any
// number of collections. The most recently written ones stay open; others are reopened
// when they are written.
type openFiles struct {
	limit int

	mu sync.Mutex // guards the fields below, as well as file.open, file.busy and file.element
	// files lists each open *file, most recently used last.
	files  list.List
	buffer []byte // an empty write buffer that no file uses
}

// swapBuffer keeps b as the spare write buffer. It returns the previous spare buffer, which may be nil.
func (o *openFiles) swapBuffer(b []byte) []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.buffer, b = b, o.buffer
	return b
}

// acquire returns the open file, which stays open until release. Only one goroutine at
// a time may acquire a file.
func (o *openFiles) acquire(f *file) (*os.File, error) {
	return durable.Await(func() (*os.File, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if f.open != nil {
			o.files.MoveToBack(f.element)
			f.busy = true
			return f.open, nil
		}
		if err := o.shrink(o.limit - 1); err != nil {
			return nil, err
		}
		opened, err := f.reopen()
		// The process is out of file descriptors, so close another collection's file and retry.
		if durable.OutOfFiles(err) {
			if err := o.shrink(o.files.Len() - 1); err != nil {
				return nil, err
			}
			opened, err = f.reopen()
		}
		if err != nil {
			return nil, err
		}
		f.open, f.busy, f.element = opened, true, o.files.PushBack(f)
		return opened, nil
	})
}

// release ends the use of a file.
func (o *openFiles) release(f *file) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f.busy = false
}

// shrink closes unused files until at most limit are open, if possible.
func (o *openFiles) shrink(limit int) error {
	for at := o.files.Front(); at != nil && o.files.Len() > max(limit, 0); {
		f := at.Value.(*file)
		at = at.Next()
		if f.busy {
			continue
		}
		if err := o.remove(f); err != nil {
			return err
		}
	}
	return nil
}

func (o *openFiles) remove(f *file) error {
	o.files.Remove(f.element)
	opened := f.open
	f.open, f.busy, f.element = nil, false, nil
	if err := opened.Close(); err != nil {
		return fmt.Errorf("close a file of vectors: %w", err)
	}
	return nil
}

// close closes a file if it is open.
func (o *openFiles) close(f *file) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f.open == nil {
		return nil
	}
	return o.remove(f)
}
