package record_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func versionedSamples() []sample {
	return []sample{
		sampleOf("versioned", record.Versioned{Format: 6, Record: record.Encode(&record.DocDelete{Collection: []byte("c")})}, record.DecodeVersioned),
	}
}

func limitsSamples() []sample {
	return []sample{
		sampleOf("versioned with limits", record.Versioned{Format: 11, Record: record.Encode(&record.SQLBegin{}), SQLLimits: record.SQLLimits{Trusted: true, TimeoutMS: 300}}, record.DecodeVersioned),
	}
}

func captureSamples() []sample {
	exec := record.Encode(record.NewSQLExec(record.SQLStatement{SQL: []byte("DELETE FROM t")}))
	return []sample{{
		name: "capture row changes", value: exec, bytes: record.CaptureRowChanges(exec),
		decode: func(b []byte) (any, []byte, error) { return b[1:], record.CaptureRowChanges(b[1:]), nil },
	}}
}

func TestVersioned(t *testing.T) {
	drop := record.Encode(&record.DocDelete{Collection: []byte("c")})
	wrapped := record.Encode(&record.Versioned{Format: 6, Record: drop})
	if format, frees := record.FormatOf(wrapped), record.FreesSpace(wrapped); format != 6 || !frees {
		t.Errorf("format %d, frees space: %v", format, frees)
	}
	for _, bad := range []record.Versioned{
		{Format: 5, Record: drop}, {Format: record.Format + 1, Record: drop}, {Format: 6}, {Format: 6, Record: wrapped}, {Format: 6, Record: record.CaptureRowChanges(drop)},
	} {
		if _, err := record.DecodeVersioned(record.Encode(&bad)); err == nil {
			t.Errorf("%+v decodes", bad)
		}
	}
}
