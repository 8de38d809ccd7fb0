// Package backlog makes many filtered streams resume far behind at the same moment, as the consumers of a
// node do when it fails. A benchmark and a test in containers share it.
package backlog

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"time"
)

const (
	collection = "backlog"
	writers    = 64

	// maxConnecting limits the streams that have begun to connect, but have not sent their request. A single
	// busy process would otherwise open all connections first, and a node closes those beyond 1,024.
	maxConnecting  = 128
	reconnectDelay = 100 * time.Millisecond
)

// A Backlog is a series of events, each of which is the write of a document that belongs to one of the
// streams.
type Backlog struct {
	Events, Streams int
	// DocumentBytes is the approximate size of a document.
	DocumentBytes int

	// Since is the offset before the first event. Write sets it.
	Since string
}

// Write writes the documents to the node at the base URL, one per request.
func (b *Backlog) Write(ctx context.Context, node string) error {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writers}}
	defer client.CloseIdleConnections()
	var err error
	if b.Since, err = put(ctx, client, node+"/v1/state/"+collection, `{"value":"start"}`); err != nil {
		return err
	}
	text := strings.Repeat("x", b.DocumentBytes)
	return each(writers, func(writer int) error {
		for n := writer; n < b.Events; n += writers {
			target := fmt.Sprintf("%s/v1/doc/%s/%d", node, collection, n)
			document := fmt.Sprintf(`{"owner":%d,"text":%q}`, n%b.Streams, text)
			if _, err := put(ctx, client, target, document); err != nil {
				return err
			}
		}
		return nil
	})
}

// put returns the offset of the write.
func put(ctx context.Context, client *http.Client, target, body string) (string, error) {
	response, err := send(ctx, client, http.MethodPut, target, body)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.Header.Get("Kiss-Offset"), err
}

// Resume opens all streams at once, in equal shares on the nodes, each with a filter of its own. It returns
// when every stream has received its events and has caught up. The streams stay open until ctx ends.
func (b *Backlog) Resume(ctx context.Context, nodes []string) error {
	o := opener{&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, make(chan struct{}, maxConnecting)}
	return each(b.Streams, func(owner int) error {
		if err := b.follow(ctx, o, nodes[owner%len(nodes)], owner); err != nil {
			return fmt.Errorf("stream %d has not caught up: %w", owner, errors.Join(ctx.Err(), err))
		}
		return nil
	})
}

func (b *Backlog) follow(ctx context.Context, o opener, node string, owner int) error {
	query := url.Values{
		"since": {b.Since}, "progress": {"1"}, "collection": {collection}, "filter": {fmt.Sprintf(`{"owner":%d}`, owner)},
	}
	response, err := o.open(ctx, node+"/v1/stream?"+query.Encode())
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { response.Body.Close() })
	got, want := 0, (b.Events-owner+b.Streams-1)/b.Streams
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		switch lines.Text() {
		case "event: state_updated":
			got++
		case "event: caught_up":
			if got != want {
				return fmt.Errorf("it received %d events instead of %d", got, want)
			}
			return nil
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

// opener opens streams.
type opener struct {
	client     *http.Client
	connecting chan struct{}
}

// open tries to open a stream until it succeeds or ctx ends, as the client libraries do.
func (o opener) open(ctx context.Context, target string) (*http.Response, error) {
	for {
		o.connecting <- struct{}{}
		sent := sync.OnceFunc(func() { <-o.connecting })
		trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }}
		response, err := send(httptrace.WithClientTrace(ctx, trace), o.client, http.MethodGet, target, "")
		sent()
		if err == nil {
			return response, nil
		}
		select {
		case <-time.After(reconnectDelay):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// send returns an error unless the status of the response is 200.
func send(ctx context.Context, client *http.Client, method, target, body string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	reply, _ := io.ReadAll(response.Body) // The status alone is enough.
	return nil, fmt.Errorf("%s %s: %s: %s", method, target, response.Status, reply)
}

// each calls f concurrently with the numbers below n, and returns the first error.
func each(n int, f func(int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return cmp.Or(errs...)
}
