package main

import (
	"context"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

func TestMain(m *testing.M) { testenv.Main(m, 2) }

func startNode(t *testing.T) *clienttest.Cluster {
	return clienttest.Start(t, 1, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
}

// TestBesideOtherClients runs the program while another client writes to all models, as the scripts of the container
// tests may.
func TestBesideOtherClients(t *testing.T) {
	t.Parallel()
	cluster := startNode(t)
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- run(writing, cluster.URLs()) }()

	other := cluster.Client()
	clienttest.WaitFor(t, "the first write", func() error {
		_, err := other.Get(t.Context(), name(0, 0))
		return err
	})
	if err := other.Vectors("other").Create(t.Context(), 1, client.Cosine); err != nil {
		t.Error(err)
	}
	var tx client.Tx
	tx.Put("addresses", "swapped")
	tx.PutDocument("other", name(0, 0), map[string]int{"n": 1})
	tx.UpsertVector("other", client.Point{ID: name(0, 0), Vector: []float32{1}})
	tx.Exec("CREATE TABLE other AS SELECT * FROM " + visits)
	if err := other.Commit(t.Context(), &tx); err != nil {
		t.Error(err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestCountEvents checks that the count notices each lost or doubled event of a write.
func TestCountEvents(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), startNode(t).Client()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(prepare(ctx, c))
	began := c.Offset()
	must(write(ctx, c, 0, 0))
	must(write(ctx, c, 0, 1))
	_, err := c.Put(ctx, end, true)
	must(err)
	events, err := follow(ctx, c, began)
	must(err)

	if total, err := countEvents(events, []int{2}); total != 2 || err != nil {
		t.Errorf("the complete stream has %d writes: %v", total, err)
	}
	if _, err := countEvents(events, []int{1}); err == nil {
		t.Error("a write that was never made is accepted")
	}
	for i, event := range events[:2*eventsOfWrite] {
		if _, err := countEvents(slices.Delete(slices.Clone(events), i, i+1), []int{2}); err == nil {
			t.Errorf("the loss of %s is accepted", event.Raw)
		}
		if _, err := countEvents(append(slices.Clone(events), event), []int{2}); err == nil {
			t.Errorf("a second %s is accepted", event.Raw)
		}
	}
}
