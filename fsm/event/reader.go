package event

import (
	"errors"
	"io"
	"sort"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// segmentReader is a read position in a segment. The segment's file is passed to each call, so a cursor can
// keep its segmentReader without keeping the file open.
type segmentReader struct {
	seg   *segment
	next  uint64 // the offset of the next record to return
	buf   []byte // frames that were read but not returned yet
	block int    // the index of the next block to read

	reuse   bool // whether buffers are reused, so that a frame is valid only until the next call
	scratch []byte
}

// memory returns a buffer of n bytes. Unless r.reuse is set, the buffer is newly allocated, because decoded
// events keep referring to it.
func (r *segmentReader) memory(n int) []byte {
	if !r.reuse {
		return make([]byte, n)
	}
	if cap(r.scratch) < n {
		r.scratch = make([]byte, n)
	}
	return r.scratch[:n]
}

// seek moves to the start of the block that contains offset.
func (r *segmentReader) seek(seg *segment, offset uint64) {
	*r = segmentReader{seg: seg, reuse: r.reuse, scratch: r.scratch}
	r.block = sort.Search(len(seg.blocks), func(i int) bool { return seg.blocks[i].first > offset }) - 1
	r.block = max(r.block, 0)
	r.next = seg.first
	if r.block < len(seg.blocks) {
		r.next = seg.blocks[r.block].first
	}
}

// frame returns the next verified record frame. It returns io.EOF after the last
// complete record, and an error that wraps ErrCorrupt for invalid data. After an error,
// seek must be called.
func (r *segmentReader) frame(f io.ReaderAt, dec *zstd.Decoder) ([]byte, error) {
	for {
		frame, need, err := parseFrame(r.buf)
		if err == nil {
			r.buf = r.buf[need:]
			r.next++
			return frame, nil
		}
		if !errors.Is(err, errShort) {
			return nil, err
		}
		if err := r.fillBlock(f, dec); err != nil {
			return nil, err
		}
	}
}

func (r *segmentReader) fillBlock(f io.ReaderAt, dec *zstd.Decoder) error {
	switch {
	case len(r.buf) != 0:
		return corruptf("a block ends inside a record")
	case r.block == len(r.seg.blocks):
		return io.EOF
	}
	k := r.seg.blocks[r.block]
	if k.first != r.next {
		return corruptf("block starts at offset %d, expected %d", k.first, r.next)
	}
	raw, err := readBlock(f, dec, k, r.memory(int(k.raw)))
	if err != nil {
		return err
	}
	r.buf = raw
	r.block++
	return nil
}

// events returns events with offsets in the range [from, last], which must end within the segment. Once the
// number of events reaches limit or their size reaches batchBytes, it stops at the next transaction
// boundary. If split is true, it also stops at about splitBytes, even inside a transaction.
func (r *segmentReader) events(
	f io.ReaderAt, dec *zstd.Decoder, from, last uint64, limit int, split bool,
) ([]*Event, error) {
	var out []*Event
	bytes := 0
	for r.next <= last {
		offset := r.next
		frame, err := r.frame(f, dec)
		if errors.Is(err, io.EOF) {
			return nil, corruptf("the file ends before offset %d", offset)
		}
		if err != nil {
			return nil, err
		}
		e, err := decodeFrame(frame, offset)
		if err != nil {
			return nil, err
		}
		if offset < from {
			continue
		}
		out = append(out, &Event{Event: e})
		bytes += len(frame)
		full := len(out) >= limit || bytes >= batchBytes
		if full && out[len(out)-1].atTxBoundary() || split && bytes+len(out)*eventOverhead >= splitBytes {
			break
		}
	}
	return out, nil
}

// scanned is a record found by scan. Its bytes are only valid until the callback
// returns.
type scanned struct {
	event record.Event
	frame []byte
	chain uint64 // the hash chain after the event
}

// scan verifies the records of seg from its start to offset last, and calls fn for each. It returns the
// hash chain after the last valid record, even if it fails. The error is io.EOF if the file ends before
// last.
func scan(
	f io.ReaderAt, dec *zstd.Decoder, seg *segment, last uint64, fn func(*scanned) error,
) (chain uint64, err error) {
	r := segmentReader{reuse: true}
	r.seek(seg, seg.first)
	s := scanned{chain: seg.chain}
	chain = seg.chain
	for r.next <= last {
		offset := r.next
		if s.frame, err = r.frame(f, dec); err != nil {
			return chain, err
		}
		if s.event, err = decodeFrame(s.frame, offset); err != nil {
			return chain, err
		}
		s.chain = record.Chain(s.chain, s.frame[frameHeader:])
		if err = fn(&s); err != nil {
			return chain, err
		}
		chain = s.chain
	}
	return chain, nil
}
