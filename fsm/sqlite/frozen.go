package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// These constants describe the snapshot blocks of the database. The first byte of a block is its kind.
// A snapshot has no such blocks if no SQL was ever applied.
//
//	database: entry, chain u64, source byte; the size, if it is attached; the number of
//	          patches of each chunk, if it is patched
//	pages:    the next bytes of the database's file, up to the end of the block
//
// A database file is attached in chunks. An in-memory database is written in blocks of pages.
const (
	BlockDatabase = 48
	BlockPages    = 49

	sourceBlocks   = 0
	sourceAttached = 1
	sourcePatched  = 2

	// blockBytes is the maximum payload of a block of pages.
	blockBytes = 256 << 10
)

// ErrReplaying is returned by Freeze after a restart, until the replay of the log has caught up with the
// database file.
var ErrReplaying = errors.New("sqlite: the database is ahead of the log's replay")

// CopyPolicy says how a snapshot updates the copy of the database.
type CopyPolicy = dbfile.CopyPolicy

// Frozen is an immutable view of the database after one entry.
type Frozen struct {
	// CopyPolicy must be set before Encode.
	CopyPolicy

	s     *Store
	at    position
	view  *Reader            // a read transaction on the frozen state; nil if there is no database
	image *dbfile.Image      // the pages of the database file; nil unless files will be attached
	files []dbfile.ChunkFile // the chunk files of the snapshot copy, in order
}

// Freeze returns a view of the database without copying it. It must be called between entries,
// and the view must be released. If files is set, the view can be encoded and attached to a
// snapshot; otherwise it can only compute a digest.
func (s *Store) Freeze(files bool) (*Frozen, error) {
	if s.replayUntil != 0 {
		return nil, ErrReplaying
	}
	z := &Frozen{s: s, at: s.at}
	if s.w == nil || s.at.entry == 0 {
		return z, nil
	}
	var err error
	if z.view, err = s.Queries.view(!files); err != nil {
		return nil, s.fatal(err)
	}
	if !files || s.location.Path == "" {
		return z, nil
	}
	if z.image, err = dbfile.OpenImage(s.location.Path); err != nil {
		z.view.Close()
		return nil, s.fatal(err)
	}
	s.w.dirty.handOver(s.Usage.Copy, z.image)
	s.Usage.CountDirty(0, 0)
	return z, nil
}

// Release ends the read transaction and closes the files. It must be called once.
func (z *Frozen) Release() error {
	if z.view != nil {
		z.view.Close()
	}
	if z.image != nil {
		return z.image.Close()
	}
	return nil
}

// Encode passes the database to emit in blocks, which emit must not retain. Attach must
// follow.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	if z.view == nil {
		return nil
	}
	block := record.AppendUint([]byte{BlockDatabase}, z.at.entry)
	block = binary.LittleEndian.AppendUint64(block, z.at.chain)
	if z.image == nil {
		if err := emit(append(block, sourceBlocks)); err != nil {
			return err
		}
		return z.encodePages(emit)
	}
	var err error
	if z.files, err = z.s.Usage.Copy.Update(z.image, z.CopyPolicy); err != nil {
		z.s.Queries.CheckCorruption(err)
		return fmt.Errorf("sqlite: copy the database: %w", err)
	}
	size := uint64(z.image.Size())
	if !z.Patch {
		return emit(record.AppendUint(append(block, sourceAttached), size))
	}
	block = record.AppendUint(append(block, sourcePatched), size)
	for _, f := range z.files {
		block = record.AppendUint(block, uint64(dbfile.PatchesIn(f.Size)))
	}
	return emit(block)
}

// Attach passes the chunk files that Encode has prepared to attach, in order.
func (z *Frozen) Attach(attach func(f *os.File, size int64) error) error {
	for _, file := range z.files {
		f, err := durable.Open(file.Path)
		if err != nil {
			return err
		}
		if err := errors.Join(attach(f, file.Size), f.Close()); err != nil {
			return err
		}
	}
	if len(z.files) > 0 {
		z.s.saved.Store(z.at.entry)
	}
	return nil
}

// encodePages passes the pages of an in-memory database to emit.
func (z *Frozen) encodePages(emit func(block []byte) error) error {
	name := "/" + z.s.location.Memory + "-copy"
	f, _, err := vfs.Find("mvcc").Open(name, vfs.OPEN_MAIN_DB|vfs.OPEN_READWRITE|vfs.OPEN_CREATE)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := z.view.c.db.Backup("main", dbfile.URI(name, url.Values{"vfs": {"mvcc"}})); err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	block := make([]byte, 1+blockBytes)
	block[0] = BlockPages
	for at := int64(0); at < size; {
		n, err := f.ReadAt(block[1:1+min(size-at, blockBytes)], at)
		if err != nil && !errors.Is(err, io.EOF) || n == 0 {
			return errors.Join(err, io.ErrUnexpectedEOF)
		}
		if err := emit(block[:1+n]); err != nil {
			return err
		}
		at += int64(n)
	}
	return nil
}
