package record_test

import (
	"bytes"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func stampSamples() []sample {
	stamp := record.Stamp{Index: 7, Offset: 300, Hash: 1 << 63}
	schedule := record.Schedule{{Waiter: 1}, {Waiter: 3, Verdict: record.VerdictRefused}, {Waiter: 5, Verdict: record.VerdictSlow}}
	return []sample{
		entrySample("stamp", record.Entry{Time: sampleTime, Stamp: stamp, Records: [][]byte{{5}}}),
		entrySample("schedule", record.Entry{Time: sampleTime, Lag: 3, Stamp: stamp, Schedule: schedule}),
		sampleOf("abort", record.SQLAbort{Transaction: 1 << 63, Step: 2, Refusal: []byte{1, 2}}, record.DecodeSQLAbort),
		sampleOf("result of an abort", record.Result{Kind: record.KindSQLAbort, Offset: 300}, record.DecodeResult),
		sampleOf("noop", record.Noop{}, record.DecodeNoop),
		sampleOf("result of a noop", record.Result{Kind: record.KindNoop, Offset: 300}, record.DecodeResult),
	}
}

func TestOutcomeHasCodesButNoTexts(t *testing.T) {
	outcome := func(f *fault.Error) []byte {
		res := record.Result{Kind: record.KindStateBatch, Batch: []record.Result{{Kind: record.KindStatePut, Fault: f}}}
		return res.AppendOutcome(nil)
	}
	refused := outcome(fault.New(fault.NotFound, "one text"))
	if !bytes.Equal(refused, outcome(fault.New(fault.NotFound, "another text"))) {
		t.Error("the outcome depends on the text of an error")
	}
	if bytes.Equal(refused, outcome(fault.New(fault.Overloaded, "one text"))) || bytes.Equal(refused, outcome(nil)) {
		t.Error("the outcome does not depend on the code of an error")
	}
}
