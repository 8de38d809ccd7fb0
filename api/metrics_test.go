package api

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

func TestMetrics(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) {
		cfg.Certificates = map[string]func() time.Time{"peers": func() time.Time { return time.Unix(1800000000, 0) }}
	})
	f.put("/v1/state/a", `{"value":1}`)
	f.batch(`{"operations":[{"key":"b","value":1},{"key":"c","value":1},{"key":"","value":1}]}`)
	f.do("DELETE", "/v1/state/a", "", nil)
	f.do("DELETE", "/v1/state/none", "", nil)
	f.get("/nope")
	a := f.get("/v1/metrics")
	for _, line := range []string{
		`kissvdb_certificate_expiry_timestamp_seconds{use="peers"} 1.8e+09`,
		"kissvdb_documents 0", "kissvdb_document_index_bytes 0", "state_put_total 3", "state_delete_total 1", "vector_ops_total 0", "events_total 4", "sse_clients 0",
		`kissvdb_http_requests_total{code="200",method="PUT",route="/v1/state/{key}"} 1`,
		`kissvdb_http_requests_total{code="404",method="",route=""} 1`,
		`kissvdb_http_request_duration_seconds_count{method="DELETE",route="/v1/state/{key}"} 2`,
		"kissvdb_applied_offset 4", "kissvdb_keys 2", "kissvdb_key_bytes 20", `kissvdb_member_voter{member="n1"} 1`, "kissvdb_snapshot_failures_total 0", "kissvdb_leader 1", "kissvdb_leader_known 1",
		`kissvdb_member_reachable{member="n1"} 1`, `kissvdb_member_lag_offsets{member="n1"} 0`, "kissvdb_stream_gaps_total 0", `kissvdb_build_info{goversion="` + runtime.Version() + `",version="test"} 1`, `kissvdb_warning{check="disk"} 0`,
		"kissvdb_disk_reserve_bytes 0", "kissvdb_memory_limit_bytes 0",
	} {
		if !strings.Contains(a.body, "\n"+line+"\n") {
			t.Errorf("no line %q", line)
		}
	}
	for _, name := range []string{"state_put_total", "state_delete_total", "vector_ops_total", "events_total", "sse_clients", "go_goroutines", "process_resident_memory_bytes"} {
		if !regexp.MustCompile(`(?m)^# HELP ` + name + ` \S`).MatchString(a.body) {
			t.Errorf("%s has no help", name)
		}
	}
	if n := strings.Count(a.body, "kissvdb_http_request_duration_seconds_count{"); n != 3 {
		t.Errorf("%d routes have a histogram, 3 were called", n)
	}
	lintMetrics(t, a.body)
}

// TestNoSpaceMetric checks that kissvdb_no_space agrees with the refusal of writes, however full the heap is.
func TestNoSpaceMetric(t *testing.T) {
	t.Parallel()
	const ample = 10 << 30
	var disk, memory atomic.Uint64
	disk.Store(ample)
	memory.Store(ample)
	f := newFixtureOn(t, openNodeWithHooks(t, node.Config{Dir: t.TempDir()}, node.Hooks{
		FreeSpace: func(string) (uint64, error) { return disk.Load(), nil },
		Memory:    func() (live, limit uint64) { return memory.Load() / 4 * 3, memory.Load() },
	}), nil)
	short := regexp.MustCompile(`kissvdb_no_space{resource="(\w+)"} 1`)
	expect := func(want string, status int) {
		t.Helper()
		testenv.WaitFor(t, func() error {
			var got string
			for _, match := range short.FindAllStringSubmatch(f.get("/v1/metrics").body, -1) {
				got += match[1]
			}
			if a := f.put("/v1/state/k", `{"value":1}`); got != want || a.status != status {
				return fmt.Errorf("%q is short and a write gets %d, want %q and %d", got, a.status, want, status)
			}
			return nil
		})
	}
	f.putDirectly("large", valueOfSize(1e6))
	memory.Store(1 << 20)
	expect("memory", 507)
	memory.Store(ample)
	expect("", 200)
	disk.Store(200 << 20)
	expect("disk", 507)
}

func lintMetrics(t *testing.T, text string) {
	t.Helper()
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}
