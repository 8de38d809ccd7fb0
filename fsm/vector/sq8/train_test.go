package sq8

import "testing"

// TestTrainWithoutRows checks that Train accepts an empty sample. Package vector leaves vectors with
// extreme norms out of the sample, so the sample is empty if a collection has no other vectors.
func TestTrainWithoutRows(t *testing.T) {
	for _, metric := range []Metric{Dot, Cosine, Euclidean} {
		if Train(3, metric, nil, nil) == nil {
			t.Errorf("metric %d has no quantizer", metric)
		}
	}
}
