package sqlite

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/ncruces/go-sqlite3/vfs/mvcc"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// Restore reads the database of a snapshot without changing the store's data: first its blocks and
// then, unless Local returns true, the attached files. Commit installs it, Discard drops it.
// It is used by the writer, which applies nothing meanwhile.
type Restore struct {
	s        *Store
	at       position // zero if the snapshot has no database
	attached bool
	size     int64
	patches  []int // the number of patches for each chunk; empty if the copy is not patched
	local    bool

	memory bytes.Buffer
	file   *os.File  // the new database, unless the store is in memory
	to     io.Writer // the writer through which x.file is filled
}

// NewRestore starts a restore.
func (s *Store) NewRestore() *Restore { return &Restore{s: s} }

func corrupt(what string) error { return fmt.Errorf("%w: %s", record.ErrCorrupt, what) }

// Add reads the next block, which it does not retain.
func (x *Restore) Add(block []byte) error {
	r := record.NewReader(block)
	switch kind := r.Byte("kind of block"); {
	case kind == BlockDatabase && x.at.entry == 0:
		return x.addDatabase(r)
	case kind == BlockPages && x.at.entry != 0 && !x.attached:
		return x.write(block[1:])
	}
	return corrupt("unexpected block in the SQL database")
}

func (x *Restore) addDatabase(r *record.Reader) error {
	x.at.entry = r.Uint("entry")
	for i := range 8 {
		x.at.chain |= uint64(r.Byte("chain")) << (8 * i)
	}
	switch source := r.Byte("source"); source {
	case sourceBlocks:
	case sourceAttached, sourcePatched:
		x.attached = true
		x.size = int64(min(r.Uint("size"), 1<<62))
		for at := int64(0); source == sourcePatched && at < x.size && !r.Failed(); at += dbfile.ChunkBytes {
			x.patches = append(x.patches, int(min(r.Uint("patches"), math.MaxInt32)))
		}
	default:
		return corrupt("unknown source of the SQL database")
	}
	if err := r.Done("SQL database"); err != nil {
		return err
	}
	if x.at.entry == 0 {
		return corrupt("an SQL database without an entry")
	}
	return nil
}

// Local reports whether the store's existing database can be kept instead of reading the attached files.
// That is usually the case after a restart, when the database has the same history as the snapshot and is
// at or ahead of its position. If only the copy lacks the files, Local returns false, but the database is still kept.
func (x *Restore) Local() bool {
	if x.at.entry == 0 || !x.attached {
		return true
	}
	if x.s.w == nil || x.s.replayUntil == 0 && x.s.at.entry > x.at.entry {
		// The local database cannot be kept: either there is none, or this process has already applied
		// entries beyond the snapshot.
		return false
	}
	found, err := x.s.hasPosition(x.at)
	if err != nil || !found || x.s.replayUntil > max(x.s.logEnd, x.at.entry) {
		x.s.log.Info("restoring the SQL database from the snapshot", "entry", x.at.entry, "error", err)
		return false
	}
	x.local = true
	return !x.lacksCopy()
}

// lacksCopy reports whether the copy for snapshots is incomplete in Config.CopyDir. Read then links the files of
// the snapshot, because the disk may have no room to copy the database again.
func (x *Restore) lacksCopy() bool { return x.s.Usage.HasVolume() && x.s.Usage.Copy.Size() < x.size }

// Fits reports whether the attached database fits beside the present one, or need not be written.
func (x *Restore) Fits() bool { return x.local || x.s.Usage.CheckRoom(x.size, false) == nil }

// Read reads the attached files.
func (x *Restore) Read(r io.Reader) error {
	if !x.attached {
		return nil
	}
	if _, links := r.(durable.Linker); !links || x.local && !x.lacksCopy() || x.s.location.Path == "" {
		return x.readChunks(r, func(int, int64) error { return nil })
	}
	return x.s.Usage.Copy.Adopt(r, x.size, func(link func(int, int64) error) error { return x.readChunks(r, link) })
}

// readChunks reads the chunk files. Before each file, it passes the number of the chunk and the size of the file to
// link.
func (x *Restore) readChunks(r io.Reader, link func(chunk int, size int64) error) error {
	buf := make([]byte, min(dbfile.ChunkBytes, x.size))
	for chunk, left := 0, x.size; left > 0; chunk, left = chunk+1, left-dbfile.ChunkBytes {
		content, patches := buf[:min(dbfile.ChunkBytes, left)], 0
		if chunk < len(x.patches) {
			patches = x.patches[chunk]
		}
		err := link(chunk, int64(len(content))+int64(patches)*dbfile.PatchBytes)
		if err == nil {
			err = dbfile.ReadPatched(r, content, patches)
		}
		if err == nil && !x.local {
			err = x.write(content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Drop deletes the database to make room for a snapshot. Replaying is true until a Restore is committed, and nothing
// may be applied until then. After a crash, the snapshot and the log on disk rebuild the database. The caller
// excludes readers.
func (s *Store) Drop() error {
	if err := s.RollbackLane(); err != nil {
		return err
	}
	err := s.replaceDatabase(s.location.Remove)
	if s.Usage.HasVolume() { // No cleaner frees space on the volume.
		err = errors.Join(err, dbfile.RemoveQuarantined(s.location.Path))
	}
	s.at, s.replayUntil = position{}, 0
	s.Queries.replaying.Store(true)
	return err
}

// write appends the next bytes of the database. Free pages become holes, as they are in the snapshot.
func (x *Restore) write(b []byte) error {
	if x.s.location.Path == "" {
		x.memory.Write(b)
		return nil
	}
	if x.file == nil {
		f, err := durable.OpenFile(x.s.location.Path+dbfile.RestoreSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		x.file, x.to = f, durable.Sparse(f)
	}
	if err := x.s.Usage.CheckRoom(int64(len(b)), true); err != nil {
		return err
	}
	_, err := x.to.Write(b)
	return err
}

// Commit installs the database. The caller excludes readers. After an error, the store
// cannot be used; restarting from the same snapshot works.
func (x *Restore) Commit() error {
	s := x.s
	if err := s.RollbackLane(); err != nil {
		return err
	}
	s.entry, s.committed = entry{}, false
	s.saved.Store(x.at.entry)
	keep := x.local || x.at.entry == 0 && s.replaysFromStart()
	if !keep && (s.w != nil || x.at.entry != 0) {
		s.replayUntil = 0
		if err := s.replaceDatabase(x.replace); err != nil {
			return fmt.Errorf("sqlite: restore: %w", err)
		}
	} else {
		s.Queries.invalidate() // Every snapshot ends the lingering streams, even if the database is kept.
	}
	s.at = x.at
	if s.replayUntil <= s.at.entry {
		s.replayUntil = 0
	}
	s.Queries.replaying.Store(s.replayUntil != 0)
	return nil
}

// replace overwrites the store's database with the snapshot's database.
func (x *Restore) replace() error {
	loc := x.s.location
	if err := loc.Remove(); err != nil || x.at.entry == 0 {
		return err
	}
	if loc.Path == "" {
		mvcc.Create(loc.Memory, mvcc.NewSnapshot(x.memory.String()))
		return nil
	}
	f := x.file
	x.file = nil
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(loc.Path+dbfile.RestoreSuffix, loc.Path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(loc.Path))
}

// Discard drops the restore.
func (x *Restore) Discard() error {
	if x.file == nil {
		return nil
	}
	return errors.Join(x.file.Close(), dbfile.RemoveFile(x.s.location.Path+dbfile.RestoreSuffix))
}
