package fsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/space"
)

// snapshotBuffer is the buffer size for reading and writing snapshots.
const snapshotBuffer = 256 << 10

// frozen is an immutable copy of all stores except the event log, taken between two entries.
type frozen struct {
	index       uint64 // the log index of the last entry; set only for checksums
	offset      uint64
	time        int64
	chain       uint64 // hash chain of the events up to offset
	format      uint64 // the newest record format so far
	epoch       uint64
	agreement   agreement
	state       *state.Frozen
	idempotency *idempotency.Frozen
	vectors     *vector.Frozen
	sql         *sqlite.Frozen
	sqlTx       *sqltx.Frozen
	queries     *plan.Frozen
}

// freeze copies the stores without copying their items. The caller must release the copy. The second argument
// must be true if the copy will be written to a snapshot.
func (f *FSM) freeze(index uint64, files bool) (*frozen, error) {
	if f.spill != nil {
		return nil, errSpilled
	}
	sql, err := f.db.Freeze(files)
	if err != nil {
		return nil, err
	}
	// This takes time for each collection, and needs no lock against readers.
	vectors := f.view.Vectors.Freeze(f.view.Offset, files)
	f.mu.Lock() // Cloning a copy-on-write tree modifies it, so readers must be locked out.
	defer f.mu.Unlock()
	return &frozen{
		index: index, offset: f.view.Offset, time: f.view.Time,
		chain: f.events.Chain(), format: f.format, epoch: f.view.Epoch, agreement: f.agreement,
		state: f.view.State.Freeze(), idempotency: f.idempotency.Freeze(),
		vectors: vectors, sql: sql, sqlTx: f.sql.Freeze(),
		queries: f.queries.Freeze(f.view.State, f.format),
	}, nil
}

func (z *frozen) release() error { return errors.Join(z.vectors.Release(), z.sql.Release()) }

// appendPosition appends the position of z in the history of changes.
func (z *frozen) appendPosition(dst []byte) []byte {
	dst = record.AppendUint(dst, z.offset)
	dst = record.AppendUint(dst, uint64(z.time))
	return record.AppendUint(dst, z.chain)
}

// SnapshotCost returns about how many bytes a snapshot would write now, and whether it should be a full
// snapshot rather than an incremental one. It is safe for concurrent use.
func (f *FSM) SnapshotCost() (bytes int64, whole bool) {
	bytes, whole = f.runs.cost()
	return bytes + f.db.Usage.SnapshotCost(), whole && !f.patchesSQL()
}

// patchesSQL reports whether an incremental snapshot should write changed SQL pages individually, as
// patches.
func (f *FSM) patchesSQL() bool {
	return f.backups.Load() == 0 && f.db.Usage.Copy.Size() >= f.runs.minBytes
}

// BeginBackup avoids SQL patches until the returned function is called. A patch is a set of changed pages
// that a snapshot appends to a file of an earlier snapshot. Without patches, each page keeps its position in
// the file, so a backup can compare the page with its previous version.
func (f *FSM) BeginBackup() (end func()) {
	f.backups.Add(1)
	return func() { f.backups.Add(-1) }
}

// Snapshot freezes all stores. persist writes them to w, and calls attach for each file that the
// snapshot shares with the stores. It may run on any goroutine, concurrently with everything else. release
// must be called after persist, or instead of it.
//
// If whole is true, the snapshot has no replaced or deleted keys and pages. Otherwise it is incremental, and may
// share files with earlier snapshots. If the disk has no room for another copy of the data, every snapshot is
// incremental, and whole makes it rewrite as much as fits; see Waste.
//
// Restore waits for a running call of persist, and makes later calls fail.
func (f *FSM) Snapshot(whole bool) (
	persist func(w io.Writer, attach func(f *os.File, size int64) error) error, release func(), err error,
) {
	f.writer.lock()
	defer f.writer.unlock()
	if !f.intact() {
		return nil, nil, f.failed
	}
	if err := f.startStores(); err != nil {
		return nil, nil, err
	}
	stores, err := f.freeze(0, true)
	if err != nil {
		return nil, nil, err
	}
	s := &snapshot{
		stores: stores, events: f.events.Freeze(), checksums: f.checksums.list(),
		runs: f.runs, whole: whole || f.runs.dir == "", effort: f.effort(whole),
	}
	stores.sql.Patch = !s.whole && f.patchesSQL()
	if s.effort != space.Unconstrained {
		s.whole = stores.state.Size().Items < f.runs.runBytes()
		stores.sql.CopyPolicy = sqlite.CopyPolicy{Patch: true, Effort: s.effort, ManyPatches: s.keepsFiles()}
	}
	s.inUse = newIOLock()
	f.snapshots.Store(s, nil)
	return s.persist, func() { f.release(s) }, nil
}

