package event

import (
	"errors"
	"io"
	"slices"
	"sort"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// blockOf returns the index of the block that contains offset, which must be in the segment.
func (s *segment) blockOf(offset uint64) int {
	return sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].first > offset }) - 1
}

// blockEnd returns the offset of the last event in the block that has the given index.
func (s *segment) blockEnd(index int) uint64 {
	if index+1 < len(s.blocks) {
		return s.blocks[index+1].first - 1
	}
	return s.last
}

// eachFrame verifies and decodes the records in raw, the content of the block that has the given index, and
// calls fn for each. The events refer to raw.
func (s *segment) eachFrame(index int, raw []byte, fn func(frame []byte, e record.Event) error) error {
	for offset, end := s.blocks[index].first, s.blockEnd(index); offset <= end; offset++ {
		frame, size, err := parseFrame(raw)
		if errors.Is(err, errShort) {
			return corruptf("a block ends before offset %d", offset)
		}
		if err != nil {
			return err
		}
		e, err := decodeFrame(frame, offset)
		if err != nil {
			return err
		}
		if err := fn(frame, e); err != nil {
			return err
		}
		raw = raw[size:]
	}
	if len(raw) > 0 {
		return corruptf("a block continues after offset %d", s.blockEnd(index))
	}
	return nil
}

// decodeBlock returns all events of the block of seg that has the given index. Each event is a separate
// allocation, so a reader that holds one of them keeps only that event and the bytes of the block in memory.
func decodeBlock(f io.ReaderAt, dec *zstd.Decoder, seg *segment, index int) ([]*Event, error) {
	k := seg.blocks[index]
	raw, err := readBlock(f, dec, k, make([]byte, k.raw))
	if err != nil {
		return nil, err
	}
	var events []*Event
	err = seg.eachFrame(index, raw, func(_ []byte, e record.Event) error {
		events = append(events, &Event{Event: e})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return events, nil
}

// scanned is a record found by scan. Its bytes are only valid until the callback
// returns.
type scanned struct {
	event record.Event
	frame []byte
	chain uint64 // the hash chain after the event
}

// errScanned ends a scan in the middle of a block.
var errScanned = errors.New("event: the scan has reached its last offset")

// scan verifies the records of seg from its start to offset last, and calls fn for each. It returns the
// hash chain after the last valid record, even if it fails. The error is io.EOF if the file ends before
// last.
func scan(
	f io.ReaderAt, dec *zstd.Decoder, seg *segment, last uint64, fn func(*scanned) error,
) (chain uint64, err error) {
	var raw []byte
	var s scanned
	chain = seg.chain
	visit := func(frame []byte, e record.Event) error {
		if e.Offset > last {
			return errScanned
		}
		s = scanned{event: e, frame: frame, chain: record.Chain(chain, frame[frameHeader:])}
		if err := fn(&s); err != nil {
			return err
		}
		chain = s.chain
		return nil
	}
	for i := 0; i < len(seg.blocks) && seg.blocks[i].first <= last; i++ {
		k := seg.blocks[i]
		if raw, err = readBlock(f, dec, k, slices.Grow(raw[:0], int(k.raw))); err != nil {
			return chain, err
		}
		if err := seg.eachFrame(i, raw, visit); err != nil && !errors.Is(err, errScanned) {
			return chain, err
		}
	}
	if last > seg.last {
		return chain, io.EOF
	}
	return chain, nil
}
