package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/backlog"
)

const (
	smallKey   = "/v1/state/small"
	smallValue = `{"value":"small"}`

	probeInterval = 100 * time.Millisecond
	// probeTimeout is the time after which the image's health check gives up.
	probeTimeout = 5 * time.Second
	// deadline limits every wait for something that must happen.
	deadline = time.Minute
)

// watch calls crowd. Meanwhile it sends small requests to every node and samples its memory. The first small
// request that fails on a node is an error.
func (c *cluster) watch(ctx context.Context, crowd func() error) error {
	watching, stop := context.WithCancel(ctx)
	errs := make([]error, len(c.nodes))
	var running sync.WaitGroup
	for i, n := range c.nodes {
		running.Go(func() {
			for tick := time.Tick(probeInterval); watching.Err() == nil; <-tick {
				n.peakBytes = max(n.peakBytes, n.residentBytes())
			}
		})
		running.Go(func() {
			for tick := time.Tick(probeInterval); watching.Err() == nil && errs[i] == nil; <-tick {
				errs[i] = n.probe(ctx)
			}
		})
	}
	err := crowd()
	stop()
	running.Wait()
	return errors.Join(append(errs, err)...)
}

// probe sends a put, a get and the health checks.
func (n *node) probe(ctx context.Context) error {
	for _, r := range []struct{ method, path, body string }{
		{"PUT", smallKey, smallValue}, {"GET", smallKey, ""}, {"GET", "/v1/health", ""}, {"GET", "/readyz", ""},
	} {
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		start := time.Now()
		_, err := call(limited, r.method, n.url()+r.path, r.body)
		cancel()
		n.slowest = max(n.slowest, time.Since(start))
		if err != nil {
			return fmt.Errorf("a small request to %s has failed beside the crowd: %w", n.id, err)
		}
	}
	return nil
}

// checkTransfers checks that every node completes the kinds of transfers that the crowds leave unfinished.
func (c *cluster) checkTransfers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	for _, n := range c.nodes {
		if err := n.checkTransfers(ctx); err != nil {
			return fmt.Errorf("%s does not work after the crowd has left: %w", n.id, err)
		}
	}
	return nil
}

func (n *node) checkTransfers(ctx context.Context) error {
	if _, err := call(ctx, "PUT", n.url()+largeKey, largeValue()); err != nil {
		return err
	}
	for _, r := range []struct {
		method, path, body string
		bytes              int
	}{{"GET", largeKey, "", uploadBytes}, {"POST", "/v1/sql/query", largeQuery, resultBytes}} {
		reply, err := call(ctx, r.method, n.url()+r.path, r.body)
		if err != nil {
			return err
		}
		if len(reply) < r.bytes {
			return fmt.Errorf("%s %s returns %d bytes instead of at least %d", r.method, r.path, len(reply), r.bytes)
		}
	}
	missed := backlog.Backlog{Events: 100, Streams: 10, DocumentBytes: documentBytes}
	if err := missed.Write(ctx, n.url()); err != nil {
		return err
	}
	return missed.Resume(ctx, []string{n.url()})
}

// call sends a request on a new connection, and returns the body of the response if its status is 200.
func call(ctx context.Context, method, url, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	// Unlike the default transport, this one ignores any proxy that the environment names.
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, reply)
	}
	return reply, err
}
