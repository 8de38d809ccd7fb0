package fsm

import (
	"bytes"
	"errors"
	"io"
)

// Unpack returns the same snapshot as r, but with blocks that are not compressed. So two
// snapshots have the same bytes wherever the data is the same. Its reader must be closed,
// which does not close r.
func Unpack(r io.Reader) (io.ReadCloser, error) {
	blocks, err := newBlockReader(r)
	if err != nil {
		return nil, err
	}
	u := &unpacker{from: blocks}
	u.to = &blockWriter{w: &u.buf}
	return u, u.to.begin(blocks.version)
}

type unpacker struct {
	from  *blockReader
	to    *blockWriter // writes to buf
	buf   bytes.Buffer // not yet returned by Read
	ended bool         // all blocks are read; the rest is copied
}

// Read implements io.Reader.
func (u *unpacker) Read(b []byte) (int, error) {
	for u.buf.Len() == 0 {
		if u.ended {
			return u.from.r.Read(b)
		}
		block, err := u.from.next()
		if errors.Is(err, io.EOF) {
			u.ended = true
			err = u.to.end()
		} else if err == nil {
			err = u.to.write(block)
		}
		if err != nil {
			return 0, err
		}
	}
	return u.buf.Read(b)
}

// Close implements io.Closer.
func (u *unpacker) Close() error {
	u.from.close()
	return nil
}
