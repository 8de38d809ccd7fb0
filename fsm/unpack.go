package fsm

import (
	"bytes"
	"errors"
	"io"
)

// Unpack returns a reader of the snapshot in r with its blocks decompressed, so that two snapshots have
// identical bytes wherever their data is the same. The caller must close the returned reader, which does
// not close r.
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
	buf   bytes.Buffer // output that Read has not returned yet
	ended bool         // true after the last block; the remaining input is copied unchanged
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
