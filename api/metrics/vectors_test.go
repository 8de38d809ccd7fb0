package metrics

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/fsm/vector"
)

// TestCollectionMetrics checks that the samples of collections take few allocations, and that they are as
// consistent and as sorted as a registry would make them.
func TestCollectionMetrics(t *testing.T) {
	infos := make([]vector.Info, 500)
	for i := range infos {
		infos[i] = vector.Info{Name: fmt.Sprintf("c%03d", i), Live: uint64(i), Builds: 2}
	}
	others := prometheus.NewRegistry()
	others.MustRegister(newCounter("a_total", "The first metric."), newCounter("z_total", "The last metric."))
	all := withCollections(others, func() []vector.Info { return infos })
	got, err := all.Gather()
	if err != nil {
		t.Fatal(err)
	}
	checked, err := prometheus.Gatherers{all}.Gather()
	if err != nil || fmt.Sprint(got) != fmt.Sprint(checked) {
		t.Errorf("the library refuses or reorders the metrics: %v", err)
	}
	if want := len(collectionMetrics()) + 2; len(got) != want {
		t.Errorf("there are %d metrics, want %d", len(got), want)
	}
	if n := testing.AllocsPerRun(3, func() { _, _ = all.Gather() }); n > 2*float64(len(infos)) {
		t.Errorf("the metrics of %d collections take %v allocations", len(infos), n)
	}
}
