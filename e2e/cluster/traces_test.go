package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// collector is an OpenTelemetry collector that keeps the spans of each node. It refuses the first request,
// so that the exporter has to retry.
type collector struct {
	*httptest.Server
	t *testing.T

	mu       sync.Mutex
	requests int
	spans    map[string][]*tracepb.Span // the spans received from each node
}

func newCollector(t *testing.T) *collector {
	c := &collector{t: t, spans: map[string][]*tracepb.Span{}}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var data tracepb.TracesData
	body, err := io.ReadAll(r.Body)
	if err = errors.Join(err, proto.Unmarshal(body, &data)); err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("X-Key") != "a b" {
		c.t.Errorf("%s %v: %v", r.URL, r.Header, err)
	}
	if c.requests++; c.requests == 1 {
		http.Error(w, "busy", http.StatusServiceUnavailable)
		return
	}
	for _, of := range data.ResourceSpans {
		for _, about := range of.Resource.Attributes {
			if about.Key == "service.instance.id" {
				node := about.Value.GetStringValue()
				c.spans[node] = append(c.spans[node], of.ScopeSpans[0].Spans...)
			}
		}
	}
}

// below describes the children of the given span, in order. Each child is shown with its node and name,
// followed by its own children in brackets.
func (c *collector) below(trace, span string) string {
	type found struct {
		*tracepb.Span
		node string
	}
	var all []found
	for node, spans := range c.spans {
		for _, s := range spans {
			if string(s.TraceId) == trace && string(s.ParentSpanId) == span {
				all = append(all, found{s, node})
			}
		}
	}
	slices.SortFunc(all, func(a, b found) int { return int(a.StartTimeUnixNano) - int(b.StartTimeUnixNano) })
	var names []string
	for _, f := range all {
		name := f.node + " " + f.Name
		if more := c.below(trace, string(f.SpanId)); more != "" {
			name += "(" + more + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// TestTraceOfAWrite checks that the trace of a write to a follower has the expected spans from both the
// follower and the leader to which it forwards the write.
func TestTraceOfAWrite(t *testing.T) {
	t.Parallel()
	collector := newCollector(t)
	c := harness.NewProcesses(t, 3)
	for _, p := range c.Nodes() {
		p.SetEnv("OTEL_EXPORTER_OTLP_ENDPOINT="+collector.URL, "OTEL_EXPORTER_OTLP_HEADERS=x-key=a%20b", "OTEL_BSP_SCHEDULE_DELAY=10")
	}
	c.Start()
	const span = "the span"
	var trace, want string
	harness.InOneTerm(t, c.Nodes()[0].Client, func() error {
		leader, followers := c.Roles()
		trace = rand.Text()[:16]
		want = fmt.Sprintf("%[1]s PUT /v1/state/{key}(%[1]s queue, %[1]s forward(%[2]s queue, %[2]s log, %[2]s apply), %[1]s apply)", followers[0].ID, leader.ID)
		request, err := http.NewRequestWithContext(t.Context(), "PUT", followers[0].URL+"/v1/state/a", strings.NewReader(`{"value":1}`))
		if err != nil {
			return err
		}
		request.Header = http.Header{"Content-Type": {"application/json"}, "Traceparent": {fmt.Sprintf("00-%x-%x-01", trace, span)}}
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != 200 {
			t.Fatal(response, err)
		}
		return response.Body.Close()
	})
	clienttest.WaitFor(t, "the trace", func() error {
		collector.mu.Lock()
		defer collector.mu.Unlock()
		if got := collector.below(trace, span); got != want {
			return fmt.Errorf("it is %s, want %s", got, want)
		}
		return nil
	})
}
