package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/backlog"
)

const (
	largeKey    = "/v1/state/large"
	uploadBytes = 1_000_000

	// largeQuery returns 3,000 rows of 1,000 bytes.
	largeQuery = `{"sql":"WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids LIMIT 3000) ` +
		`SELECT hex(zeroblob(500)) AS text FROM ids"}`
	resultBytes = 3_000_000

	documentBytes = 256
	// receiveBuffer keeps the kernel from reading a response on behalf of a client that stalls.
	receiveBuffer = 4096
)

func largeValue() string { return `{"value":"` + strings.Repeat("x", uploadBytes) + `"}` }

// stalled holds the number of clients of each kind that stall on the leader.
type stalled struct {
	uploads int // puts that lack their last byte
	results int // queries whose result nobody reads
	streams int // streams that nobody reads, 6,000 events behind
	hold    time.Duration
}

func scenarios(hold time.Duration) []scenario {
	return []scenario{
		{"uploads", stalled{uploads: 600, hold: hold}.run},
		{"results", stalled{results: 200, hold: hold}.run},
		{"streams", stalled{streams: 1500, hold: hold}.run},
		{"together", stalled{uploads: 600, results: 200, streams: 1500, hold: hold}.run},
		{"resume", resume},
	}
}

func (s stalled) run(ctx context.Context, c *cluster) error {
	leader := c.nodes[0]
	missed := backlog.Backlog{Events: 6000, Streams: 1, DocumentBytes: documentBytes}
	if err := missed.Write(ctx, leader.url()); err != nil {
		return err
	}
	upload := encode("PUT", largeKey, largeValue())
	var requests [][]byte
	for i := range max(s.uploads, s.results, s.streams) {
		if i < s.uploads {
			requests = append(requests, upload[:len(upload)-1])
		}
		if i < s.results {
			requests = append(requests, encode("POST", "/v1/sql/query", largeQuery))
		}
		if i < s.streams {
			requests = append(requests, encode("GET", "/v1/stream?since="+missed.Since, ""))
		}
	}
	return c.watch(ctx, func() error { return stall(ctx, leader.address, requests, s.hold) })
}

func encode(method, path, body string) []byte {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: localhost\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
}

// stall sends each request on a connection of its own, and then neither reads nor writes for the time hold.
func stall(ctx context.Context, address string, requests [][]byte, hold time.Duration) error {
	var writing sync.WaitGroup
	defer writing.Wait()
	dialer := net.Dialer{Control: limitReceiveBuffer, Timeout: deadline}
	for _, request := range requests {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil {
			return fmt.Errorf("a client of the crowd could not connect: %w", err)
		}
		defer conn.Close()
		// Send the header before the next client connects, because a node limits the connections without one.
		header := bytes.Index(request, []byte("\r\n\r\n")) + 4
		if _, err := conn.Write(request[:header]); err != nil {
			return fmt.Errorf("a client of the crowd could not send its request: %w", err)
		}
		writing.Go(func() { _, _ = conn.Write(request[header:]) }) // The node may let an upload wait, or end it.
	}
	select {
	case <-time.After(hold):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func limitReceiveBuffer(_, _ string, socket syscall.RawConn) error {
	var err error
	controlErr := socket.Control(func(fd uintptr) {
		err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, receiveBuffer)
	})
	return cmp.Or(controlErr, err)
}

// resume kills the leader, and lets 3,000 filtered streams resume on the other nodes.
func resume(ctx context.Context, c *cluster) error {
	missed := backlog.Backlog{Events: 5000, Streams: 3000, DocumentBytes: documentBytes}
	if err := missed.Write(ctx, c.nodes[0].url()); err != nil {
		return err
	}
	if err := c.killLeader(ctx); err != nil {
		return err
	}
	return c.watch(ctx, func() error {
		limited, cancel := context.WithTimeout(ctx, deadline)
		defer cancel()
		start := time.Now()
		if err := missed.Resume(limited, []string{c.nodes[0].url(), c.nodes[1].url()}); err != nil {
			return err
		}
		fmt.Fprintf(os.Stdout, "all streams have caught up after %s\n", time.Since(start).Round(time.Millisecond))
		return nil
	})
}
