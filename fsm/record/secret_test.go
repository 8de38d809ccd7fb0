package record_test

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func sampleSecret() record.Secret {
	return record.Secret{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
}

// saltedCommit returns a commit of the given format that carries a draft with a salt.
func saltedCommit(format uint64) record.Queued {
	commit := record.Encode(&record.SQLStep{Transaction: 1<<63 + 5, Op: record.StepCommit})
	at := record.SQLPosition{Step: 3, Time: 9, Chain: 300}
	draft := record.SQLDraft{SQLPosition: at, Op: record.StepSavepoint, Data: []byte("s"), Salt: sampleSecret()}
	return record.Queued{
		Waiter: 77, Record: record.Encode(&record.Versioned{Format: format, Record: commit}),
		Progress: record.SQLProgress{After: at, Drafts: []record.SQLDraft{draft}, Done: record.Some(300)},
	}
}

func secretSamples() []sample {
	stamp, schedule := record.Stamp{Index: 7, Offset: 300, Hash: 1 << 63}, record.Schedule{{Waiter: 1}}
	return []sample{
		entrySample("secret", record.Entry{Time: sampleTime, Lag: 3, Stamp: stamp, Schedule: schedule, Secret: sampleSecret(), Records: [][]byte{{5}}}),
		entrySample("secret without a stamp", record.Entry{Time: sampleTime, Secret: sampleSecret()}),
		sampleOf("draft with a salt", saltedCommit(record.FormatSecrets), record.DecodeQueued),
	}
}

// TestOlderRequestsHaveNoSalts checks that a salt, which a client can make up, does not reach an older node.
func TestOlderRequestsHaveNoSalts(t *testing.T) {
	salted, plain := saltedCommit(record.FormatSecrets-1), saltedCommit(record.FormatSecrets-1)
	plain.Progress.Drafts[0].Salt = record.Secret{}
	if got, want := record.Encode(&salted), record.Encode(&plain); string(got) != string(want) {
		t.Errorf("encoded\n%x, want\n%x", got, want)
	}
}

func TestDerivedSecretsNeverChange(t *testing.T) {
	const want = "91cd50c40b804ecd151764bcdf3b9aa9"
	if got := fmt.Sprintf("%x", sampleSecret().Derive([]byte("label"))); got != want {
		t.Errorf("derived %s, want %s", got, want)
	}
	if got := (record.Secret{}).Derive([]byte("label")); !got.IsZero() {
		t.Errorf("derived %x from no secret", got)
	}
}
