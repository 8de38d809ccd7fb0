package record_test

import "github.com/kissvdb/kissvdb/fsm/record"

func selectionSamples() []sample {
	del := record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"a":1}`)}
	return []sample{
		sampleOf("complete", record.Selection{Delete: record.Encode(&del), Offset: 300}, record.DecodeSelection),
		sampleOf("partial", record.Selection{Delete: record.Encode(&del), Offset: 300, Last: "b", IDs: []string{"a", "b"}}, record.DecodeSelection),
		sampleOf("selected", record.Result{Kind: record.KindSelection, Offset: 301}, record.DecodeResult),
		sampleOf("step", record.DocDelete{Collection: del.Collection, Filter: del.Filter, Step: true}, record.DecodeDocDelete),
	}
}
