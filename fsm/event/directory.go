package event

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// directory creates, reads and removes segment files. It does not track which of them
// belong to the log, and is safe for concurrent use.
type directory struct {
	path string // the directory's path, or "" if the log keeps no files
	enc  compressor
	dec  *zstd.Decoder

	log     *slog.Logger
	damaged func(error) // see Config.Damaged
	damages atomic.Uint64
}

// newDirectory returns a directory, which must be closed.
func newDirectory(cfg Config) (*directory, error) {
	enc, err := newCompressor()
	if err != nil {
		return nil, err
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return nil, err
	}
	return &directory{path: cfg.Dir, enc: enc, dec: dec, log: cfg.Logger, damaged: cfg.Damaged}, nil
}

func (d *directory) close() { d.dec.Close() }

// create creates an empty segment in dir.
func (d *directory) create(dir string, number, first, chain uint64) (*os.File, *segmentWriter, error) {
	path := segmentPath(dir, number)
	f, err := durable.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, nil, err
	}
	s, err := newSegmentWriter(durable.Appender(f, 0), d.enc, first, chain)
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	s.seg.number, s.seg.path = number, path
	return f, s, nil
}

// copyUpTo copies the events of seg, up to and including offset, to a new unsealed segment in dir.
func (d *directory) copyUpTo(seg *segment, offset, number uint64, dir string) (*segment, error) {
	src, err := durable.Open(seg.path)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	var s *segmentWriter
	path := segmentPath(dir, number)
	err = durable.Write(path, func(w io.Writer) error {
		if s, err = newSegmentWriter(w, d.enc, seg.first, seg.chain); err != nil {
			return err
		}
		_, err := scan(src, d.dec, seg, offset, func(r *scanned) error { return s.add(r.frame, &r.event) })
		if errors.Is(err, io.EOF) {
			return corruptf("the file ends before offset %d", offset)
		}
		return errors.Join(err, s.flush())
	})
	if err != nil {
		return nil, err
	}
	s.seg.number, s.seg.path = number, path
	return &s.seg, nil
}

// verify reads a sealed segment and compares it with its entry in the manifest.
func (d *directory) verify(f io.ReaderAt, size int64, want manifestSegment, fn func(*scanned) error) (*segment, error) {
	seg, err := loadSealed(f, size)
	if err != nil {
		return nil, err
	}
	if seg.first != want.first || seg.last != want.last {
		return nil, corruptf("segment has offsets %d to %d, expected %d to %d",
			seg.first, seg.last, want.first, want.last)
	}
	chain, err := scan(f, d.dec, seg, seg.last, fn)
	if err != nil {
		return nil, err
	}
	if chain != seg.end {
		return nil, corruptf("hash chain mismatch at offset %d", seg.last)
	}
	return seg, nil
}

// reportDamage counts and logs an error of the segment file at path. If the file is corrupt or missing, it
// also calls the Config.Damaged callback.
func (d *directory) reportDamage(path string, err error) {
	d.damages.Add(1)
	d.log.Error("event segment is damaged", "file", filepath.Base(path), "error", err)
	if d.damaged != nil && (errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist)) {
		d.damaged(fmt.Errorf("%s: %w", filepath.Base(path), err))
	}
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func removeSegment(dir string, number uint64) error {
	if err := removeFile(rawPath(dir, number)); err != nil {
		return err
	}
	return removeFile(segmentPath(dir, number))
}

// removeAll deletes segment files, newest first, so that a crash leaves no gap.
func removeAll(segs []*segment) error {
	for _, seg := range slices.Backward(segs) {
		if err := removeFile(seg.path); err != nil {
			return err
		}
	}
	return nil
}
