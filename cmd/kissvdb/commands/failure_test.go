package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// asFailingProgram is an environment variable that makes the test binary act as a kissvdb that fails to
// apply any log entry containing the word "poison". Its value selects the kind of failure: "error" or
// "panic".
const asFailingProgram = "KISSVDB_TEST_AS_FAILING_PROGRAM"

func runFailing(how string) int {
	p := Program{Args: os.Args[1:], Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr}
	p.ApplyFailpoint = func(entry []byte) error {
		switch {
		case !bytes.Contains(entry, []byte("poison")):
			return nil
		case how == "panic":
			panic("a bug\nin two lines")
		}
		return errors.New("a bug\nin two lines")
	}
	return p.Run(context.Background())
}

// failingProcess is a child process that runs with asFailingProgram set.
type failingProcess struct {
	log  output
	done chan struct{}
	code int // the exit code; valid once done is closed
	kill func()
}

func startFailing(t *testing.T, how string, args ...string) *failingProcess {
	t.Helper()
	ctx, kill := context.WithTimeout(t.Context(), 2*time.Minute)
	p := &failingProcess{done: make(chan struct{})}
	p.kill = func() { kill(); <-p.done }
	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Env = []string{asFailingProgram + "=" + how, "RAFT_LOG_MAX_BYTES=16777216"}
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait()
		p.code = cmd.ProcessState.ExitCode()
		close(p.done)
	}()
	t.Cleanup(p.kill)
	return p
}

// lastLine waits for the process to exit with the given code, and returns the submatches of pattern in its
// last line of output.
func (p *failingProcess) lastLine(t *testing.T, code int, pattern string) []string {
	t.Helper()
	<-p.done
	lines := strings.Split(strings.TrimSpace(p.log.String()), "\n")
	match := regexp.MustCompile(pattern).FindStringSubmatch(lines[len(lines)-1])
	if p.code != code || match == nil {
		t.Fatalf("want exit %d and a last line with %q, got exit %d:\n%s", code, pattern, p.code, p.log.String())
	}
	return match
}

// failingCluster is a cluster of three nodes that run with asFailingProgram set.
type failingCluster struct {
	how       string
	addresses []string // the three API addresses, followed by the three peer addresses
	nodes     [3]*failingProcess
}

func (c *failingCluster) start(t *testing.T, node int, dir string) {
	_, port, _ := strings.Cut(c.addresses[node], ":")
	peers := fmt.Sprintf("n0=%s,n1=%s,n2=%s", c.addresses[3], c.addresses[4], c.addresses[5])
	id := fmt.Sprint("n", node)
	c.nodes[node] = startFailing(t, c.how,
		"serve", "--node-id", id, "--port", port, "--peers", peers, "--data-dir", filepath.Join(dir, id), "--sqlite-enabled")
}

func (c *failingCluster) startAll(t *testing.T, dir string) {
	for node := range c.nodes {
		c.start(t, node, dir)
	}
	for node := range c.nodes {
		testenv.Eventually(t, "ready", func() bool {
			_, port, _ := strings.Cut(c.addresses[node], ":")
			_, _, code := runOnce("health", "--ready", "--port", port)
			return code == exitOK
		})
	}
}

// firstToStop waits until any node has exited, and returns its index.
func (c *failingCluster) firstToStop() int {
	select {
	case <-c.nodes[0].done:
		return 0
	case <-c.nodes[1].done:
		return 1
	case <-c.nodes[2].done:
		return 2
	}
}

// put writes key through the given node. It returns the offset of the write, or 0 if the write was not
// acknowledged.
func (c *failingCluster) put(ctx context.Context, node int, key string) uint64 {
	url := "http://" + c.addresses[node] + "/v1/state/" + key
	req, _ := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(`{"value":1}`))
	req.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0
	}
	offset, _ := strconv.ParseUint(response.Header.Get("Kiss-Offset"), 10, 64)
	return offset
}

