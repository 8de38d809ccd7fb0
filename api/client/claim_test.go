package client

import (
	"testing"
	"time"
)

// TestClaimIsSmall checks that the update which claims a job is small enough to be accepted by a node whose
// storage is full. Otherwise workers could not empty the queues to free space.
func TestClaimIsSmall(t *testing.T) {
	// A node whose storage is full accepts an update only if its "set" and "add" fields fit in this many bytes.
	const smallUpdate = 64
	claim := claimUpdate(dueJobs(), 100*24*time.Hour, newClaimID())
	var changes []byte
	for _, member := range []any{claim.Set, claim.Add} {
		encoded, err := encode(withStoreTime{member})
		if err != nil {
			t.Fatal(err)
		}
		changes = append(changes, encoded...)
	}
	if len(changes) > smallUpdate {
		t.Errorf("a full node refuses %s", changes)
	}
}
