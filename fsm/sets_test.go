package fsm_test

import (
	"bytes"
	"testing"
)

func TestSnapshotChangesTheVersionOfTheSets(t *testing.T) {
	t.Parallel()
	f := opened(t, inMemory())
	before := f.SetsVersion()
	apply(t, f, 1, entry(storeTime, put("kissvdb_statements", "1")))
	if f.SetsVersion() != before {
		t.Error("a put has changed the version")
	}
	if err := f.Restore(bytes.NewReader(snapshot(t, f))); err != nil {
		t.Fatal(err)
	}
	if f.SetsVersion() == before {
		t.Error("a snapshot has not changed the version")
	}
}
