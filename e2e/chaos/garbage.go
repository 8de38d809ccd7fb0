package main

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// maxPeerConns is how many connections the peer port of a node accepts.
const maxPeerConns = 128

// sendGarbage connects to the peer port of a node, as a port scanner or a misconfigured client
// would. Sometimes it opens more connections than the port accepts.
func sendGarbage(c *cluster, p *member, r *rand.Rand) error {
	texts := []string{
		choose(r, "", "GET / HTTP/1.1\r\nHost: a\r\n\r\n", "\x16\x03\x01\x00\x05hello", strings.Repeat("\xff", 300)),
	}
	if r.IntN(4) == 0 {
		texts = make([]string, maxPeerConns+1)
	}
	for _, text := range texts {
		if conn := c.sendToPeerPort(p, []byte(text)); conn != nil {
			defer conn.Close()
		}
	}
	linger(r)
	return nil
}

// sendMalformed acts as a member with a defect: its calls have payloads that cannot be decoded,
// and most of its connections have a wrong byte or end early.
func sendMalformed(c *cluster, p *member, r *rand.Rand) error {
	from := choose(r, c.others(p)...).config.ID
	for range 8 {
		b := callPreface(from)
		for seq := range uint64(choose(r, 1, 8)) {
			b = appendMalformedCall(b, seq+1, r)
		}
		switch at := r.IntN(1 + r.IntN(len(b))); r.IntN(3) {
		case 0:
			b[at] ^= 1 << r.IntN(8)
		case 1:
			b = b[:at]
		}
		if conn := c.sendToPeerPort(p, b); conn != nil {
			time.Sleep(10 * time.Millisecond)
			conn.Close()
		}
	}
	return nil
}

// sendToPeerPort writes to a new connection with the peer port of a node. It returns nil if the
// node is down.
func (c *cluster) sendToPeerPort(p *member, b []byte) net.Conn {
	conn, err := c.platform.dial(context.Background(), "tcp", p.config.Peers[slices.Index(c.nodes, p)].Address)
	if err != nil {
		return nil
	}
	_, _ = conn.Write(b) // the node may have closed it
	return conn
}

// callPreface returns the preface of a connection for calls, from a node that knows no cluster.
// Package peer describes the formats.
func callPreface(node string) []byte {
	const version, kindRPC, fixed = 1, 2, 40
	body := slices.Concat(make([]byte, fixed), []byte{byte(len(node))}, []byte(node), []byte{0})
	return slices.Concat([]byte("KISSPEER"), []byte{0, version, kindRPC, 0, byte(len(body))}, body)
}

// appendMalformedCall appends a valid frame for any method. Its payload is no JSON, and too short
// for a batch with a record.
func appendMalformedCall(b []byte, seq uint64, r *rand.Rand) []byte {
	payload := make([]byte, choose(r, r.IntN(12), 11))
	for i := range payload {
		payload[i] = choose[byte](r, 0, 1, 1, 0xff)
	}
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	frame = binary.BigEndian.AppendUint64(frame, seq)
	frame = binary.BigEndian.AppendUint32(frame, 1000) // ms for the answer
	frame = append(append(frame, byte(1+r.IntN(peer.MethodCopy))), payload...)
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(frame, crc32.MakeTable(crc32.Castagnoli))), frame...)
}
