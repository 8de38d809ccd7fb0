package limits

import (
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// putLarge writes keys with values of 512 KiB that compress well, and returns the last offset.
func putLarge(p *harness.Process, prefix string, mebibytes int) (offset uint64) {
	p.T().Helper()
	value := `"` + strings.Repeat("x", 512<<10) + `"`
	for i := range 2 * mebibytes {
		var err error
		if _, offset, err = p.Set(harness.RequestContext(p.T()), fmt.Sprint(prefix, i), value); err != nil {
			p.T().Fatal(err)
		}
	}
	return offset
}

// TestInstallWithinMemory checks that a replica can install a snapshot although its memory cannot hold both
// the old and the new state.
func TestInstallWithinMemory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	// The sizes are in MiB. The constant program is an allowance for the pages of the executable, which
	// count toward the measured peak but not toward GOMEMLIMIT.
	const data, limit, program = 150, 240, 60
	c := harness.NewProcesses(t, 1)
	leader, replica := c.Nodes()[0], c.AddReplica("replica")
	leader.SetEnv("RAFT_LOG_MAX_BYTES=16777216")
	replica.SetEnv(fmt.Sprint("GOMEMLIMIT=", limit, "MiB"))
	c.Start()
	read := func(offset uint64) error {
		_, _, err := replica.Get(harness.RequestContext(t), "k0", harness.AtLeast(offset))
		if f, ok := errors.AsType[*harness.Failure](err); ok && f.Status != http.StatusServiceUnavailable {
			t.Fatal(err)
		}
		return err
	}
	offset := putLarge(leader, "k", data)
	replica.Await("data", func() error { return read(offset) })
	replica.Signal(syscall.SIGSTOP)

	for written := 0.0; written < harness.MetricValue(t, leader, "kissvdb_raft_log_bytes")+24<<20; written += 4 << 20 {
		// Write more than the leader's log and the socket buffers hold, so that the replica needs a
		// snapshot.
		offset = putLarge(leader, "k", 4)
	}
	replica.Signal(syscall.SIGCONT)
	replica.Await("install", func() error { return errors.Join(read(0), read(offset)) })
	if peak := harness.ProcCounter(replica.PID(), "status", "VmHWM") >> 10; peak > limit+program {
		t.Errorf("with %d MiB of data and a limit of %d, the replica has used %d", data, limit, peak)
	} else {
		t.Log(peak, "MiB")
	}
	if !replica.Log().Contains("to install a snapshot") {
		t.Error("the replica has caught up without a snapshot")
	}
}

// peakMemory runs kissvdb with args, and returns its output and its peak memory use in MiB. It samples the
// running process, because the kernel's figure for an exited process would include the memory of the
// parent.
func peakMemory(p *harness.Process, args ...string) (output string, peak int64) {
	p.T().Helper()
	var out strings.Builder
	cmd := exec.Command(p.Program(), args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		p.T().Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for tick := time.Tick(5 * time.Millisecond); ; {
		select {
		case <-tick:
			peak = max(peak, harness.ProcCounter(cmd.Process.Pid, "status", "VmHWM")>>10)
		case err := <-ended:
			if err != nil {
				p.T().Fatalf("%s: %v\n%s", args, err, &out)
			}
			return out.String(), peak
		}
	}
}

// TestUndoWithinMemory checks that restoring from a snapshot and from a log stays within a memory limit
// that is too small for the data and the program together.
func TestUndoWithinMemory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const data, limit = 128, 150 // MiB
	file, folder := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "backups")
	c := harness.StartProcesses(t, 1, "--backup-to", folder)
	p := c.Nodes()[0]
	c.WaitBackedUp(putLarge(p, "k", data))
	p.Run("backup", file, "--endpoints", p.URL)
	for source, test := range map[string]struct{ only, want string }{
		file:   {"state/k7", "state/k7: 1 restored\n"},
		folder: {"state/k*", fmt.Sprintf("state/k*: 1 restored, %d kept\n", 2*data-1)},
	} {
		if _, _, err := p.Delete(harness.RequestContext(t), "k7"); err != nil {
			t.Fatal(err)
		}
		output, peak := peakMemory(p, "restore", source, "--to", fmt.Sprint(2*data), "--only", test.only, "--into", p.URL, "--temp", t.TempDir())
		if t.Log(peak, "MiB"); peak > limit || !strings.HasPrefix(output, test.want) {
			t.Errorf("%s has used %d MiB: %s", test.only, peak, output)
		}
	}
	// Killing the only node skips the comparison of the nodes, which would read all data again.
	p.Kill()
}
