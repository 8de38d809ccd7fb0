package write

import (
	"context"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// TestDefiniteErrors checks that only three of raft's errors mean that nothing was written.
func TestDefiniteErrors(t *testing.T) {
	for _, c := range []struct {
		err  error
		want fault.Code
	}{
		{raft.ErrNotLeader, fault.NoLeader},
		{raft.ErrEnqueueTimeout, fault.NoLeader},
		{raft.ErrLeadershipTransferInProgress, fault.NoLeader},
		{consensus.ErrNotLeader, fault.NoLeader},
		{fault.New(fault.Overloaded, "full"), fault.Overloaded},
		{raft.ErrLeadershipLost, fault.Timeout},
		{raft.ErrRaftShutdown, fault.Timeout},
		{raft.ErrAbortedByRestore, fault.Timeout},
		{machine.ErrFailed, fault.Timeout},
		{fmt.Errorf("call: %w", peer.ErrMaybeSent), fault.Timeout},
		{fault.New(fault.Internal, "anything a peer did not expect"), fault.Timeout},
		{context.DeadlineExceeded, fault.Timeout},
	} {
		if got := asFault(c.err); got.Code != c.want {
			t.Errorf("%v: %v, want %v", c.err, got.Code, c.want)
		}
	}
}

// TestNoTracesCostNothing checks that tracing does not allocate if there is no tracer.
func TestNoTracesCostNothing(t *testing.T) {
	tr, ctx := tracer{}, t.Context()
	all := []*proposal{{}}
	if n := testing.AllocsPerRun(100, func() {
		all[0].parents = tr.parents(ctx)
		tr.endLog(tr.start("log", trace.SpanKindInternal, all), all, outcome{})
		tr.start("apply", trace.SpanKindInternal, all).end(nil)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
