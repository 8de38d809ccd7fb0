package clients_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// A history holds the documents after each change.
type history struct {
	items map[string]string // the current documents, by key
	at    []map[string]string
}

// matches reports whether the test's filter selects a document.
func matches(value string) bool { return value[len(value)-2] == '1' }

// TestViewEqualsTheState maintains views while documents change at random, connections
// are cut, nodes are killed and old events are dropped. At each offset, a view must equal
// the documents at that offset.
func TestViewEqualsTheState(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) {
		cfg.Events.SegmentBytes, cfg.Events.Retention, cfg.Events.Ring = 8000, 2, 20
	}})
	ctx := testContext(t)
	c := cluster.Client()
	tasks := c.Documents("tasks")

	type seen struct {
		offset uint64
		items  map[string]string
	}
	const views, changes = 4, 600
	var all [views][]seen
	snapshots := [views]int{}
	ended := make(chan error, views)
	stop, cancel := context.WithCancel(ctx)
	defer cancel()
	pace, written := make(chan struct{}), make(chan struct{})
	for i := range views {
		reader, _ := throughProxies(t, cluster, between(2000, 24_000))
		go func() {
			for view, err := range reader.View(stop, client.Events{Collection: "tasks", Filter: client.Filter{"n": 1}}) {
				if err != nil {
					ended <- err
					return
				}
				items := map[string]string{}
				for key, e := range view.Keys {
					items[key] = string(e.Value)
				}
				if view.Change.Type == client.Snapshot {
					snapshots[i]++
				}
				all[i] = append(all[i], seen{view.Offset, items})
				// Stop once the view includes the final document, "last".
				if view.Offset > changes {
					break
				}
				if i == 0 { // a slow consumer, which falls behind the retained events
					select {
					case <-pace:
					case <-written:
					}
				}
			}
			ended <- nil
		}()
	}

	p := history{items: map[string]string{}, at: []map[string]string{{}}}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range changes {
		id := fmt.Sprint(random.IntN(40))
		key := "doc:tasks:" + id
		if _, there := p.items[key]; there && random.IntN(4) == 0 {
			_, err := tasks.Delete(ctx, id)
			must(t, err)
			delete(p.items, key)
		} else {
			doc := map[string]any{"a": fmt.Sprintf("%0100d", i), "n": random.IntN(3)}
			put, err := tasks.Put(ctx, id, doc)
			must(t, err)
			p.items[key] = string(put.Doc)
		}
		p.at = append(p.at, maps.Clone(p.items))
		if i%80 == 0 {
			select {
			case pace <- struct{}{}:
			default:
			}
		}
		if i%200 == 100 {
			follower := cluster.Followers()[0]
			follower.Kill()
			follower.Restart()
		}
	}
	_, err := tasks.Put(ctx, "last", map[string]int{"n": 1})
	must(t, err)
	p.items["doc:tasks:last"] = `{"n":1}`
	p.at = append(p.at, maps.Clone(p.items))
	close(written)
	for range views {
		must(t, <-ended)
	}
	if snapshots[0] < 2 {
		t.Error("the history has not passed the slow view")
	}
	for i := range views {
		for _, v := range all[i] {
			want := maps.Clone(p.at[v.offset])
			maps.DeleteFunc(want, func(_, value string) bool { return !matches(value) })
			if !maps.Equal(v.items, want) {
				t.Fatalf("view %d at offset %d: %v\nwant %v", i, v.offset, v.items, want)
			}
		}
		t.Logf("view %d: %d states, %d snapshots", i, len(all[i]), snapshots[i])
	}
}
