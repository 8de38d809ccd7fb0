package client

import (
	"testing"
	"time"
)

// TestClaimIsSmall: a node that is full accepts a claim, so that its queue can be drained.
func TestClaimIsSmall(t *testing.T) {
	const smallUpdate = 64 // bytes of set and add
	claim := claiming(dueJobs(), 100*24*time.Hour, newClaimID())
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
