package consensus

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestSnapshotOvertakenByCompaction applies and compacts the last entry of an incoming snapshot while
// hasEntry is waiting for raft. The snapshot must be acknowledged without being installed.
func TestSnapshotOvertakenByCompaction(t *testing.T) {
	const index = 5
	var applied atomic.Uint64
	tr := &transport{
		ctx: t.Context(), consumer: make(chan raft.RPC), stall: time.Hour,
		applied:     applied.Load,
		limitCommit: func(*raft.AppendEntriesRequest) {},
		compacted:   func(i uint64) bool { return i <= applied.Load() },
		expect:      func(*raft.InstallSnapshotRequest) { t.Error("the snapshot is installed") },
	}
	go func() {
		for rpc := range tr.consumer {
			applied.Store(index + 2)
			entries, ok := rpc.Command.(*raft.AppendEntriesRequest)
			rpc.Respond(&raft.AppendEntriesResponse{Success: ok && entries.PrevLogEntry == 0}, nil)
		}
	}()
	defer close(tr.consumer)

	answer := make(chan raft.RPCResponse, 1)
	tr.install(raft.RPC{Reader: strings.NewReader("data"), RespChan: answer}, &raft.InstallSnapshotRequest{LastLogIndex: index})
	if resp, ok := (<-answer).Response.(*raft.InstallSnapshotResponse); !ok || !resp.Success {
		t.Errorf("answer: %+v", resp)
	}
	tr.wg.Wait()
}
