package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// machine describes the hardware and the software versions of a benchmark run.
type machine struct {
	Processor, Memory, System, Disk string
	Cores                           int
	// The following fields hold the version of each program.
	Go, Etcd, Hnswlib               string
	Xapian, SQLite, Postgres, Redis string
	Commit, Date                    string
	Load                            string // the one-minute load average before the run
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
		&m.Etcd:      `go list -C e2e/benchmarks/peers -m -f '{{.Version}}' go.etcd.io/etcd/server/v3 | tr -d v`,
		&m.Hnswlib:   `dpkg-query --show --showformat '${source:Upstream-Version}' libhnswlib-dev`,
		&m.Xapian:    `dpkg-query --show --showformat '${source:Upstream-Version}' libxapian-dev`,
		&m.SQLite:    `dpkg-query --show --showformat '${source:Upstream-Version}' libsqlite3-dev`,
		&m.Postgres:  `pg_config --version | cut -d ' ' -f 2`,
		&m.Redis:     `dpkg-query --show --showformat '${source:Upstream-Version}' redis-server`,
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

// A machine is idle if other programs use at most maxBusy of its cores during idleWindow.
const (
	maxBusy    = 0.1
	idleWindow = 3 * time.Second
)

// checkIdle returns an error if the machine is too busy for a measurement.
func checkIdle(times func() (idle, total float64, err error), window time.Duration) error {
	idleBefore, totalBefore, err := times()
	if err != nil {
		return err
	}
	time.Sleep(window)
	idle, total, err := times()
	if err != nil {
		return err
	}
	if busy := 1 - (idle-idleBefore)/(total-totalBefore); busy > maxBusy {
		return fmt.Errorf("other programs use %.0f %% of this machine: stop them", 100*busy)
	}
	return nil
}

// cpuTimes returns the idle time and the total time of all cores, in clock ticks.
func cpuTimes() (idle, total float64, err error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	var user, nice, system, disk, irq, softIRQ, stolen float64
	_, err = fmt.Sscan(string(stat), new(string), &user, &nice, &system, &idle, &disk, &irq, &softIRQ, &stolen)
	return idle, user + nice + system + idle + disk + irq + softIRQ + stolen, err
}
