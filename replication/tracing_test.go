package replication

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

// traced is a cluster whose nodes record their trace spans.
type traced struct {
	*testCluster
	spans map[string]*tracetest.SpanRecorder // keyed by node id
}

func startTraced(t *testing.T) *traced {
	t.Helper()
	c := &traced{spans: map[string]*tracetest.SpanRecorder{}}
	c.testCluster = startCluster(t, 3, func(cfg *Config) {
		c.spans[cfg.ID] = tracetest.NewSpanRecorder()
		cfg.Tracer = sdk.NewTracerProvider(sdk.WithSpanProcessor(c.spans[cfg.ID])).Tracer("test")
	})
	return c
}

// requestSpan returns the span of a client's request.
func requestSpan(n int, flags trace.TraceFlags) trace.SpanContext {
	cfg := trace.SpanContextConfig{TraceID: trace.TraceID{1}, TraceFlags: flags, Remote: true}
	binary.BigEndian.PutUint64(cfg.SpanID[:], uint64(n+1))
	cfg.TraceState, _ = trace.ParseTraceState("vendor=1")
	return trace.NewSpanContext(cfg)
}

// below returns a text that lists the children of the given span, ordered by start time. Each child appears as its
// node and its name, followed by its own children in parentheses.
func (c *traced) below(above trace.SpanContext) string {
	type found struct {
		sdk.ReadOnlySpan
		node string
	}
	var all []found
	for id, recorder := range c.spans {
		for _, span := range recorder.Ended() {
			if span.Parent().SpanID() == above.SpanID() && span.Parent().TraceState().String() == above.TraceState().String() {
				all = append(all, found{span, id})
			}
		}
	}
	slices.SortFunc(all, func(a, b found) int { return a.StartTime().Compare(b.StartTime()) })
	var names []string
	for _, f := range all {
		name := f.node + " " + f.Name()
		if more := c.below(f.SpanContext()); more != "" {
			name += "(" + more + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// TestTraces sends many concurrent writes to the leader and to a follower, so that they share batches. Each
// write must still get its own spans.
func TestTraces(t *testing.T) {
	t.Parallel()
	c := startTraced(t)
	leader, follower := c.leader(), c.follower()
	atLeader := fmt.Sprintf("%[1]s queue, %[1]s log, %[1]s apply", leader.id)
	viaFollower := fmt.Sprintf("%[1]s queue, %[1]s forward(%[2]s), %[1]s apply", follower.id, atLeader)
	var wg sync.WaitGroup
	for i := range 40 {
		to, want := leader, atLeader
		if i%2 == 1 {
			to, want = follower, viaFollower
		}
		wg.Go(func() {
			span := requestSpan(i, trace.FlagsSampled)
			if _, err := to.Propose(trace.ContextWithSpanContext(t.Context(), span), []byte{byte(i)}); err != nil {
				t.Error(err)
			}
			if got := c.below(span); got != want {
				t.Errorf("write %d: %s, want %s", i, got, want)
			}
		})
	}
	wg.Wait()
	ignored := requestSpan(99, 0)
	if _, err := follower.Propose(trace.ContextWithSpanContext(t.Context(), ignored), []byte("not sampled")); err != nil {
		t.Error(err)
	}
	propose(t, leader, "without a span")
	if got := c.below(ignored) + c.below(trace.SpanContext{}); got != "" {
		t.Errorf("spans of writes that are not traced: %s", got)
	}
}
