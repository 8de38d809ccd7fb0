package main

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// machine describes where and what a run measures.
type machine struct {
	Processor, Memory, System, Disk string
	Cores                           int
	Go, Etcd, Hnswlib               string // versions
	Xapian, SQLite                  string
	Commit, Date                    string
	Load                            string // average of the minute before the run
	Duration                        time.Duration
}

func describeMachine() (*machine, error) {
	m := &machine{Cores: runtime.NumCPU(), Go: runtime.Version(), Date: time.Now().Format(time.DateOnly)}
	for field, script := range map[*string]string{
		&m.Processor: `lscpu | sed -n 's/^Model name: *//p'`,
		&m.Memory:    `awk '/^MemTotal/ { printf "%.0f GiB", $2 / 2^20 }' /proc/meminfo`,
		&m.System:    `uname -sr | cut -d . -f 1,2`,
		&m.Disk:      `df --output=fstype "${TMPDIR:-/tmp}" | tail -n 1`,
		&m.Load:      `cut -d ' ' -f 1 /proc/loadavg`,
		&m.Etcd:      `go list -C e2e/peers -m -f '{{.Version}}' go.etcd.io/etcd/server/v3 | tr -d v`,
		&m.Hnswlib:   `dpkg-query --show --showformat '${source:Upstream-Version}' libhnswlib-dev`,
		&m.Xapian:    `dpkg-query --show --showformat '${source:Upstream-Version}' libxapian-dev`,
		&m.SQLite:    `dpkg-query --show --showformat '${source:Upstream-Version}' libsqlite3-dev`,
		&m.Commit:    `git rev-parse --short HEAD; git diff --quiet HEAD -- ':!*.md' || echo with changes`,
	} {
		out, err := exec.Command("bash", "-eo", "pipefail", "-c", script).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %s", script, err, out)
		}
		*field = strings.Join(strings.Fields(string(out)), " ")
	}
	return m, nil
}
