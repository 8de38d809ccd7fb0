package fsm

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

// An incremental snapshot writes only the keys that have changed since the previous snapshot. They go to new files,
// called runs, and the snapshot shares the older runs with earlier snapshots. From time to time, all keys are written
// again. If the disk has no room for that, each snapshot rewrites a few runs instead (runupdate.go).
//
// A snapshot that is not incremental is called whole, and stores all keys in its own blocks. It has no deleted data,
// so it is preferred for other nodes and for backups.

// runsPerThreshold is Config.IncrementalBytes divided by the size at which a run is complete.
const runsPerThreshold = 16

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
	dir   string // the directory of the run files; empty if runs are disabled
	space *space.Account
	// minBytes is the total size of the items below which incremental snapshots are not worthwhile.
	minBytes int64

	writing sync.Mutex // held while files are written or removed, and locked before mu

	mu sync.Mutex // guards the fields below; changing runSet also requires the lock runs.writing
	runSet
	size    state.Size  // the size of the store after the last entry
	others  int64       // the size of the other tables that each snapshot writes in full
	claimed *state.Size // the size of the store in the snapshot that has claimed space for its runs, or nil
}

// runSet is the outcome of the last snapshot.
type runSet struct {
	progress state.Progress
	files    []runFile // the files of progress.Runs
	ratio    float64   // compressed size divided by uncompressed size
	measured int64     // the value of state.Size.Written when ratio was measured
	waste    int64     // the bytes that further thorough snapshots could free
}

func (r *runs) path(file runFile) string {
	return filepath.Join(r.dir, fmt.Sprintf("%016x.run", file.id))
}

// runBytes returns the size of the items at which a run is complete.
func (r *runs) runBytes() int64 { return max(r.minBytes/runsPerThreshold, 16<<10) }

// observe records the sizes of the key-value store and of the idempotency table.
func (r *runs) observe(size state.Size, idempotency int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size, r.others = size, size.Deleted+idempotency
}

// cost estimates how many bytes the next snapshot will write if disk space is no concern, and reports whether it
// should be a full snapshot rather than an incremental one.
func (r *runs) cost() (bytes int64, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dir == "" || r.size.Items < r.minBytes {
		return r.packed(r.size.Items + r.others), true
	}
	_, pending := r.progress.Plan(r.size)
	// Add a fraction of the total size, because all items are visited to find the changes.
	return r.packed(pending + r.size.Items/16 + r.others), false
}

// keySpace describes the disk space of the key-value store in snapshots.
type keySpace struct {
	all    int64 // the likely size of all items
	most   int64 // the size of all items if those that no snapshot has seen do not compress
	owed   int64 // the part of most that the next snapshot must write
	others int64 // the likely size of the tables that each snapshot writes in full
	waste  int64 // see runSet.waste
}

func (r *runs) usage() keySpace {
	r.mu.Lock()
	defer r.mu.Unlock()
	atMost := func(bytes int64) int64 {
		unseen := min(bytes, max(r.size.Written-r.measured, 0))
		return unseen + r.packed(bytes-unseen)
	}
	changed := r.progress.Changed(r.size)
	if r.claimed != nil {
		changed = min(r.size.Written-r.claimed.Written, r.size.Items)
	}
	return keySpace{
		all: r.packed(r.size.Items), most: atMost(r.size.Items), owed: atMost(max(changed, 0)),
		others: r.packed(r.others), waste: r.waste,
	}
}

// packed estimates the compressed size of the given number of bytes. It is called with r.mu or r.writing
// held.
func (r *runs) packed(bytes int64) int64 { return int64(r.ratio * float64(bytes)) }

// set replaces the runs, and removes the files that are no longer used. It is called with r.writing held.
func (r *runs) set(s runSet) error {
	r.mu.Lock()
	r.runSet, r.claimed = s, nil
	r.mu.Unlock()
	return r.removeUnused()
}

// wroteWhole is called after a whole snapshot has written the items to b. It removes the runs if the store is too
// small to benefit from incremental snapshots.
func (r *runs) wroteWhole(size state.Size, b *blockWriter) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	s := r.runSet
	if size.Items < r.minBytes {
		s = runSet{}
	}
	s.ratio, s.measured, s.waste = b.ratio(r.ratio), size.Written, 0
	return r.set(s)
}

// keepOnly forgets the runs, and removes all files except the given files of a snapshot that is being restored.
func (r *runs) keepOnly(files []runFile) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	return r.set(runSet{files: files, ratio: r.ratio})
}

// restored adopts the runs of a restored snapshot. Later snapshots reuse them only if all files are present.
func (r *runs) restored(s runSet) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	for _, file := range s.files {
		if info, err := os.Stat(r.path(file)); err != nil || info.Size() != file.size {
			return r.set(runSet{ratio: s.ratio})
		}
	}
	return r.set(s)
}

// removeUnused removes the files that are not in r.files. It is called with r.writing held.
func (r *runs) removeUnused() error {
	entries, err := durable.ReadDir(r.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	used := make(map[string]bool, len(r.files))
	for _, file := range r.files {
		used[r.path(file)] = true
	}
	for _, e := range entries {
		path := filepath.Join(r.dir, e.Name())
		if !used[path] {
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

// writeMasks writes a block for each run that has items marked as dead. The block has the position of the run and its
// state.Mask.
func writeMasks(blocks *blockWriter, runs []state.Run) error {
	for i, run := range runs {
		if len(run.Dead) == 0 {
			continue
		}
		if err := blocks.write(record.AppendBytes(record.AppendUint(nil, uint64(i)), []byte(run.Dead))); err != nil {
			return err
		}
	}
	return nil
}

// readMasks reads the remaining blocks, and returns the masks of the given number of runs.
func readMasks(blocks *blockReader, runs int) ([]state.Mask, error) {
	masks := make([]state.Mask, runs)
	for {
		block, err := blocks.next()
		if errors.Is(err, io.EOF) {
			return masks, nil
		}
		if err != nil {
			return nil, err
		}
		r := record.NewReader(block)
		i, mask := r.Uint("position of a run"), r.Bytes("dead items")
		if err := r.Done("dead items of a run"); err != nil {
			return nil, err
		}
		if i >= uint64(runs) {
			return nil, corrupt("dead items of an unknown run")
		}
		masks[i] = slices.Clone(mask)
	}
}

// receive reads the items of one file of an incremental snapshot into b. If that file is not in r.dir, receive also
// links or copies it there, so that the next snapshot need not write these items again.
func (r *runs) receive(from io.Reader, file runFile, b *state.Builder) error {
	read := func(from io.Reader) error { return readRun(from, file, b.Add) }
	if _, err := os.Stat(r.path(file)); r.dir == "" || err == nil {
		return read(from)
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	if durable.Link(from, r.path(file), file.size) {
		if err := read(from); err != nil {
			return errors.Join(err, os.Remove(r.path(file)))
		}
		return nil
	}
	if r.space.Check(file.size, true) != nil {
		return read(from)
	}
	return durable.Write(r.path(file), func(w io.Writer) error { return read(io.TeeReader(from, w)) })
}

// readRun passes each block of a run file to visit, together with its items.
func readRun(r io.Reader, file runFile, visit func(block []byte, items []*state.Item) error) error {
	blocks, err := newBlockReader(r)
	if err != nil {
		return err
	}
	defer blocks.close()
	if err := blocks.each(visit); err != nil {
		return err
	}
	if blocks.sum != file.sum {
		return corrupt("the checksum of a run file does not match the header")
	}
	return nil
}
