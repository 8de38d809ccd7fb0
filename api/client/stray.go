package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// A stray is a canceled write that may still take effect, because it is part of a shared request that is
// still in flight.
type stray struct {
	key string
	// settled is closed when the shared request has ended or will be retried without this write.
	settled <-chan struct{}
}

func (s stray) isSettled() bool {
	select {
	case <-s.settled:
		return true
	default:
		return false
	}
}

// strays tracks the canceled writes that may still take effect, for a client and all clients derived from
// it. A later write to the same key must wait, or the canceled write could overwrite it.
type strays struct {
	mu  sync.Mutex
	all []stray
}

// add records a canceled write. r is the request that the write would have used had it not been combined
// with other calls; it serves only to find the key being written.
func (s *strays) add(r *request, settled <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, stray{targetsOf(r)[0].key, settled})
}

func (s *strays) unsettled() []stray {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, stray.isSettled)
	return slices.Clone(s.all)
}

// await blocks until no canceled write is in flight for any key that r may write. It fails only if ctx ends
// first.
func (s *strays) await(ctx context.Context, r *request) error {
	if r.kind != write {
		return nil
	}
	unsettled := s.unsettled()
	if len(unsettled) == 0 {
		return nil
	}
	targets := targetsOf(r)
	for _, earlier := range unsettled {
		if !slices.ContainsFunc(targets, func(t target) bool { return t.covers(earlier.key) }) {
			continue
		}
		select {
		case <-earlier.settled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// A target is a key that a request may write, or the prefix of such keys.
type target struct {
	key      string
	isPrefix bool
}

func (t target) covers(key string) bool {
	return key == t.key || t.isPrefix && strings.HasPrefix(key, t.key)
}

// documentTarget returns a target that covers one document, or the whole collection if id is empty.
func documentTarget(collection, id string) target {
	return target{key: documentKey(collection, id), isPrefix: id == ""}
}

// targetsOf returns the keys and key prefixes that r may write. It parses the HTTP request, so that it
// works for [Client.Call] too.
func targetsOf(r *request) []target {
	var segments [3]string
	for i, escaped := range strings.SplitN(strings.TrimPrefix(r.path, "/v1/"), "/", len(segments)) {
		segments[i], _ = url.PathUnescape(escaped) // Ignore the error: a node rejects a malformed path anyway.
	}
	model, name, id := segments[0], segments[1], segments[2]
	switch posts := r.method == http.MethodPost; {
	case posts && (r.path == "/v1/tx" || r.path == "/v1/state/batch_put"):
		return targetsOfOperations(r.body)
	case model == "state":
		return []target{{key: name}}
	case model == "doc" && posts:
		return []target{documentTarget(name, "")}
	case model == "doc":
		return []target{documentTarget(name, id)}
	}
	return nil
}

func targetsOfOperations(body []byte) (targets []target) {
	var batch struct {
		Operations []struct{ Op, Key, Collection, ID string }
	}
	_ = json.Unmarshal(body, &batch) // Ignore the error: a node rejects a malformed operation anyway.
	for _, operation := range batch.Operations {
		if strings.HasPrefix(operation.Op, "doc.") {
			targets = append(targets, documentTarget(operation.Collection, operation.ID))
		} else {
			targets = append(targets, target{key: operation.Key})
		}
	}
	return targets
}
