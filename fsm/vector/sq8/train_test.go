package sq8

import "testing"

// TestTrainWithoutRows checks that Train accepts an empty sample, which it gets from a collection whose
// vectors all have extreme values.
func TestTrainWithoutRows(t *testing.T) {
	for _, metric := range []Metric{Dot, Cosine, Euclidean} {
		if Train(3, metric, nil, nil) == nil {
			t.Errorf("metric %d has no quantizer", metric)
		}
	}
}
