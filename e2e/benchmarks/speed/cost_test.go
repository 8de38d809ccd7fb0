package speed

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// BenchmarkPut measures the resources that a put uses on all three nodes, while 1, 64 or 256
// clients write to the leader. Time depends on the machine and on what else runs there; the
// other figures hardly do:
//
//	go test ./e2e/benchmarks/speed -run '^$' -bench Put -benchtime 10000x
func BenchmarkPut(b *testing.B) {
	for _, clients := range []int{1, 64, 256} {
		b.Run(fmt.Sprint("clients=", clients), func(b *testing.B) { benchmarkPut(b, harness.StartProcesses(b, 3), clients) })
	}
}

// BenchmarkContinuousBackup is BenchmarkPut with 64 clients and BACKUP_TO. It also reports how
// fast a restore applies these puts:
//
//	go test ./e2e/benchmarks/speed -run '^$' -bench ContinuousBackup -benchtime 200000x
func BenchmarkContinuousBackup(b *testing.B) {
	backups := b.TempDir()
	c := harness.StartProcesses(b, 3, "--backup-to", backups)
	leader := c.Leader()
	leader.Await("full backup", func() error {
		if found, _ := filepath.Glob(filepath.Join(backups, "backups", "*.json")); len(found) == 0 {
			return harness.ErrNotYet
		}
		return nil
	})
	benchmarkPut(b, c, 64)
	leader.Await("backup of all puts", func() error {
		began := time.Now()
		err := exec.Command(leader.Program(), "restore", backups, "--data-dir", b.TempDir(), "--to", strconv.Itoa(b.N)).Run()
		b.ReportMetric(float64(b.N)/time.Since(began).Seconds(), "restored/s")
		return err
	})
}

// BenchmarkIdle reports the share of a core that idle nodes use:
//
//	go test ./e2e/benchmarks/speed -run '^$' -bench Idle -benchtime 30x
func BenchmarkIdle(b *testing.B) {
	c := harness.StartProcesses(b, 3)
	leader := c.Leader()
	nodes := map[string]*harness.Process{"leader-%": leader, "follower-%": c.Nodes()[(slices.Index(c.Nodes(), leader)+1)%3]}
	before := map[string]time.Duration{}
	for unit, p := range nodes {
		before[unit] = cpuTime(p)
	}
	for second := time.Tick(time.Second); b.Loop(); {
		<-second
	}
	for unit, p := range nodes {
		b.ReportMetric(100*float64(cpuTime(p)-before[unit])/float64(b.Elapsed()), unit)
	}
}

// TestMonitorTimerSlack checks that the timer slack is raised for the Go runtime's monitor thread, which is
// the second thread of the process, but not for most other threads.
func TestMonitorTimerSlack(t *testing.T) {
	t.Parallel()
	p := harness.StartProcesses(t, 1).Nodes()[0]
	tasks, err := os.Open(fmt.Sprintf("/proc/%d/task", p.PID()))
	if err != nil {
		t.Skip("this machine does not run Linux")
	}
	defer tasks.Close()
	// The threads are listed in the order in which they started.
	threads, err := tasks.Readdirnames(0)
	if err != nil {
		t.Fatal(err)
	}
	var slack []int
	for i, thread := range threads {
		text, err := os.ReadFile("/proc/" + thread + "/timerslack_ns")
		if err != nil {
			t.Skip("this machine does not grant CAP_SYS_NICE")
		}
		if string(text) == "1000000\n" {
			slack = append(slack, i)
		}
	}
	if !slices.Contains(slack, 1) || len(threads)-len(slack) < 16 {
		t.Errorf("of %d threads, these have a slack: %d", len(threads), slack)
	}
}

func benchmarkPut(b *testing.B, c *harness.Processes, clients int) {
	leader := c.Leader()
	h := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	defer h.CloseIdleConnections()
	body := `{"value":"` + strings.Repeat("x", 256) + `"}`
	put := func() error {
		url := leader.URL + "/v1/state/key-" + strconv.Itoa(rand.IntN(100_000))
		req, err := http.NewRequest(http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := h.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d, %w", resp.StatusCode, err)
		}
		return nil
	}
	before := costs(c, b)
	var next atomic.Int64
	done := make(chan error)
	b.ResetTimer()
	for range clients {
		go func() {
			var err error
			for err == nil && next.Add(1) <= int64(b.N) {
				err = put()
			}
			done <- err
		}()
	}
	for range clients {
		if err := <-done; err != nil {
			b.Error(err)
		}
	}
	b.StopTimer()
	for unit, total := range costs(c, b) {
		b.ReportMetric((total-before[unit])/float64(b.N), unit)
	}
}

// costs returns the resources that all nodes together have used since they started.
func costs(c *harness.Processes, b *testing.B) map[string]float64 {
	b.Helper()
	total := map[string]float64{}
	for _, p := range c.Up() {
		resp, err := http.Get(p.URL + "/v1/metrics")
		if err != nil {
			b.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil {
			b.Fatal(err)
		}
		total["cpu-us/put"] += 1e6 * metric(b, text, "process_cpu_seconds_total")
		total["node-allocs/put"] += metric(b, text, "go_memstats_mallocs_total")
		total["node-B/put"] += metric(b, text, "go_memstats_alloc_bytes_total")
		total["reads/put"] += float64(harness.ProcCounter(p.PID(), "io", "syscr"))
		total["writes/put"] += float64(harness.ProcCounter(p.PID(), "io", "syscw"))
		total["switches/put"] += switches(b, p.PID())
	}
	return total
}

// metric returns the value of the unlabeled metric with the given name in text.
func metric(b testing.TB, text []byte, name string) float64 {
	b.Helper()
	found := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(text)
	if found == nil {
		b.Fatalf("there is no metric %s", name)
	}
	value, err := strconv.ParseFloat(string(found[1]), 64)
	if err != nil {
		b.Fatal(err)
	}
	return value
}

// switches returns the voluntary context switches of a process, or 0 on systems other than
// Linux.
func switches(b *testing.B, pid int) (n float64) {
	b.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil {
		b.Fatal(err)
	}
	for _, status := range threads {
		text, _ := os.ReadFile(status) // the thread may have ended
		_, rest, _ := strings.Cut(string(text), "\nvoluntary_ctxt_switches:")
		count, _, _ := strings.Cut(rest, "\n")
		waits, _ := strconv.ParseFloat(strings.TrimSpace(count), 64)
		n += waits
	}
	return n
}
