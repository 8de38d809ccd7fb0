package record_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func docSamples() []sample {
	return []sample{
		sampleOf("patch", record.DocPatch{Key: []byte("doc:notes:1"), Patch: []byte(`{"a":null}`), MaxBytes: 1 << 20}, record.DecodeDocPatch),
		sampleOf("patch with if_revision", record.DocPatch{Key: []byte("doc:notes:ñ"), Patch: []byte("1"), IfRevision: record.Some(300)}, record.DecodeDocPatch),
		sampleOf("delete what matches", record.DocDelete{Collection: []byte("notes"), Filter: []byte(`{"a":1}`)}, record.DecodeDocDelete),
		sampleOf("delete by text", record.DocDelete{Collection: []byte("notes"), Filter: []byte(`{"$text":"a"}`), Text: true}, record.DecodeDocDelete),
		sampleOf("delete all or none", record.DocDelete{Collection: []byte("notes"), Filter: []byte{}, All: true}, record.DecodeDocDelete),
	}
}

func docResultSamples() []sample {
	return []sample{
		sampleOf("patched", record.Result{
			Kind: record.KindDocPatch, Offset: 42, Revision: 5, ExpiresAt: sampleTime, Value: []byte(`{"x":1}`),
		}, record.DecodeResult),
		sampleOf("deleted", record.Result{Kind: record.KindDocDelete, Offset: 10_042, Count: 10_000, More: true}, record.DecodeResult),
		sampleOf("nothing deleted", record.Result{Kind: record.KindDocDelete, Offset: 42}, record.DecodeResult),
	}
}

// TestFormatOfFilter checks that a filter with $text or $id requires the record format that introduced the
// operator.
func TestFormatOfFilter(t *testing.T) {
	for want, d := range map[[3]uint64]record.DocDelete{{2, 4, 2}: {}, {5, 5, 5}: {Text: true}, {7, 7, 7}: {Text: true, ID: true}} {
		d.Collection, d.Filter = []byte("notes"), []byte(`{"$text":"a"}`)
		v := record.VectorDeleteMatching(d)
		tx := record.Tx{Operations: [][]byte{record.Encode(&d)}}
		got := [3]uint64{record.FormatOf(record.Encode(&d)), record.FormatOf(record.Encode(&v)), record.FormatOf(record.Encode(&tx))}
		if decoded, err := record.DecodeDocDelete(record.Encode(&d)); got != want || err != nil || decoded.ID != d.ID {
			t.Errorf("%+v: formats %v, want %v: %v", d, got, want, err)
		}
	}
}
