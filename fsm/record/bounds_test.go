package record_test

import "github.com/kissvdb/kissvdb/fsm/record"

func boundsSamples() []sample {
	return []sample{
		sampleOf("unchanged", record.Bounds{}, record.DecodeBounds),
		sampleOf("lowered", record.Bounds{Tombstones: 1 << 20, Keys: 2 << 20, Answers: 4 << 20}, record.DecodeBounds),
		sampleOf("more", record.Result{Kind: record.KindBounds, Offset: 301, More: true}, record.DecodeResult),
	}
}
