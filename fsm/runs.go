package fsm

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// A snapshot of many keys does not write all of them. It writes those that were written
// since the last one to a file of their own, a run, and shares the runs of earlier
// snapshots. From time to time a run has all keys, and replaces the others. A snapshot
// without runs has the keys in its own blocks. Every version can read that, so it is what
// other nodes and backups get.

// run is a file with blocks of items.
type run struct {
	id    uint64
	size  int64  // of the file
	items int64  // bytes of its items, uncompressed
	sum   uint64 // of its last block
}

// runs has the runs of one state. They are hard links to those in the snapshots.
type runs struct {
	dir  string // empty = there are none
	room func(bytes int64, frees bool) error
	from int64 // size of all keys from which on runs are worth it

	writing sync.Mutex // held while files are written or removed, and locked before mu

	mu       sync.Mutex // guards what follows, which only changes with both locks held
	progress state.Progress
	files    []run   // oldest first
	ratio    float64 // of the size of a block to its content
}

func (r *runs) path(one run) string { return filepath.Join(r.dir, fmt.Sprintf("%016x.run", one.id)) }

// restoredRuns returns the runs of a state that was restored from files. They are of no use
// unless all of them are in dir.
func restoredRuns(old *runs, files []run, ratio float64) *runs {
	r := &runs{dir: old.dir, room: old.room, from: old.from, ratio: ratio}
	items := make([]int64, 0, len(files))
	for _, one := range files {
		if info, err := os.Stat(r.path(one)); err != nil || info.Size() != one.size {
			return r
		}
		items = append(items, one.items)
	}
	if len(files) > 0 {
		r.files, r.progress = files, state.Restored(items)
	}
	return r
}

// cost returns about how many bytes the next snapshot writes for a state and for others that
// are compressed like it, and whether it should have all items.
func (r *runs) cost(size state.Size, others int64) (bytes int64, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	others += size.Deleted
	if r.dir == "" || size.Items < r.from {
		return r.packed(size.Items + others), true
	}
	// All items are visited to find what has changed.
	return r.packed(r.progress.Pending(size) + size.Items/16 + others), false
}

// packed returns the size of bytes after compression. It is called with a lock held.
func (r *runs) packed(bytes int64) int64 { return int64(r.ratio * float64(bytes)) }

// note remembers how well blocks were compressed.
func (r *runs) note(b *blockWriter) {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.set(r.files, r.progress, b.ratio(r.ratio))
}

// set is called with writing held.
func (r *runs) set(files []run, progress state.Progress, ratio float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files, r.progress, r.ratio = files, progress, ratio
}

// add writes the next run of z, and returns all runs. They exist until the next call.
func (r *runs) add(z *state.Frozen) ([]run, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return nil, err
	}
	if err := r.room(r.packed(r.progress.Pending(z.Size())), true); err != nil {
		return nil, err
	}
	one := run{id: rand.Uint64()}
	var after state.Progress
	var kept int
	var ratio float64
	err := durable.Write(r.path(one), func(w io.Writer) error {
		blocks, err := newBlockWriter(w, runVersion)
		if err == nil {
			after, kept, err = z.EncodeRun(r.progress, blocks.write)
		}
		if err == nil {
			err = blocks.end()
		}
		if err == nil {
			one.size, one.items, one.sum, ratio = blocks.size, blocks.content, blocks.sum, blocks.ratio(r.ratio)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r.set(append(slices.Clone(r.files[:kept]), one), after, ratio)
	return r.files, r.tidy()
}

// spare removes all runs if they are not worth it, or take the last room on the disk. It is
// called after a snapshot that does not need them.
func (r *runs) spare(size state.Size) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	var bytes int64
	for _, one := range r.files {
		bytes += one.size
	}
	if size.Items < r.from || r.room(bytes, false) != nil {
		r.set(nil, state.Progress{}, r.ratio)
	}
	return r.tidy()
}

// tidy removes all other files. It is called with writing held.
func (r *runs) tidy() error {
	entries, err := durable.ReadDir(r.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		path := filepath.Join(r.dir, e.Name())
		if !slices.ContainsFunc(r.files, func(one run) bool { return r.path(one) == path }) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// attach attaches the files of runs.
func (r *runs) attach(files []run, attach func(f *os.File, size int64) error) error {
	for _, one := range files {
		f, err := durable.Open(r.path(one))
		if err != nil {
			return err
		}
		if err := errors.Join(attach(f, one.size), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func appendRuns(dst []byte, files []run) []byte {
	dst = record.AppendUint(dst, uint64(len(files)))
	for _, one := range files {
		dst = record.AppendUint(dst, one.id)
		dst = record.AppendUint(dst, uint64(one.size))
		dst = record.AppendUint(dst, uint64(one.items))
		dst = record.AppendUint(dst, one.sum)
	}
	return dst
}

func readRuns(r *record.Reader) (files []run) {
	for range r.Count("snapshot runs") {
		files = append(files, run{
			id: r.Uint("run id"), size: int64(min(r.Uint("run size"), 1<<62)),
			items: int64(min(r.Uint("run items"), 1<<62)), sum: r.Uint("run sum"),
		})
		if r.Failed() {
			break
		}
	}
	return files
}

// receive reads the items of a run. It keeps a run that it does not have, as one from a backup,
// so that the next snapshot need not write these items.
func (r *runs) receive(from io.Reader, one run, b *state.Builder) error {
	read := func(from io.Reader) error { return readRun(from, one, b) }
	if _, err := os.Stat(r.path(one)); r.dir == "" || err == nil || r.room(one.size, false) != nil {
		return read(from)
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	return durable.Write(r.path(one), func(w io.Writer) error { return read(io.TeeReader(from, w)) })
}

// readRun reads the items of a run.
func readRun(r io.Reader, one run, b *state.Builder) error {
	blocks, err := newBlockReader(r)
	if err != nil {
		return err
	}
	defer blocks.close()
	b.NextRun()
	if err := blocks.each(b.Add); err != nil {
		return err
	}
	if blocks.sum != one.sum {
		return corrupt("another run")
	}
	return nil
}
