package fsm

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/spill"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/fsm/vector/memory"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// restored is the content of a snapshot after it was read and checked.
type restored struct {
	offset      uint64
	time        int64
	chain       uint64
	format      uint64
	epoch       uint64
	agreement   agreement
	checksums   []Checksum
	runs        []runFile      // the run files with the keys; empty unless the snapshot is incremental
	progress    state.Progress // the content of runs
	ratio       float64        // compressed size divided by uncompressed size
	state       *state.Store
	docs        *doc.Index
	cache       *cache.Cache
	spill       *spill.File
	idempotency *idempotency.Table
	vectors     *vector.Restore
	sql         *sqlite.Restore
	sqlTx       sqltx.Restore
	queries     plan.Frozen
	events      func() error // installs the events
	staged      *event.Staged
}

// Restore replaces the contents of all stores with the snapshot in r. It first reads and verifies
// everything. It does not always read r to the end: after a restart, this node's own files already contain
// the data that is attached to the snapshot.
//
// If the stores are in use, Restore drops their in-memory data as soon as it has accepted the header. If it
// fails after that point, Apply and Snapshot fail until another Restore succeeds. Earlier errors leave the
// stores unchanged.
func (f *FSM) Restore(r io.Reader) error {
	f.writer.lock()
	defer f.writer.unlock()
	if f.failed != nil {
		return f.failed
	}
	if sized, ok := r.(interface{ Size() int64 }); ok && !f.started {
		f.Preallocate(sized.Size())
	}
	s := &restored{cache: f.cache, spill: f.spill, vectors: f.view.Vectors.NewRestore(), sql: f.db.NewRestore()}
	err := f.read(&source{Reader: bufio.NewReaderSize(r, snapshotBuffer), from: r}, s)
	// If the file that holds the keys (see Config.Spill) has failed, report that error. The failure loses
	// keys, which would make an intact snapshot look corrupt.
	if err = cmp.Or(f.spill.Err(), err); err != nil {
		return fmt.Errorf("restore: %w", errors.Join(err, s.discard()))
	}
	if err := f.swap(s); err != nil {
		f.failed = fmt.Errorf("restore: %w", err)
		return f.failed
	}
	return nil
}

// Preallocate prepares memory for restoring an initial snapshot of the given size, which speeds up Restore.
func (f *FSM) Preallocate(bytes int64) {
	if f.spill == nil {
		memory.Prepare(2 * bytes) // The keys take more space in memory than in the compressed snapshot.
	}
}

// LogEnds sets the index of the last log entry that is available for replay. It is called before the first
// Restore.
func (f *FSM) LogEnds(index uint64) { f.db.SetLogEnd(index) }

// source is a buffered reader of a snapshot. It supports hard-linking attached files if the underlying
// reader does. Buffering does not interfere, because an underlying read never spans two files, so the
// buffer is empty at the end of each file.
type source struct {
	*bufio.Reader
	from io.Reader
}

// Link implements durable.Linker.
func (s *source) Link(path string, size int64) bool {
	return s.Buffered() == 0 && durable.Link(s.from, path, size)
}

// read reads the snapshot in r into s. Its only effect on the live stores is to drop their in-memory data, and the
// SQL database if the disk has no room for two.
func (f *FSM) read(r io.Reader, s *restored) error {
	blocks, err := s.readHeader(r)
	if err != nil {
		return err
	}
	defer blocks.close()
	if f.started {
		if f.failed = f.drop(); f.failed != nil {
			return f.failed
		}
	}
	if err := f.runs.keepOnly(s.runs); err != nil {
		return err
	}
	if err := s.readBlocks(r, blocks, f.runs); err != nil {
		return err
	}
	s.events = func() error { return f.events.Truncate(s.offset, s.chain) }
	haveEvents, haveVectors, haveSQL := f.events.Covers(s.offset, s.chain), s.vectors.Local(), s.sql.Local()
	switch {
	case haveEvents && haveVectors && haveSQL:
		return nil
	case haveEvents:
		if err := event.Skip(r); err != nil {
			return err
		}
	default:
		if err := f.stageEvents(r, s); err != nil {
			return err
		}
	}
	if haveVectors && haveSQL {
		return nil
	}
	if err := s.vectors.Read(r); err != nil || haveSQL {
		return err
	}
	if !s.sql.Fits() {
		if f.failed = f.dropSQL(); f.failed != nil {
			return f.failed
		}
	}
	return s.sql.Read(r)
}

// stageEvents reads the events of a snapshot without changing the event log.
func (f *FSM) stageEvents(r io.Reader, s *restored) (err error) {
	if s.staged, err = f.events.Stage(r); err != nil {
		return err
	}
	if s.staged.Offset() != s.offset || s.staged.Chain() != s.chain {
		return corrupt("events end at offset %d, the state is at %d", s.staged.Offset(), s.offset)
	}
	s.events = s.staged.Commit
	return nil
}

