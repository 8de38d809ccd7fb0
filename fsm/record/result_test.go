package record

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestEveryResultDecodes checks that results of all kinds decode, with boundary values in their fields.
func TestEveryResultDecodes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, kind := range Kinds() {
		for i := 0; i < 50 && kinds[kind].result != borrowed; i++ {
			res := randomResult(rng, kind)
			encoded := res.Append(nil)
			if got, err := DecodeResult(encoded); err != nil || !bytes.Equal(got.Append(nil), encoded) {
				t.Fatalf("%v: %v", kind, err)
			}
		}
	}
}

func randomResult(rng *rand.Rand, kind Kind) Result {
	number := func() uint64 { return []uint64{0, 1, MaxTime, math.MaxUint64}[rng.IntN(4)] }
	text := func() string { return []string{"", "\x00", "\xff", "null"}[rng.IntN(4)] }
	res := Result{Kind: kind, Offset: number()}
	if rng.IntN(3) == 0 {
		res.Fault = &fault.Error{Code: fault.SQLite, Message: text(), SQLiteCode: text(), HasOperation: true}
		res.Fault.Operation = []int{0, MaxBatch + 1, MaxScript + 1}[rng.IntN(3)]
		return res
	}
	res.Revision, res.ExpiresAt, res.Count, res.Value = number(), number(), number(), []byte(text())
	res.SQLTotal = SQLTotal{Statements: number(), RowsAffected: number(), LastInsertID: int64(number())}
	row := []SQLValue{{Type: SQLReal, Real: math.NaN()}, {Type: SQLText, Bytes: []byte(text())}}
	res.SQL = []SQLResult{{}, {Columns: []string{text(), text()}, Rows: [][]SQLValue{row}}}
	res.Documents = make([]Document, rng.IntN(2)*MaxDocUpdate)
	switch k := &kinds[kind]; {
	case k.item != 0:
		res.Batch = []Result{randomResult(rng, k.item)}
	case k.result&withOperations != 0:
		res.Batch = []Result{randomResult(rng, KindSQLExec), randomResult(rng, KindDocUpdate)}
	}
	return res
}
