package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestTransport(t *testing.T) {
	t.Parallel()
	var connections atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.URL.Path {
		case "/close":
			w.Header().Set("Connection", "close")
		case "/hint":
			w.WriteHeader(http.StatusEarlyHints)
		case "/endless":
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return
		}
		w.Write(body)
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	tr := newTransport(nil)
	defer tr.CloseIdleConnections()
	send := func(ctx context.Context, path, body string) *http.Response {
		t.Helper()
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, server.URL+path, strings.NewReader(body))
		res, err := tr.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	echo := func(path, body string, wantConnections int64) {
		t.Helper()
		res := send(t.Context(), path, body)
		defer res.Body.Close()
		if got, err := io.ReadAll(res.Body); string(got) != body || err != nil || connections.Load() != wantConnections {
			t.Fatalf("%s: %d bytes, %v, %d connections", path, len(got), err, connections.Load())
		}
	}
	echo("/", "a", 1)
	echo("/hint", strings.Repeat("b", maxInlineBody), 1)
	echo("/close", "c", 1)
	echo("/", "d", 2)

	// A connection with an unread response, or that the server has closed, is not used again.
	send(t.Context(), "/", "e").Body.Close()
	echo("/", "f", 3)
	server.CloseClientConnections()
	echo("/", "g", 4)

	ctx, cancel := context.WithCancel(t.Context())
	res := send(ctx, "/endless", "h")
	defer res.Body.Close()
	go cancel()
	if _, err := io.ReadAll(res.Body); !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: %v", err)
	}
	echo("/", "i", 5)
	echo("/", strings.Repeat("j", 1<<20), 6)
}
