package consensus

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// TestNoSnapshotAfterFailedProbe checks that a member gets no snapshot until it has said whether it is empty. A member
// that finishes its start right after the probe would otherwise get an outdated snapshot.
func TestNoSnapshotAfterFailedProbe(t *testing.T) {
	from, to := transportPair(t, true)
	go func() {
		for {
			select {
			case rpc := <-to.consumer:
				rpc.Respond(nil, errors.New("still starting"))
			case <-t.Context().Done():
				return
			}
		}
	}()
	content := strings.NewReader("outdated")
	args := &raft.InstallSnapshotRequest{Term: 1, LastLogIndex: 13, Size: content.Size()}
	err := from.InstallSnapshot("n2", to.LocalAddr(), args, &raft.InstallSnapshotResponse{}, content)
	if sent := content.Len() == 0; sent || err == nil {
		t.Errorf("the snapshot was sent: %t, and the error is %v", sent, err)
	}
}
