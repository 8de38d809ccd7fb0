package event

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// rawMagic identifies a raw segment, the uncompressed format in which earlier versions first wrote each
// segment: a header followed by record frames. A raw segment is converted when the log is opened.

const rawMagic = 0x4c56454b // "KEVL"

func rawPath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("events-%06d.log", number))
}

// convertRaw converts the raw (uncompressed) segment with the given number, if it exists, to the current
// format. It keeps the events up to the last valid record that ends a transaction or stands alone. clean is
// false if the file has invalid data.
func (d *directory) convertRaw(number uint64) (clean bool, err error) {
	path := rawPath(d.path, number)
	var first, chain, last uint64
	begin := func(offset, before uint64) { first, chain = offset, before }
	damage := readRaw(path, begin, func(_ []byte, e *record.Event) error {
		if e.Offset >= e.TxLast {
			last = e.Offset
		}
		return nil
	})
	switch {
	case errors.Is(damage, fs.ErrNotExist):
		return true, nil
	case damage != nil && !errors.Is(damage, ErrCorrupt):
		return false, damage
	case damage != nil:
		d.log.Warn("truncating an event segment after its last valid record or complete transaction",
			"file", filepath.Base(path), "offset", last, "error", damage)
	}
	if first > 0 {
		err = durable.Write(segmentPath(d.path, number), func(w io.Writer) error {
			s, err := newSegmentWriter(w, d.enc, first, chain)
			if err != nil {
				return err
			}
			err = readRaw(path, func(uint64, uint64) {}, func(frame []byte, e *record.Event) error {
				if e.Offset > last {
					return nil
				}
				return s.add(frame, e)
			})
			if err != nil && !errors.Is(err, ErrCorrupt) {
				return err
			}
			return s.flush()
		})
		if err != nil {
			return false, err
		}
	}
	return damage == nil, removeFile(path)
}

// readRaw reads the raw segment at path. It calls begin with the segment's first offset and the hash chain
// before that offset, and then calls fn for each event. The arguments of fn are valid only until fn
// returns.
func readRaw(path string, begin func(first, chain uint64), fn func(frame []byte, e *record.Event) error) error {
	f, err := durable.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, 4*blockSize)
	header := make([]byte, headerSize)
	if _, err := io.ReadFull(r, header); err != nil {
		return corruptIfEOF(err)
	}
	offset, chain, err := parseHeader(header, rawMagic)
	if err != nil {
		return err
	}
	begin(offset, chain)
	var buf bytes.Buffer
	for ; ; offset++ {
		buf.Reset()
		frame, need, err := parseFrame(nil)
		for errors.Is(err, errShort) {
			// The length may be corrupt, so grow the buffer only as data arrives.
			if _, err := io.CopyN(&buf, r, int64(need-buf.Len())); err != nil {
				if errors.Is(err, io.EOF) && buf.Len() == 0 {
					return nil
				}
				return corruptIfEOF(err)
			}
			frame, need, err = parseFrame(buf.Bytes())
		}
		if err != nil {
			return err
		}
		e, err := decodeFrame(frame, offset)
		if err != nil {
			return err
		}
		if err := fn(frame, &e); err != nil {
			return err
		}
	}
}
