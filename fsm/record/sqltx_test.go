package record_test

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func sqlTxSamples() []sample {
	expecting := record.NewSQLExec(
		record.SQLStatement{SQL: []byte("DELETE FROM a")}, record.SQLStatement{SQL: []byte("DELETE FROM b"), ExpectRows: record.Some(300)}, record.SQLStatement{SQL: []byte("DELETE FROM c"), ExpectRows: record.Some(0)},
	)
	step := record.SQLStep{Transaction: 1<<63 + 5, Owner: []byte("ann"), Op: record.StepRelease, Data: []byte("s1")}
	queued := record.Queued{Waiter: 77, WaitMS: 29000, Record: record.Encode(&record.Versioned{Format: 7, Record: record.Encode(&step)})}
	unique := &fault.Error{Code: fault.SQLite, Message: "UNIQUE constraint failed: t.a", SQLiteCode: "SQLITE_CONSTRAINT_UNIQUE", Operation: 1, HasOperation: true}
	return []sample{
		sampleOf("expect rows", *expecting, record.DecodeSQLExec),
		sampleOf("begin", record.SQLBegin{Owner: []byte("ann"), Mode: record.SQLDeferred, TimeoutMS: 5000}, record.DecodeSQLBegin),
		sampleOf("step", step, record.DecodeSQLStep),
		sampleOf("advance", record.SQLAdvance{Withdraw: 77, Ends: []record.SQLEnd{{Transaction: 1<<63 + 5, Activity: 3}}}, record.DecodeSQLAdvance),
		sampleOf("queued", queued, record.DecodeQueued),
		sampleOf("begun", record.Result{Kind: record.KindSQLBegin, Offset: 9, Transaction: 1<<63 + 5}, record.DecodeResult),
		sampleOf("stepped", record.Result{Kind: record.KindSQLStep, Offset: 9, Count: 2, Index: 40}, record.DecodeResult),
		sampleOf("advanced", record.Result{Kind: record.KindSQLAdvance, Offset: 9}, record.DecodeResult),
		sampleOf("pending", record.Result{Kind: record.KindQueued, Offset: 9}, record.DecodeResult),
		sampleOf("refused with a code", record.Result{Kind: record.KindSQLExec, Offset: 9, Fault: unique.At(9)}, record.DecodeResult),
	}
}

func settledCommitSamples() []sample {
	commit := record.Encode(&record.SQLStep{Transaction: 1<<63 + 5, Op: record.StepCommit})
	request := record.Encode(&record.Versioned{Format: record.FormatDrafts, Record: commit})
	settled := record.SQLProgress{Done: record.Some(3)}
	drafted := record.SQLProgress{After: record.SQLPosition{Step: 3, Time: 9, Chain: 300}}
	drafted.Drafts = []record.SQLDraft{{SQLPosition: drafted.After, Op: record.StepSavepoint, Data: []byte("s")}}
	return []sample{
		sampleOf("commit", record.Queued{Waiter: 77, Record: request, Progress: settled}, record.DecodeQueued),
		sampleOf("commit with drafts", record.Queued{Waiter: 77, Record: request, Progress: drafted}, record.DecodeQueued),
	}
}
