package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/kissvdb/kissvdb/fsm/vector"
)

// A collectionMetric has one sample for each vector collection.
type collectionMetric struct {
	name, help string
	counter    bool
	value      func(*vector.Info) float64
}

func collectionMetrics() []collectionMetric {
	return []collectionMetric{{
		name: "kissvdb_vector_live", help: "Number of points in the collection.",
		value: func(i *vector.Info) float64 { return float64(i.Live) },
	}, {
		name:  "kissvdb_vector_deleted",
		help:  "Number of points replaced or deleted since the collection was last vacuumed on this node.",
		value: func(i *vector.Info) float64 { return float64(i.Deleted) },
	}, {
		name:  "kissvdb_vector_unindexed",
		help:  "Number of points in the collection that are waiting for a graph on this node.",
		value: func(i *vector.Info) float64 { return float64(i.Unindexed) },
	}, {
		name:  "kissvdb_vector_scanned",
		help:  "Number of points in the collection for which no graph is planned on this node.",
		value: func(i *vector.Info) float64 { return float64(i.Scanned) },
	}, {
		name:  "kissvdb_vector_segments",
		help:  "Number of segments in the collection: one per graph, and one for the points without a graph.",
		value: func(i *vector.Info) float64 { return float64(i.Segments) },
	}, {
		name: "kissvdb_vector_file_bytes", help: "Size of the collection's file.",
		value: func(i *vector.Info) float64 { return float64(i.FileBytes) },
	}, {
		name: "kissvdb_vector_index_bytes", help: "Size of the collection's graphs.",
		value: func(i *vector.Info) float64 { return float64(i.IndexBytes) },
	}, {
		name: "kissvdb_vector_memory_bytes", help: "Approximate memory used by the collection.",
		value: func(i *vector.Info) float64 { return float64(i.Memory) },
	}, {
		name: "kissvdb_vector_builds_total", counter: true,
		help:  "Number of graphs built for the collection since this node started.",
		value: func(i *vector.Info) float64 { return float64(i.Builds) },
	}, {
		name: "kissvdb_vector_build_seconds_total", counter: true,
		help:  "Total time spent building graphs for the collection.",
		value: func(i *vector.Info) float64 { return i.BuildSeconds },
	}}
}

// withCollections returns a gatherer for the metrics of the vector collections and the metrics that the gatherer
// "others" collects. infos must return the collections sorted by name. The metrics of the collections bypass the
// registry, which would validate, hash and sort each of their samples.
func withCollections(others prometheus.Gatherer, infos func() []vector.Info) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		families, err := others.Gather()
		collections := infos()
		if len(collections) == 0 {
			return families, err
		}
		labels := collectionLabels(collections)
		for _, m := range collectionMetrics() {
			families = append(families, m.family(collections, labels))
		}
		slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
		return families, err
	}
}

// collectionLabels returns the label of each collection.
func collectionLabels(collections []vector.Info) []*dto.LabelPair {
	name, labels := "collection", make([]*dto.LabelPair, len(collections))
	for i := range collections {
		labels[i] = &dto.LabelPair{Name: &name, Value: &collections[i].Name}
	}
	return labels
}

// family returns the samples of m for the given collections and their labels.
func (m collectionMetric) family(collections []vector.Info, labels []*dto.LabelPair) *dto.MetricFamily {
	n := len(collections)
	family := &dto.MetricFamily{Name: &m.name, Help: &m.help, Metric: make([]*dto.Metric, n)}
	values, samples := make([]float64, n), make([]dto.Metric, n)
	for i := range collections {
		values[i] = m.value(&collections[i])
		samples[i].Label = labels[i : i+1 : i+1]
		family.Metric[i] = &samples[i]
	}
	if m.counter {
		family.Type = dto.MetricType_COUNTER.Enum()
		counters := make([]dto.Counter, n)
		for i := range counters {
			counters[i].Value, samples[i].Counter = &values[i], &counters[i]
		}
		return family
	}
	family.Type = dto.MetricType_GAUGE.Enum()
	gauges := make([]dto.Gauge, n)
	for i := range gauges {
		gauges[i].Value, samples[i].Gauge = &values[i], &gauges[i]
	}
	return family
}
