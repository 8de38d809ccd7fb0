package record_test

import (
	"errors"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func txSamples() []sample {
	put := record.StatePut{Key: []byte("job:1"), Value: []byte(`{"x":1}`)}
	del := record.StateDelete{Key: []byte("job:2"), IfRevision: record.Some(3)}
	absent := record.StateCheck{Key: []byte("job:3")}
	point := record.VectorPut{Collection: []byte("docs"), ID: []byte("1"), Vector: floats(0.5, 1)}
	gone := record.VectorDelete{Collection: []byte("docs"), ID: []byte("2")}
	return []sample{
		sampleOf("check", record.StateCheck{Key: []byte("ñ"), Revision: 300}, record.DecodeStateCheck),
		sampleOf("check for absence", absent, record.DecodeStateCheck),
		sampleOf("transaction", record.Tx{Operations: [][]byte{put.Append(nil)}}, record.DecodeTx),
		sampleOf("transaction over all models", record.Tx{Operations: [][]byte{
			put.Append(nil), del.Append(nil), absent.Append(nil), point.Append(nil), gone.Append(nil),
		}}, record.DecodeTx),
	}
}

func txResultSamples() []sample {
	refused := fault.New(fault.NotFound, "id not found").At(41)
	refused.Operation, refused.HasOperation = 200, true
	return []sample{
		sampleOf("transaction", record.Result{Kind: record.KindTx, Offset: 44, Batch: []record.Result{
			{Kind: record.KindStatePut, Offset: 42, Revision: 5, ExpiresAt: sampleTime},
			{Kind: record.KindStateDelete, Offset: 42},
			{Kind: record.KindStateCheck, Offset: 42},
			{Kind: record.KindVectorPut, Offset: 43},
			{Kind: record.KindVectorDelete, Offset: 44, Deleted: true},
		}}, record.DecodeResult),
		sampleOf("transaction refused", record.Result{Kind: record.KindTx, Offset: 41, Fault: refused}, record.DecodeResult),
	}
}

// TestDecodeTxRefuses checks that invalid transactions fail to decode. In particular, a transaction cannot
// contain another transaction, which would allow unbounded nesting.
func TestDecodeTxRefuses(t *testing.T) {
	put := record.StatePut{Key: []byte("k"), Value: []byte("1")}
	one := record.Tx{Operations: [][]byte{put.Append(nil)}}
	many := make([][]byte, record.MaxTx+1)
	for i := range many {
		many[i] = put.Append(nil)
	}
	results := make([]record.Result, record.MaxTx+1)
	for i := range results {
		results[i].Kind = record.KindStateCheck
	}
	for _, s := range []sample{
		sampleOf("nothing", record.Tx{}, record.DecodeTx),
		sampleOf("too many operations", record.Tx{Operations: many}, record.DecodeTx),
		sampleOf("an empty operation", record.Tx{Operations: [][]byte{{}}}, record.DecodeTx),
		sampleOf("a transaction", record.Tx{Operations: [][]byte{one.Append(nil)}}, record.DecodeTx),
		sampleOf("a batch", record.Tx{Operations: [][]byte{(&record.StateBatch{}).Append(nil)}}, record.DecodeTx),
		sampleOf("an expiry", record.Tx{Operations: [][]byte{(&record.StateExpire{Max: 1}).Append(nil)}}, record.DecodeTx),
		sampleOf("no result", record.Result{Kind: record.KindTx}, record.DecodeResult),
		sampleOf("too many results", record.Result{Kind: record.KindTx, Batch: results}, record.DecodeResult),
		sampleOf("a transaction's result in itself", record.Result{Kind: record.KindTx, Batch: []record.Result{
			{Kind: record.KindTx, Batch: results[:1]},
		}}, record.DecodeResult),
		sampleOf("a checksum's result", record.Result{Kind: record.KindTx, Batch: []record.Result{{Kind: record.KindChecksum}}}, record.DecodeResult),
	} {
		if v, _, err := s.decode(s.bytes); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: got %+v, %v", s.name, v, err)
		}
	}
}

func TestJoin(t *testing.T) {
	var c record.Change
	c.Reset(1000, 7)
	for range 4 {
		c.Emit(record.StateDeleted)
	}
	c.Join(4) // a transaction without events
	c.Join(1)
	for i, want := range [][2]uint64{{0, 0}, {9, 11}, {9, 11}, {9, 11}} {
		if e := c.Events[i]; e.TxFirst != want[0] || e.TxLast != want[1] {
			t.Errorf("event %d is of the transaction %d..%d, want %v", e.Offset, e.TxFirst, e.TxLast, want)
		}
	}
}
