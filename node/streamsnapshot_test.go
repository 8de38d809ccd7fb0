package node

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestStreamSnapshotSkipsUnrelatedCollections counts the vector collections that a snapshot opens under the store's
// lock.
func TestStreamSnapshotSkipsUnrelatedCollections(t *testing.T) {
	t.Parallel()
	n := openVectors(t)
	for i := range 2 {
		create := record.VectorCreate{Collection: fmt.Append(nil, "c", i), Dim: 2, Metric: record.Dot}
		if _, err := n.Vectors.Create(timeout(t), create, nil); err != nil {
			t.Fatal(err)
		}
	}
	for view, c := range map[string]struct {
		params event.Params
		want   int
	}{
		"a key":            {event.Params{KeyPrefix: []string{"k"}}, 0},
		"a table":          {event.Params{Tables: []string{"t"}}, 0},
		"events of keys":   {event.Params{Types: []string{"state_updated"}}, 0},
		"a collection":     {event.Params{Collection: []string{"docs"}}, 1},
		"events of points": {event.Params{Types: []string{"vector_added"}}, 3},
		"everything":       {event.Params{}, 3},
	} {
		c.params.Live = true
		f, err := event.ParseFilter(c.params)
		if err != nil {
			t.Fatal(err)
		}
		s, err := n.StreamSnapshot(timeout(t), &f, nil, StreamReader{})
		if err != nil {
			t.Fatal(err)
		}
		if len(s.vectors) != c.want {
			t.Errorf("a view of %s opens %d vector collections, want %d", view, len(s.vectors), c.want)
		}
	}
}
