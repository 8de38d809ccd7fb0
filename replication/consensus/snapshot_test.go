package consensus

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestFailedListBacksOff checks that List pauses before it returns an error, because raft retries
// immediately.
func TestFailedListBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := wholeSnapshots{ctx: t.Context(), ensureWhole: func() error { return raft.ErrLeadershipTransferInProgress }}
		began := time.Now()
		if _, err := s.List(); !errors.Is(err, raft.ErrLeadershipTransferInProgress) || time.Since(began) == 0 {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}
