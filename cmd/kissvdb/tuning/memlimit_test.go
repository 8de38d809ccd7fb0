package tuning

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// TestLimitFollowsContainer resizes the container of a running process.
func TestLimitFollowsContainer(t *testing.T) {
	const mib = 1 << 20
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		root := t.TempDir()
		must(os.CopyFS(root, fstest.MapFS{
			"proc/meminfo":             {Data: []byte("MemTotal: 8192000 kB\n")},
			"proc/self/cgroup":         {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": {Data: fmt.Appendln(nil, 500*mib)},
		}))
		total, follow := limitMemory(root)
		go follow(t.Context())
		expect := func(want int64) {
			t.Helper()
			time.Sleep(limitsPeriod)
			synctest.Wait()
			if heap := resources.HeapLimit(); heap != want || total() != uint64(want) {
				t.Fatalf("the limit is %d for the heap and %d in total, want %d", heap, total(), want)
			}
		}
		expect(450 * mib)

		file := filepath.Join(root, "sys/fs/cgroup/memory.max")
		must(os.WriteFile(file, fmt.Appendln(nil, 1000*mib), 0o600))
		expect(900 * mib)
		must(os.WriteFile(file, []byte("max\n"), 0o600))
		expect(7200 * mib)
		must(os.WriteFile(file, fmt.Appendln(nil, 200*mib), 0o600))
		expect(180 * mib)

		// The limit stays while the file cannot be read.
		must(os.Remove(file))
		must(os.Mkdir(file, 0o700))
		expect(180 * mib)
	})
}

func TestHeapLimit(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct{ configured, machine, outside, want int64 }{
		{math.MaxInt64, 100 * gib, 0, 90 * gib},
		{math.MaxInt64, 100 * gib, 20 * gib, 70 * gib},
		{3 * gib, 100 * gib, 0, 3 * gib},
		{3 * gib, 100 * gib, 2 * gib, gib},
		{3 * gib, 100 * gib, 5 * gib, minLimit},
		{minLimit / 2, 100 * gib, gib, minLimit / 2},
	} {
		if got := heapLimit(c.configured, c.machine, c.outside); got != c.want {
			t.Errorf("GOMEMLIMIT %d, machine %d, %d outside: %d, want %d", c.configured, c.machine, c.outside, got, c.want)
		}
	}
}
