package client

import (
	"testing"
	"time"
)

// TestClaimIsSmall checks that a claim is small enough for a full node to accept, so that its queues can
// still be drained.
func TestClaimIsSmall(t *testing.T) {
	const smallUpdate = 64 // the most bytes of "set" and "add" that a full node accepts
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