// release frees the contents of s. It is idempotent.
func (f *FSM) release(s *snapshot) {
	s.inUse.lock()
	defer s.inUse.unlock()
	if _, held := f.snapshots.LoadAndDelete(s); !held {
		return
	}
	s.events.Release()
	if err := s.stores.release(); err != nil {
		f.log.Warn("cannot release the files of a snapshot", "error", err)
	}
	s.stores, s.events = nil, nil
}

// snapshot is the frozen content of a snapshot.
type snapshot struct {
	inUse     ioLock
	stores    *frozen // nil once the snapshot is released
	events    *event.Frozen
	checksums []Checksum

	whole  bool // whether the keys are in the snapshot's own blocks
	effort space.Effort
	runs   *runs     // manages the run files of the key-value store
	files  []runFile // the files with this snapshot's keys; empty unless the snapshot is incremental
}

// keepsFiles reports whether all nodes that may read the snapshot support record.FormatKeptFiles.
func (s *snapshot) keepsFiles() bool { return s.stores.format >= record.FormatKeptFiles }

// persist writes the stores in blocks and then the events in their own format. Finally
// it attaches the files of events, vectors and SQL.
func (s *snapshot) persist(w io.Writer, attach func(f *os.File, size int64) error) error {
	s.inUse.lock()
	defer s.inUse.unlock()
	if s.stores == nil {
		return errors.New("write snapshot: its data was dropped to install a newer snapshot")
	}
	bw := bufio.NewWriterSize(w, snapshotBuffer)
	write := s.writeBlocks
	if !s.whole {
		write = func(io.Writer) error { return s.writeRuns(bw, attach) }
	}
	if err := errors.Join(write(bw), bw.Flush()); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := s.events.Persist(w, attach); err != nil {
		return err
	}
	if err := s.stores.vectors.Attach(attach); err != nil {
		return err
	}
	return s.stores.sql.Attach(attach)
}

// writeBlocks writes the position and the checksums in the first block, then the state,
// the idempotency table, the collections, the SQL database and its transactions.
func (s *snapshot) writeBlocks(w io.Writer) error {
	blocks, err := newBlockWriter(w, s.version())
	if err != nil {
		return err
	}
	if err := blocks.write(s.appendHeader(nil)); err != nil {
		return err
	}
	if err := s.stores.state.Encode(blocks.write); err != nil {
		return err
	}
	if err := s.runs.wroteWhole(s.stores.state.Size(), blocks); err != nil {
		return err
	}
	return s.writeOthers(blocks)
}

// writeRuns writes an incremental snapshot. It is like writeBlocks, but attaches the key-value items as run
// files.
func (s *snapshot) writeRuns(w *bufio.Writer, attach func(f *os.File, size int64) error) error {
	set, err := s.runs.update(s.stores.state, s.effort, s.keepsFiles())
	if err != nil {
		return err
	}
	s.files = set.files
	first, err := newBlockWriter(w, s.version())
	if err == nil {
		err = first.write(s.appendHeader(nil))
	}
	if err == nil {
		err = writeMasks(first, set.progress.Runs)
	}
	if err == nil {
		err = first.end()
	}
	if err == nil {
		err = w.Flush()
	}
	if err == nil {
		err = s.runs.attach(s.files, attach)
	}
	if err != nil {
		return err
	}
	blocks, err := newBlockWriter(w, s.version())
	if err == nil {
		err = s.stores.state.EncodeRest(blocks.write)
	}
	if err != nil {
		return err
	}
	return s.writeOthers(blocks)
}

// writeOthers writes the blocks of all stores other than the key-value store, and ends the block stream.
func (s *snapshot) writeOthers(blocks *blockWriter) error {
	if err := s.stores.idempotency.Encode(blocks.write); err != nil {
		return err
	}
	if err := s.stores.vectors.Encode(blocks.write); err != nil {
		return err
	}
	if err := s.stores.sql.Encode(blocks.write); err != nil {
		return err
	}
	if err := s.stores.sqlTx.Encode(blocks.write); err != nil {
		return err
	}
	if err := s.stores.queries.Encode(blocks.write); err != nil {
		return err
	}
	return blocks.end()
}
