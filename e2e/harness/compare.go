package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/internal/task"
)

// Compare checks, through their APIs alone, that nodes have the same state at one index of the
// log and the same stream up to it, byte for byte. It waits for lagging nodes until ctx ends,
// and returns the longest stream.
func Compare(ctx context.Context, nodes map[string]*Client) (stream string, err error) {
	return compareAs(ctx, nodes, EventText)
}

// An eventForm returns the form in which an event is kept until the streams are compared.
type eventForm func(Event) string

// EventText keeps the exact bytes of an event.
func EventText(e Event) string { return e.Raw }

// eventDigest saves the memory for the text, which can amount to hundreds of megabytes per node.
func eventDigest(e Event) string { return fmt.Sprintf("%016x", xxhash.Sum64String(e.Raw)) }

// compareAs is like Compare, but compares and returns the events in the given form.
func compareAs(ctx context.Context, nodes map[string]*Client, form eventForm) (stream string, err error) {
	var asked Checksum
	err = Poll(ctx, func() error {
		for _, c := range nodes {
			_, err := c.Do(ctx, http.MethodPost, "/v1/cluster/checksum", nil, &asked)
			return err
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("cannot request a checksum of the state: %w", err)
	}
	streams := map[string]string{}
	floors := map[string]uint64{}
	for id, c := range nodes {
		if err := Poll(ctx, func() error { return CheckChecksum(ctx, c, asked) }); err != nil {
			return "", fmt.Errorf("%s's checksum at index %d: %w", id, asked.Index, err)
		}
		var events string
		var floor uint64
		// Retry, because a node that finds damaged data closes the stream and is then rebuilt.
		err := Poll(ctx, func() (err error) {
			events, floor, err = ReadStream(ctx, c, asked.Offset, form)
			return err
		})
		if err != nil {
			return "", fmt.Errorf("stream of %s up to %d: %w", id, asked.Offset, err)
		}
		streams[id], floors[id] = events, floor
		if len(events) > len(stream) {
			stream = events
		}
	}
	for a := range streams {
		for b := range streams {
			if floors[a] >= floors[b] && !strings.HasSuffix(streams[b], streams[a]) {
				err = errors.Join(err, fmt.Errorf(
					"the streams of %s (from %d) and %s (from %d) differ before offset %d",
					a, floors[a], b, floors[b], asked.Offset))
			}
		}
	}
	return stream, err
}

// Poll calls check until it returns nil or errDiffer, or ctx is done. The pause between calls is 5 ms plus
// 1% of the elapsed time, and at most 105 ms.
func Poll(ctx context.Context, check func() error) error {
	for start := time.Now(); ; {
		err := check()
		if err == nil || errors.Is(err, errDiffer) {
			return err
		}
		if !task.Sleep(ctx, 5*time.Millisecond+min(time.Since(start)/100, 100*time.Millisecond)) {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// CompareNodes fails t unless all nodes have the same data.
func CompareNodes(t testing.TB, nodes map[string]*Client) {
	t.Helper()
	if _, err := compareAs(RequestContext(t), nodes, eventDigest); err != nil {
		t.Error(err)
	}
}

var errDiffer = errors.New("nodes differ")

// ErrNotYet is the result of a check whose condition does not hold yet.
var ErrNotYet = errors.New("not yet")

// CheckChecksum compares the node's checksum at want.Index with want. It returns ErrNotYet if the node has
// not computed that checksum yet.
func CheckChecksum(ctx context.Context, c *Client, want Checksum) error {
	var sums []Checksum
	if _, err := c.Do(ctx, http.MethodGet, "/v1/cluster/checksum", nil, &sums); err != nil {
		return err
	}
	for _, sum := range sums {
		if sum.Index != want.Index {
			continue
		}
		if sum != want {
			return fmt.Errorf("%w: %+v and %+v", errDiffer, sum, want)
		}
		return nil
	}
	return ErrNotYet
}

// ReadStream returns all events that the node retains up to offset in the given form, and the offset of the
// first retained event.
func ReadStream(ctx context.Context, c *Client, offset uint64, form eventForm) (events string, floor uint64, err error) {
	if offset == 0 {
		return "", 1, nil
	}
	s, err := c.Stream(ctx, 0)
	if err != nil {
		return "", 0, err
	}
	defer s.Close()
	var b strings.Builder
	floor = 1
	for next := uint64(1); next <= offset; {
		e, err := s.Next()
		if err != nil {
			return "", 0, fmt.Errorf("before offset %d: %w", next, err)
		}
		if e.Type == "gap" && b.Len() == 0 {
			floor = e.ID + 1
			next = floor
			continue
		}
		if e.ID != next {
			return "", 0, fmt.Errorf("%w: the next event has offset %d, want %d", errDiffer, e.ID, next)
		}
		b.WriteString(form(e))
		next++
	}
	return b.String(), floor, nil
}

// compare checks that the running members have the same data, and the same running hash over their event
// logs.
func (c *Cluster) compare() {
	c.t.Helper()
	nodes := map[string]*Client{}
	for _, m := range c.Running() {
		nodes[m.ID] = m.Client
	}
	if len(nodes) == 0 {
		return
	}
	CompareNodes(c.t, nodes)
	type position struct{ head, chain uint64 }
	c.WaitFor("equal hash chains", func() error {
		positions := map[position][]string{}
		for _, m := range c.Running() {
			at := position{m.Node.Events().Head(), m.Node.Events().Chain()}
			positions[at] = append(positions[at], m.ID)
		}
		if len(positions) != 1 {
			return fmt.Errorf("%v", positions)
		}
		return nil
	})
}
