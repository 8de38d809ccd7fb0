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

// sendMalformed acts like a buggy member. It sends p calls whose payloads cannot be decoded, and on most
// connections it also flips a bit or truncates the data.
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

// sendToPeerPort connects to the peer port of p, writes b, and returns the connection. It returns nil if
// the node is down.
func (c *cluster) sendToPeerPort(p *member, b []byte) net.Conn {
	conn, err := c.platform.dial(context.Background(), "tcp", p.config.Peers[slices.Index(c.nodes, p)].Address)
	if err != nil {
		return nil
	}
	// The node may have closed the connection already.
	_, _ = conn.Write(b)
	return conn
}

// callPreface returns the bytes that open an RPC connection from a node that belongs to no cluster yet.
// Package peer describes the format.
func callPreface(node string) []byte {
	const version, kindRPC, fixed = 1, 2, 40
	body := slices.Concat(make([]byte, fixed), []byte{byte(len(node))}, []byte(node), []byte{0})
	return slices.Concat([]byte("KISSPEER"), []byte{0, version, kindRPC, 0, byte(len(body))}, body)
}

// appendMalformedCall appends to b a valid frame for a random method. Its payload is not JSON, and is too
// short to be a batch of records.
func appendMalformedCall(b []byte, seq uint64, r *rand.Rand) []byte {
	payload := make([]byte, choose(r, r.IntN(12), 11))
	for i := range payload {
		payload[i] = choose[byte](r, 0, 1, 1, 0xff)
	}
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	frame = binary.BigEndian.AppendUint64(frame, seq)
	frame = binary.BigEndian.AppendUint32(frame, 1000) // the timeout in milliseconds
	frame = append(append(frame, byte(1+r.IntN(peer.MethodCopy))), payload...)
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(frame, crc32.MakeTable(crc32.Castagnoli))), frame...)
}
