package record_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// fuzzDecoder checks three properties of a decoder on any input. It does not panic. It allocates at most a
// multiple of the input size, plus a little for the fuzzer. If the input decodes, encoding the value again
// yields the same bytes.
func fuzzDecoder(f *testing.F, seeds []sample, decode func([]byte) (any, []byte, error)) {
	for _, s := range seeds {
		f.Add(s.bytes)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, again, err := decode(b)
		runtime.ReadMemStats(&after)
		if got, most := after.TotalAlloc-before.TotalAlloc, uint64(256*len(b)+1<<20); got > most {
			t.Fatalf("%d bytes of input made the decoder allocate %d", len(b), got)
		}
		if err == nil && !bytes.Equal(again, b) {
			t.Fatalf("decoded\n%x, encoded again\n%x", b, again)
		}
	})
}

func FuzzEntry(f *testing.F) { fuzzDecoder(f, samplesOf[record.Entry](), decodeEntry) }
func FuzzResult(f *testing.F) {
	fuzzDecoder(f, samplesOf[record.Result](), decoder(record.DecodeResult))
}
func FuzzEvent(f *testing.F) { fuzzDecoder(f, samplesOf[record.Event](), decoder(record.DecodeEvent)) }

// FuzzRecord picks the decoder by the record's kind, as apply does. The functions in the kinds table must
// not panic on any input either.
func FuzzRecord(f *testing.F) {
	seeds, byKind := allRecordSamples(), map[record.Kind]sample{}
	for _, s := range seeds {
		byKind[record.KindOf(s.bytes)] = s
	}
	fuzzDecoder(f, seeds, func(b []byte) (any, []byte, error) {
		record.FormatOf(b)
		record.FreesSpace(b)
		record.NeedsVersion(b)
		_, _ = record.Unwrap(b)
		if s, ok := byKind[record.KindOf(b)]; ok {
			return s.decode(b)
		}
		return nil, nil, record.ErrCorrupt
	})
}
