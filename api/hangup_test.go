package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestHangupReaderIsAReader(t *testing.T) {
	text := []byte("GET /v1/health HTTP/1.1\r\nHost: x\r\n\r\n")
	if err := iotest.TestReader(&hangupReader{conn: bytes.NewReader(text), gone: func() {}}, text); err != nil {
		t.Error(err)
	}
}

// TestHangupReader does what net/http does around a request that takes long.
func TestHangupReader(t *testing.T) {
	const next = "next request"
	send := func(client net.Conn) { go client.Write([]byte(next)) }
	for name, c := range map[string]struct {
		meanwhile func(client, server net.Conn)
		gone      bool
		err       error // of the next read; nil = it gets the next request
	}{
		"hangs up":  {func(client, _ net.Conn) { client.Close() }, true, io.EOF},
		"pipelines": {func(client, _ net.Conn) { send(client) }, false, nil},
		"asks later": {func(client, _ net.Conn) {
			time.AfterFunc(time.Minute, func() { send(client) })
		}, false, nil},
		"stays idle": {func(_, server net.Conn) {
			server.SetReadDeadline(time.Now().Add(idleTimeout))
		}, false, os.ErrDeadlineExceeded},
		"is interrupted": {func(client, server net.Conn) {
			server.SetReadDeadline(time.Unix(1, 0))
			synctest.Wait()
			server.SetReadDeadline(time.Time{})
			send(client)
		}, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := net.Pipe()
				ctx, gone := context.WithCancel(t.Context())
				h := &hangupReader{conn: server, gone: gone}
				if n, err := h.Read(make([]byte, 1)); n != 0 || err != nil {
					t.Fatal(n, err)
				}
				<-time.After(2 * hangupDelay)
				c.meanwhile(client, server)
				synctest.Wait()
				if got := ctx.Err() != nil; got != c.gone {
					t.Errorf("gone is %v", got)
				}
				got := make([]byte, len(next))
				if _, err := io.ReadFull(h, got); !errors.Is(err, c.err) || err == nil && string(got) != next {
					t.Errorf("then read %q, %v", got, err)
				}
			})
		})
	}
}

// TestQuickRequestIsNotWatched: the connection is read only for the next request.
func TestQuickRequestIsNotWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rest := bytes.NewBufferString("abcd")
		h := &hangupReader{conn: rest}
		h.Read(make([]byte, 1))
		h.Read(make([]byte, 2))
		<-time.After(2 * hangupDelay)
		if rest.String() != "cd" {
			t.Errorf("%q is left", rest)
		}
	})
}
