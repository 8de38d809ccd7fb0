package client

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"time"
)

// newKey returns a new idempotency key. The key is a UUIDv7, so it contains a timestamp. Nodes eventually
// forget old keys, and refuse any key that is older than the keys they have forgotten. The timestamp must
// therefore follow the nodes' clock. skew is how far that clock is ahead of the local clock.
func newKey(skew time.Duration) string { return uuid7(time.Now().Add(skew)) }

// forPart returns the client with which to send request number "part" of a call that is split into several
// requests. Part 0 uses the caller's idempotency key, and later parts use keys derived from it.
func (c *Client) forPart(part int) *Client {
	if c.key == "" || part == 0 {
		return c
	}
	return c.WithKey(c.key + "/" + strconv.Itoa(part))
}

// uuid7 returns a UUIDv7 for the time t. The UUIDs sort by time, with microsecond precision.
func uuid7(t time.Time) string {
	var id [16]byte
	rand.Read(id[8:]) // Read never fails.
	const version = 0x7000
	binary.BigEndian.PutUint64(id[:], uint64(t.UnixMilli())<<16|version|uint64(t.UnixMicro()%1000*4096/1000))
	id[8] = id[8]&0x3f | 0x80
	text := hex.AppendEncode(make([]byte, 0, 36), id[:4])
	for _, part := range [][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), part)
	}
	return string(text)
}

// newKey returns an idempotency key whose timestamp is corrected for clock skew.
func (c *core) newKey() string { return newKey(time.Duration(c.skew.Load())) }