// poison writes the key "poison", whose log entry the nodes fail to apply. Other keys are written
// concurrently through all nodes, so that the failing entry also holds other writes and is followed by more
// entries. poison returns the offset of each acknowledged write, by key.
func (c *failingCluster) poison(t *testing.T) map[string]uint64 {
	var mu sync.Mutex
	acknowledged := map[string]uint64{}
	var writers sync.WaitGroup
	for writer := range 12 {
		writers.Go(func() {
			for n := 0; n < 500 && t.Context().Err() == nil; n++ {
				key := fmt.Sprintf("k-%d-%d", writer, n)
				if writer == 0 && n == 10 {
					key = "poison"
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				offset := c.put(ctx, writer%len(c.nodes), key)
				cancel()
				if offset == 0 && n >= 10 {
					return
				}
				mu.Lock()
				acknowledged[key] = offset
				mu.Unlock()
			}
		})
	}
	writers.Wait()
	maps.DeleteFunc(acknowledged, func(_ string, offset uint64) bool { return offset == 0 })
	return acknowledged
}

// TestAllNodesStopAtOneEntry checks that the recovery procedure in docs/EMERGENCIES.md for a log entry that
// no node can apply yields a working cluster with all acknowledged writes.
func TestAllNodesStopAtOneEntry(t *testing.T) {
	for _, how := range []string{"error", "panic"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			const stopped = `the node failed: .*a bug; in two lines; the last good offset is (\d+)`
			c := &failingCluster{how: how, addresses: ports.Addresses(t, 6)}
			old, restored := t.TempDir(), t.TempDir()
			c.startAll(t, old)
			open := "http://" + c.addresses[0] + "/v1/sql/begin"
			if status, answer := request(t, "POST", open, `{"timeout_ms":60000}`); status != http.StatusOK {
				t.Fatal(answer)
			}
			acknowledged := c.poison(t)
			node := c.firstToStop()
			good := c.nodes[node].lastLine(t, exitError, stopped)[1]
			if log := c.nodes[node].log.String(); how == "panic" && !strings.Contains(log, "runFailing") {
				t.Errorf("the log lacks the stack:\n%s", log)
			}

			for node := range c.nodes {
				c.nodes[node].kill()
			}
			for node := range c.nodes {
				c.start(t, node, old)
			}
			node = c.firstToStop()
			if again := c.nodes[node].lastLine(t, exitError, stopped)[1]; again != good {
				t.Errorf("the last good offset is %s, and %s after a restart", good, again)
			}
			for _, p := range c.nodes {
				p.kill()
			}

			id := fmt.Sprint("n", node)
			restore := []string{"restore", filepath.Join(old, id), "--data-dir", filepath.Join(restored, id)}
			startFailing(t, how, restore...).lastLine(t, exitError, `a bug.*; --to `+good+` leaves out this entry and all after it$`)
			startFailing(t, how, append(restore, "--to", good)...).lastLine(t, exitOK, "Start this node")
			c.startAll(t, restored)
			c.checkKeys(t, acknowledged)
		})
	}
}

// checkKeys checks that the cluster has all acknowledged keys but not the "poison" key, and that it accepts
// key and SQL writes.
func (c *failingCluster) checkKeys(t *testing.T, acknowledged map[string]uint64) {
	if len(acknowledged) == 0 {
		t.Error("no write was acknowledged")
	}
	url := "http://" + c.addresses[1] + "/v1/"
	if status, answer := request(t, "POST", url+"sql/exec", `{"sql":"CREATE TABLE t (x)"}`); status != http.StatusOK {
		t.Errorf("SQL: %d %s", status, answer)
	}
	for key, offset := range acknowledged {
		if status, _ := request(t, "GET", url+"state/"+key, ""); status != http.StatusOK {
			t.Errorf("%s was acknowledged at offset %d, and reading it gives %d", key, offset, status)
		}
	}
	if status, _ := request(t, "GET", url+"state/poison", ""); status != http.StatusNotFound {
		t.Errorf("reading the poison gives %d", status)
	}
}

// TestEntryThatOnlyTheRestoreCannotApply restores a backup with a log entry that the original cluster
// applied, but that fails during the restore. The error must suggest a --to that stops before the entry. It
// must also warn that the cluster had applied the entry, because stopping there loses acknowledged writes.
func TestEntryThatOnlyTheRestoreCannotApply(t *testing.T) {
	t.Parallel()
	dir, backups := t.TempDir(), t.TempDir()
	node, port := serveOnFreePort(t, "--data-dir", dir, "--backup-to", backups, "--cluster-addr", loopback(freePorts(t, 1)))
	put := func(keys ...string) {
		for _, key := range keys {
			(&call{args: []string{"put", key, "1"}, stdout: key + ": revision 1\n"}).check(t, port)
		}
	}
	put("a")
	testenv.Eventually(t, "the first full backup is done, so that the other keys are only in the log", func() bool {
		_, answer := request(t, "GET", "http://127.0.0.1:"+port+"/v1/metrics", "")
		return strings.Contains(answer, "\nkissvdb_backup_offset 1\n")
	})
	put("b", "poison", "c")
	node.stop(t)
	const advice = `--to 2 leaves out this entry and all after it\. Warning: the cluster had applied the entry`
	for how, source := range map[string]string{"error": dir, "panic": backups} {
		restore := []string{"restore", source, "--data-dir", t.TempDir()}
		startFailing(t, how, restore...).lastLine(t, exitError, advice)
		startFailing(t, how, append(restore, "--to", "3")...).lastLine(t, exitError, advice)
		startFailing(t, how, append(restore, "--to", "2")...).lastLine(t, exitOK, "Start this node")
	}
	startFailing(t, "error", "backup", "verify", backups).lastLine(t, exitOK, ": ok")
	startFailing(t, "error", "backup", "verify", backups, "--replay").lastLine(t, exitError, advice)
	startFailing(t, "error", "backup", "verify", backups, "--replay", "--to", "2").lastLine(t, exitOK, ": ok")
	startFailing(t, "error", "backup", "log", backups).lastLine(t, exitError, advice)
	startFailing(t, "error", "backup", "log", backups, "--to", "2").lastLine(t, exitOK, `^2\t.*\tb\t`)
}
