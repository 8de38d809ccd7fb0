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

// An incremental snapshot writes only the keys that have changed since the previous snapshot. They go to a
// new file, called a run, and the snapshot shares the older runs with earlier snapshots. From time to time,
// a run with all keys replaces the older runs.
//
// A snapshot that is not incremental is called whole, and stores all keys in its own blocks. Older releases
// can read whole snapshots, so these are used for other nodes and for backups.

// runFile describes a run: a file with the key-value items that one incremental snapshot has written.
type runFile struct {
	id    uint64
	size  int64  // the size of the file in bytes
	items int64  // the uncompressed size of the items in bytes
	sum   uint64 // the chained checksum at the end of the file
}

// runs manages the run files, in which incremental snapshots store the key-value items. Snapshots share
// these files through hard links.
type runs struct {
	dir        string // the directory of the run files; empty if runs are disabled
	checkSpace func(bytes int64, frees bool) error
	// minBytes is the total size of the items below which incremental snapshots are not worthwhile.
	minBytes int64

	writing sync.Mutex // held while files are written or removed, and locked before mu

	mu       sync.Mutex // guards the fields below; changing them also requires the lock runs.writing
	progress state.Progress
	files    []runFile // oldest first
	ratio    float64   // compressed size divided by uncompressed size
}

func (r *runs) path(file runFile) string {
	return filepath.Join(r.dir, fmt.Sprintf("%016x.run", file.id))
}

// restoredRuns returns the manager of the run files for a store that was restored from the given files. It
// copies its settings from the previous manager, old. Later snapshots reuse the files only if all of them
// are present in old.dir.
func restoredRuns(old *runs, files []runFile, ratio float64) *runs {
	r := &runs{dir: old.dir, checkSpace: old.checkSpace, minBytes: old.minBytes, ratio: ratio}
	items := make([]int64, 0, len(files))
	for _, file := range files {
		if info, err := os.Stat(r.path(file)); err != nil || info.Size() != file.size {
			return r
		}
		items = append(items, file.items)
	}
	if len(files) > 0 {
		r.files, r.progress = files, state.Restored(items)
	}
	return r
}

// cost estimates how many bytes the next snapshot will write, and reports whether it should be a full
// snapshot rather than an incremental one. The first argument describes the key-value store. The second is
// the size in bytes of additional data, which is assumed to compress by the same ratio.
func (r *runs) cost(size state.Size, others int64) (bytes int64, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	others += size.Deleted
	if r.dir == "" || size.Items < r.minBytes {
		return r.packed(size.Items + others), true
	}
	// Add a fraction of the total size, because all items are visited to find the changes.
	return r.packed(r.progress.Pending(size) + size.Items/16 + others), false
}

// packed estimates the compressed size of the given number of bytes. It is called with r.mu or r.writing
// held.
func (r *runs) packed(bytes int64) int64 { return int64(r.ratio * float64(bytes)) }

// recordRatio stores the compression ratio of b for later estimates.
func (r *runs) recordRatio(b *blockWriter) {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.set(r.files, r.progress, b.ratio(r.ratio))
}

// set replaces the fields that r.mu guards. It is called with r.writing held.
func (r *runs) set(files []runFile, progress state.Progress, ratio float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files, r.progress, r.ratio = files, progress, ratio
}

// add writes a new run file from z, and returns all current run files. The files exist at least until the
// next call.
func (r *runs) add(z *state.Frozen) ([]runFile, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return nil, err
	}
	if err := r.checkSpace(r.packed(r.progress.Pending(z.Size())), true); err != nil {
		return nil, err
	}
	file := runFile{id: rand.Uint64()}
	var after state.Progress
	var kept int
	var ratio float64
	err := durable.Write(r.path(file), func(w io.Writer) error {
		blocks, err := newBlockWriter(w, versionRuns)
		if err == nil {
			after, kept, err = z.EncodeRun(r.progress, blocks.write)
		}
		if err == nil {
			err = blocks.end()
		}
		if err == nil {
			file.size, file.items, file.sum, ratio = blocks.size, blocks.content, blocks.sum, blocks.ratio(r.ratio)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r.set(append(slices.Clone(r.files[:kept]), file), after, ratio)
	return r.files, r.removeUnused()
}

// dropIfWasteful removes the files that incremental snapshots share, if the store is too small to benefit
// from incremental snapshots or the disk is nearly full. It is called after a full snapshot.
func (r *runs) dropIfWasteful(size state.Size) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	var bytes int64
	for _, file := range r.files {
		bytes += file.size
	}
	if size.Items < r.minBytes || r.checkSpace(bytes, false) != nil {
		r.set(nil, state.Progress{}, r.ratio)
	}
	return r.removeUnused()
}

// removeUnused removes the files that are not in r.files. It is called with r.writing held.
func (r *runs) removeUnused() error {
	entries, err := durable.ReadDir(r.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		path := filepath.Join(r.dir, e.Name())
		if !slices.ContainsFunc(r.files, func(file runFile) bool { return r.path(file) == path }) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// attach opens each of the run files and passes it to the attach callback.
func (r *runs) attach(files []runFile, attach func(f *os.File, size int64) error) error {
	for _, file := range files {
		f, err := durable.Open(r.path(file))
		if err != nil {
			return err
		}
		if err := errors.Join(attach(f, file.size), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func appendRuns(dst []byte, files []runFile) []byte {
	dst = record.AppendUint(dst, uint64(len(files)))
	for _, file := range files {
		dst = record.AppendUint(dst, file.id)
		dst = record.AppendUint(dst, uint64(file.size))
		dst = record.AppendUint(dst, uint64(file.items))
		dst = record.AppendUint(dst, file.sum)
	}
	return dst
}

func readRuns(r *record.Reader) (files []runFile) {
	for range r.Count("snapshot runs") {
		files = append(files, runFile{
			id: r.Uint("run id"), size: int64(min(r.Uint("run size"), 1<<62)),
			items: int64(min(r.Uint("run items"), 1<<62)), sum: r.Uint("run sum"),
		})
		if r.Failed() {
			break
		}
	}
	return files
}

// receive reads the items of one file of an incremental snapshot into b. If that file is not in r.dir, as
// when a backup is restored, receive also saves it there, so that the next snapshot need not write these
// items again.
func (r *runs) receive(from io.Reader, file runFile, b *state.Builder) error {
	read := func(from io.Reader) error { return readRun(from, file, b) }
	if _, err := os.Stat(r.path(file)); r.dir == "" || err == nil || r.checkSpace(file.size, false) != nil {
		return read(from)
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	return durable.Write(r.path(file), func(w io.Writer) error { return read(io.TeeReader(from, w)) })
}

// readRun reads the key-value items of one file of an incremental snapshot into b.
func readRun(r io.Reader, file runFile, b *state.Builder) error {
	blocks, err := newBlockReader(r)
	if err != nil {
		return err
	}
	defer blocks.close()
	b.NextRun()
	if err := blocks.each(b.Add); err != nil {
		return err
	}
	if blocks.sum != file.sum {
		return corrupt("the checksum of a run file does not match the header")
	}
	return nil
}
