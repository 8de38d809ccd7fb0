package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

func (n *node) url() string { return "http://" + n.address }

// overHTTP1 returns a transport that gives each request a connection of its own, and therefore never repeats one.
func overHTTP1() *http.Transport {
	return &http.Transport{DisableKeepAlives: true, DisableCompression: true}
}

func overHTTP2() *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{Protocols: protocols, DisableCompression: true}
}

// preconnect sends a first request, so that the following requests over HTTP/2 share its connection.
func preconnect(ctx context.Context, t *http.Transport, to *node) error {
	r, err := http.NewRequestWithContext(ctx, "GET", to.url()+"/v1/health", nil)
	if err != nil {
		return err
	}
	_, err = transfer(t, r, discard)
	return err
}

// transfer sends r, and passes the body of the response to read. It returns what callers.send returns.
func transfer(t *http.Transport, r *http.Request, read func(io.Reader) error) (int, error) {
	r.Header.Set("Content-Type", "application/json")
	r.GetBody = nil // The transport must not repeat an upload.
	response, err := t.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		reply, _ := io.ReadAll(response.Body) // The status alone is enough.
		return response.StatusCode, fmt.Errorf("%s: %s", response.Status, reply)
	}
	return response.StatusCode, read(response.Body)
}

// postTo transfers a POST request with the given body.
func postTo(ctx context.Context, t *http.Transport, to *node, path, body string, read func(io.Reader) error) (int, error) {
	r, err := http.NewRequestWithContext(ctx, "POST", to.url()+path, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	if to.sender != (header{}) {
		r.Header.Set(to.sender.name, to.sender.value)
	}
	return transfer(t, r, read)
}

// get transfers path from the target of the scene over HTTP/1.1.
func (s *scene) get(ctx context.Context, path string, read func(io.Reader) error) (int, error) {
	r, err := http.NewRequestWithContext(ctx, "GET", s.target.url()+path, nil)
	if err != nil {
		return 0, err
	}
	return transfer(overHTTP1(), r, read)
}

func discard(body io.Reader) error {
	_, err := io.Copy(io.Discard, body)
	return err
}
