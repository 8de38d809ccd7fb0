package resources

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestMemory(t *testing.T) {
	const machine = "MemFree: 5 kB\nMemTotal:       8388608 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"nobody says":  {nil, math.MaxInt64},
		"machine":      {map[string]string{"proc/meminfo": machine}, 8 << 30},
		"no limit, v2": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, 8 << 30},
		"container, v2": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n",
		}, 512 << 20},
		"group above, v2": {map[string]string{
			"proc/self/cgroup": "0::/kube/pod/a\n", "sys/fs/cgroup/kube/pod/a/memory.max": "max\n", "sys/fs/cgroup/kube/pod/memory.max": "1048576\n",
		}, 1 << 20},
		"high, v2": {map[string]string{
			"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n", "sys/fs/cgroup/memory.high": "268435456\n",
		}, 256 << 20},
		"high above, v2": {map[string]string{
			"proc/self/cgroup": "0::/a.slice/b\n", "sys/fs/cgroup/a.slice/b/memory.high": "max\n", "sys/fs/cgroup/a.slice/memory.high": "1048576\n",
		}, 1 << 20},
		"container, v1": {map[string]string{
			"proc/self/cgroup":                             "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":   "268435456\n",
			"sys/fs/cgroup/cpu,cpuacct/memory.limit_bytes": "1\n",
		}, 256 << 20},
		"hidden parent, v1": {map[string]string{
			"proc/self/cgroup": "4:memory:/task/a\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 5\nhierarchical_memory_limit 268435456\nhierarchical_memsw_limit 536870912\n",
		}, 256 << 20},
		"shared hierarchy, v1": {map[string]string{
			"proc/self/cgroup": "4:cpu,memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "268435456\n",
		}, 256 << 20},
		"no limit, v1": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 8 << 30},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for file, content := range c.files {
				path := filepath.Join(root, file)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if got, complete := Memory(root); got != c.want || !complete {
				t.Errorf("%d (complete: %t), want %d", got, complete, c.want)
			}
		})
	}
}