// discard releases what was read.
func (s *restored) discard() error {
	err := errors.Join(s.vectors.Discard(), s.sql.Discard())
	if s.staged != nil {
		err = errors.Join(err, s.staged.Discard())
	}
	return err
}

// swap installs the restored stores. Readers are blocked meanwhile, so that they see
// all of them or none.
func (f *FSM) swap(s *restored) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events.SetEpoch(s.epoch) // The epoch must be set before streams can see the restored events.
	if err := s.events(); err != nil {
		return err
	}
	if err := s.vectors.Commit(); err != nil {
		return err
	}
	if err := s.sql.Commit(); err != nil {
		return err
	}
	if err := f.sql.Install(&s.sqlTx, s.format); err != nil {
		return err
	}
	if err := f.runs.restored(runSet{progress: s.progress, files: s.runs, ratio: s.ratio}); err != nil {
		return err
	}
	f.view.Offset, f.view.Time = s.offset, s.time
	f.view.State, f.view.Docs = s.state, s.docs
	f.idempotency, f.repacker = s.idempotency, state.NewRepacker(s.state)
	f.publishTables()
	f.setsVersion.Add(1)
	f.format, f.view.Format = s.format, s.format
	f.agreement, f.view.Unstamped = s.agreement, true
	f.setEpoch(s.epoch)
	f.started, f.queries = true, s.queries.Restore(s.state, s.offset)
	f.clock.restored(s.time)
	f.checksums.restore(s.checksums)
	if f.view.Dropped != nil {
		close(f.view.Dropped)
		f.view.Dropped = nil
	}
	f.notify()
	return nil
}

// Position is a point in the history of the store.
type Position struct {
	Offset uint64 // the offset of the newest event
	Time   int64  // the store's time, Unix ms
}

// ReadPosition returns the position of a snapshot. It reads only the header.
func ReadPosition(r io.Reader) (Position, error) {
	var s restored
	blocks, err := s.readHeader(r)
	if err != nil {
		return Position{}, err
	}
	blocks.close()
	return Position{Offset: s.offset, Time: s.time}, nil
}

// readBlocks reads the part of a snapshot between the header and the events. blocks must be reading from r.
func (s *restored) readBlocks(r io.Reader, blocks *blockReader, files *runs) (err error) {
	b := state.NewSpilledBuilder(s.spill)
	if len(s.runs) > 0 {
		if err := s.readRuns(r, blocks, files, b); err != nil {
			return err
		}
		if blocks, err = newBlockReader(r); err != nil {
			return err
		}
		defer blocks.close()
	}
	if err := s.readStores(blocks, b); err != nil {
		return err
	}
	if len(s.runs) == 0 {
		s.ratio = float64(blocks.size.Load()) / float64(max(blocks.content.Load(), 1))
	}
	return nil
}

// readRuns reads the rest of the header's block stream, and then the run files into b.
func (s *restored) readRuns(r io.Reader, blocks *blockReader, files *runs, b *state.Builder) error {
	masks, err := readMasks(blocks, len(s.runs))
	if err != nil {
		return err
	}
	for i, file := range s.runs {
		b.NextRun(masks[i])
		if err := files.receive(r, file, b); err != nil {
			return err
		}
	}
	s.progress, s.ratio = b.Progress(), ratioOf(s.runs)
	return nil
}

// readHeader reads the first block. On success, the caller must close the blockReader.
func (s *restored) readHeader(r io.Reader) (*blockReader, error) {
	blocks, err := newBlockReader(r)
	if err != nil {
		return nil, err
	}
	header, err := blocks.next()
	if err == nil {
		err = s.parseHeader(header, blocks.version)
	} else {
		err = corruptIfEOF(err)
	}
	if err != nil {
		blocks.close()
		return nil, err
	}
	return blocks, nil
}

// readStores reads the blocks of the state, the idempotency table, the collections and
// the SQL database.
func (s *restored) readStores(blocks *blockReader, b *state.Builder) error {
	table := idempotency.NewBuilder()
	err := blocks.each(func(block []byte, items []*state.Item) error {
		switch {
		case !b.Done():
			return b.Add(block, items)
		case !table.Done():
			return table.Add(block)
		case !s.vectors.Done():
			return s.vectors.Add(block)
		case plan.Owns(block):
			return s.queries.Add(block)
		case sqltx.Owns(block):
			return s.sqlTx.Add(block)
		}
		return s.sql.Add(block)
	})
	if err != nil {
		return err
	}
	if !s.vectors.Done() {
		return corrupt("the vector collections are incomplete")
	}
	s.idempotency = table.Table()
	if s.state, err = b.Store(); err != nil {
		return err
	}
	indexed := s.state
	if s.spill != nil {
		indexed = state.New()
	}
	s.docs = doc.New(indexed, s.cache)
	return nil
}
