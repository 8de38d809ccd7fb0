package sqlite

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// maxScratch is how many bytes the sorters and temporary tables of a statement may use
	// outside the engine's memory. Rollback journals do not count: they are never larger than
	// the pages that the statement changes. Nor do the temporary objects of a client; see maxTemporary.
	maxScratch = 4 << 30
	// spaceStep is the number of bytes that a query may write to temporary files between two checks of the
	// free disk space.
	spaceStep = 16 << 20
)

// scratch provides the temporary files to which SQLite spills journals, sorters and materialized views above
// 64 KiB while a statement runs. By default SQLite uses the system's temporary directory, which may be
// missing or full on just one node. scratch instead uses unlinked files in the directory of the database,
// which are writable whenever the database is. For an in-memory database, the temporary files are in memory
// too.
//
// scratch is the VFS of a connection. It delegates all calls that do not concern temporary files to the VFS
// of the database.
type scratch struct {
	vfs.VFS
	name      string        // the engine's name for this VFS
	path      string        // the path of the database file; empty for an in-memory database
	disk      *dbfile.Usage // nil disables the check for disk space
	unlimited bool          // maxScratch does not apply
	used      int64         // bytes in sorters and temporary tables
	checked   int64         // the value of s.used up to which disk space has been checked
	refused   error         // the error of the check for disk space

	checkedOnVolume int64 // like checked, for Config.Volume
}

// newScratch returns the scratch VFS for a connection to the database at loc, and the URI to
// open the database with. It must be closed after the connection.
func newScratch(loc dbfile.Location) (s *scratch, uri string) {
	s = &scratch{VFS: vfs.Find("os"), name: "kissvdb-" + rand.Text(), path: loc.Path}
	path := loc.Path
	if path == "" {
		s.VFS, path = vfs.Find("mvcc"), "/"+loc.Memory
	}
	vfs.Register(s.name, s)
	return s, dbfile.URI(path, url.Values{"vfs": {s.name}})
}

func (s *scratch) close() { vfs.Unregister(s.name) }

// OpenFilename implements vfs.VFSFilename.
func (s *scratch) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if name != nil {
		return vfsutil.WrapOpenFilename(s.VFS, name, flags)
	}
	f := &scratchFile{s: s, counts: flags&(vfs.OPEN_SUBJOURNAL|vfs.OPEN_TEMP_DB) == 0}
	if s.path == "" {
		f.File = &vfsutil.SliceFile{}
		return f, flags | vfs.OPEN_MEMORY, nil
	}
	file, err := durable.Await(func() (*os.File, error) {
		return os.CreateTemp(filepath.Dir(s.path), filepath.Base(s.path)+dbfile.ScratchSuffix)
	})
	if err != nil {
		return nil, flags, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, flags, errors.Join(err, file.Close())
	}
	f.File = unnamedFile{file: file}
	return f, flags, nil
}

// reserve accounts for more bytes, and returns an error if they exceed a limit.
func (s *scratch) reserve(bytes int64) error {
	s.used += bytes
	if s.used > maxScratch && !s.unlimited {
		s.refused = errScratch
	} else if s.disk != nil {
		s.refused = s.checkRoom()
	}
	if s.refused != nil {
		return sqlite3.NOLFS // SQLite never returns NOLFS itself, so the code identifies this refusal.
	}
	return nil
}

// checkRoom returns an error unless the next writes fit. Even on the database's own volume, queries must leave the
// reserve of the data directory, because subvolumes may share their free space.
func (s *scratch) checkRoom() error {
	if s.used > s.checked {
		if err := s.disk.Space.Check(spaceStep, false); err != nil {
			return err
		}
		s.checked = s.used + spaceStep
	}
	if s.used > s.checkedOnVolume {
		if err := s.disk.CheckScratch(s.used, volumeStep); err != nil {
			return err
		}
		s.checkedOnVolume = s.used + volumeStep
	}
	return nil
}

// refusal returns the reason for which a statement failed with NOLFS.
func (s *scratch) refusal() *fault.Error {
	if s.refused == nil {
		return nil
	}
	var f *fault.Error
	errors.As(s.refused, &f)
	s.refused = nil
	return f
}

// explain adds the error of the file system to an error of the engine, and reports
// whether the disk is full.
func (c *conn) explain(err error) (full bool, explained error) {
	if c.host.IOErr != nil && !errors.Is(err, c.host.IOErr) {
		err = fmt.Errorf("%w: %w", c.host.IOErr, err)
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT), err
}

// scratchFile is a temporary file whose size is accounted for.
type scratchFile struct {
	vfs.File
	s      *scratch
	counts bool
	size   int64
}

// WriteAt implements io.WriterAt.
func (f *scratchFile) WriteAt(b []byte, offset int64) (int, error) {
	if grown := offset + int64(len(b)) - f.size; grown > 0 {
		f.size += grown
		if f.counts {
			if err := f.s.reserve(grown); err != nil {
				return 0, err
			}
		}
	}
	return f.File.WriteAt(b, offset)
}

// Truncate implements vfs.File.
func (f *scratchFile) Truncate(size int64) error {
	f.shrink(size)
	return f.File.Truncate(size)
}

// Close implements io.Closer.
func (f *scratchFile) Close() error {
	f.shrink(0)
	return f.File.Close()
}

func (f *scratchFile) shrink(size int64) {
	if freed := f.size - size; freed > 0 {
		f.size = size
		if f.counts {
			f.s.used -= freed
			f.s.checked, f.s.checkedOnVolume = min(f.s.checked, f.s.used+spaceStep), 0
		}
	}
}

// unnamedFile is an unlinked file, which disappears when it is closed.
type unnamedFile struct{ file *os.File }

func (n unnamedFile) Close() error                                { return n.file.Close() }
func (n unnamedFile) ReadAt(b []byte, offset int64) (int, error)  { return n.file.ReadAt(b, offset) }
func (n unnamedFile) WriteAt(b []byte, offset int64) (int, error) { return n.file.WriteAt(b, offset) }
func (n unnamedFile) Truncate(size int64) error                   { return n.file.Truncate(size) }
func (n unnamedFile) Sync(vfs.SyncFlag) error                     { return nil }
func (n unnamedFile) Lock(vfs.LockLevel) error                    { return nil }
func (n unnamedFile) Unlock(vfs.LockLevel) error                  { return nil }
func (n unnamedFile) CheckReservedLock() (bool, error)            { return false, nil }
func (n unnamedFile) SectorSize() int                             { return pageSize }
func (n unnamedFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_SUBPAGE_READ | vfs.IOCAP_POWERSAFE_OVERWRITE
}

// Size implements vfs.File.
func (n unnamedFile) Size() (int64, error) {
	info, err := n.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
