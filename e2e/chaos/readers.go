package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

// reader follows the stream during all faults and keeps its bytes.
type reader struct {
	name string
	// follow reads the events after r.last until the stream breaks.
	follow func(ctx context.Context, r *reader) error
	// bare is set if the reader sees only the data of each event, without the SSE framing.
	bare bool
	// part is a substring that identifies the events that the reader may see. If it is empty, the reader
	// may see all events.
	part string

	mu   sync.Mutex
	text strings.Builder
	last uint64
	// begin is the offset at which the stream resumed after the latest restore that the reader has noticed.
	begin uint64
	// past holds the text of earlier streams. At each restore, the reader moves its text to past[r.begin],
	// and then updates r.begin.
	past map[uint64]string
}

// readers returns three stream readers. The first uses plain HTTP and, like a browser, reconnects when it
// loses its connection. The second uses the Go client. The third has a token that may read only the
// documents.
func (r *run) readers() ([]*reader, error) {
	token, err := access.Sign(apiKey, access.Claims{Read: []string{"doc/" + people},
		RegisteredClaims: jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(r.Duration + time.Hour))}})
	if err != nil {
		return nil, err
	}
	next := 0
	plain := func(ctx context.Context, to *reader) error {
		next++
		// Switch nodes after a second, even if there is no fault. Closing the stream during a read would make net/http
		// wait for a mutex, which stops the clock of the simulation.
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		s, err := r.cluster.nodes[next%len(r.cluster.nodes)].Stream(ctx, to.last)
		if err != nil {
			// The node is down. The next call tries the next node.
			return nil
		}
		defer s.Close()
		for {
			e, err := s.Next()
			if err != nil {
				return nil // continue with the next node
			}
			if e.Type == "gap" && strings.Contains(string(e.Data), `"restored"`) {
				to.restart(e.ID)
				continue
			}
			if err := to.take(e.ID, e.Raw); err != nil {
				return err
			}
		}
	}
	library := func(credential string) func(context.Context, *reader) error {
		return func(ctx context.Context, to *reader) error {
			c, err := r.client(credential)
			if err != nil {
				return err
			}
			defer c.Close()
			for e, err := range c.Stream(ctx, client.Events{After: to.last}) {
				if err != nil {
					return err
				}
				// Both reasons indicate a restore. A client that was disconnected across two restores gets
				// "other_cluster", because it cannot tell that the new cluster descends from the cluster
				// that it knew.
				if e.Type == client.Gap && (e.Reason == "restored" || e.Reason == "other_cluster") {
					to.restart(e.Offset)
					continue
				}
				if err := to.take(e.Offset, string(e.Raw)+"\n"); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return []*reader{
		{name: "the reader of streams", follow: plain, past: map[uint64]string{}},
		{name: "the client's stream", follow: library(apiKey), bare: true, past: map[uint64]string{}},
		{
			name: "the bearer of a token", follow: library(token), bare: true,
			part: `"key":"` + docName, past: map[uint64]string{},
		},
	}, nil
}

func (r *reader) take(offset uint64, text string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if offset <= r.last || offset != r.last+1 && r.part == "" {
		return fmt.Errorf("%s got offset %d after %d", r.name, offset, r.last)
	}
	r.last = offset
	r.text.WriteString(text)
	return nil
}

// restart is called when the reader learns of a restore. It sets the text read so far aside, and continues
// with the events after the given offset.
func (r *reader) restart(begin uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.past[r.begin] = r.text.String()
	r.text.Reset()
	r.begin, r.last = begin, begin
}

func (r *reader) run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := r.follow(ctx, r); err != nil && ctx.Err() == nil {
			return err
		}
		time.Sleep(retryPause)
	}
	return nil
}

// seen returns the text that the reader should have recorded for stream.
func (r *reader) seen(stream string) string {
	if !r.bare {
		return stream
	}
	var data strings.Builder
	for line := range strings.Lines(stream) {
		if text, ok := strings.CutPrefix(line, "data: "); ok && strings.Contains(text, r.part) {
			data.WriteString(text)
		}
	}
	return data.String()
}

// check waits until the reader has received all of stream, which holds the events since the last restore,
// and compares the bytes. For the streams before earlier restores it compares only the common prefix,
// because the reader might have missed the end, or seen events that a restore has undone.
func (r *reader) check(before []epoch, stream string) error {
	stream = r.seen(stream)
	err := eventually(recoveryTimeout, r.name+" to see all", func(context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		switch seen := r.text.String(); {
		case len(seen) < len(stream):
			return errors.New("it is behind")
		case !strings.HasPrefix(seen, stream):
			return errors.New("its bytes differ from those of the nodes")
		}
		return nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range before {
		seen, want := r.past[e.begin], r.seen(e.stream)
		if !strings.HasPrefix(seen, want) && !strings.HasPrefix(want, seen) {
			err = errors.Join(err, fmt.Errorf("%s saw other bytes before a restore, from offset %d", r.name, e.begin))
		}
	}
	return err
}
