package client

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// newKey returns an idempotency key, a UUIDv7. The nodes compare its timestamp with that
// of the keys they have evicted, so it must follow their clock, which is skew ahead of
// the local one.
func newKey(skew time.Duration) string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	ms := uint64(time.Now().Add(skew).UnixMilli())
	binary.BigEndian.PutUint16(id[0:], uint16(ms>>32))
	binary.BigEndian.PutUint32(id[2:], uint32(ms))
	id[6] = id[6]&0x0f | 0x70
	id[8] = id[8]&0x3f | 0x80
	text := hex.AppendEncode(make([]byte, 0, 36), id[:4])
	for _, part := range [][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), part)
	}
	return string(text)
}

// newKey returns an idempotency key that follows the nodes' clock.
func (c *core) newKey() string { return newKey(time.Duration(c.skew.Load())) }
