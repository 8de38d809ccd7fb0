package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/ports"
)

var keys = flag.Int("keys", 1000, "the number of keys in TestStart, and the size of the benchmarks")

// procCounter returns a field of /proc/PID/FILE, or 0 on systems other than Linux.
func procCounter(pid int, file, field string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	found := regexp.MustCompile(`(?m)^` + field + `:?\s+(\d+)`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseInt(string(found[1]), 10, 64)
	return n
}

// cpuTime returns the CPU time of the process, or 0 on systems other than Linux.
func (p *Process) cpuTime() (used time.Duration) {
	// The process name is in parentheses. The 12th and 13th fields after it are the user and system CPU
	// time, in hundredths of a second.
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:])); len(fields) > 12 {
		for _, field := range fields[11:13] {
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return used
}

// fillKeysAndRows writes test data whose size the -keys flag sets. With -keys 1000, it writes 900 plain keys,
// 100 documents and 300 SQL rows.
func fillKeysAndRows(t testing.TB, p *Process) *backupData {
	t.Helper()
	d := &backupData{t: t, dir: t.TempDir(), node: p, rng: rand.New(rand.NewPCG(1, 2))}
	value := func() string {
		var b strings.Builder
		for b.Len() < 240 {
			fmt.Fprintf(&b, "%x ", d.rng.Uint32())
		}
		return b.String()
	}
	d.load("state", "keys.jsonl", func(w io.Writer) {
		for i := range *keys * 9 / 10 {
			fmt.Fprintf(w, `{"key":"key-%d","value":%q}`+"\n", i, value())
		}
	})
	d.load("doc/notes", "documents.jsonl", func(w io.Writer) {
		for i := range *keys / 10 {
			fmt.Fprintf(w, `{"_id":"%d","n":%d,"text":%q}`+"\n", i, i%100, value())
		}
	})
	d.insertRows(*keys*3/10, 1, 240)
	return d
}

// addReplica adds a process that joins as a read replica when it is started.
func (c *Processes) addReplica(id string) *Process {
	first := c.nodes[0]
	_, address, _ := strings.Cut(first.args[slices.Index(first.args, "--peers")+1], "=")
	addresses := ports.Addresses(c.t, 2)
	_, port, _ := strings.Cut(addresses[0], ":")
	p := &Process{ID: id, URL: "http://" + addresses[0], Dir: filepath.Join(c.t.TempDir(), id), Client: NewClient("http://" + addresses[0]), t: c.t, log: newTail(c.t)}
	p.args = []string{first.args[0], "serve", "--node-id", id, "--port", port, "--data-dir", p.Dir, "--sqlite-enabled",
		"--cluster-addr", addresses[1], "--join", address, "--non-voter"}
	c.nodes = append(c.nodes, p)
	return p
}

// awaitSnapshot waits until p has a snapshot so recent that a restart replays little of the log. That is
// the case a few seconds after the last write.
func (p *Process) awaitSnapshot() {
	p.t.Helper()
	p.await("a snapshot", func() error {
		resp, err := http.Get(p.URL + "/v1/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && metric(p.t, text, "kissvdb_raft_log_replay_seconds") > .25 {
			err = errNotYet
		}
		return err
	})
}

// await calls check until it returns nil. Its timeout is unusually long, because the node may hold a lot of
// data.
func (p *Process) await(what string, check func() error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if err := poll(ctx, check); err != nil {
		p.t.Fatalf("%s: no %s: %v", p.ID, what, err)
	}
}

// startUntilRead starts p and waits until it returns the last key of fillKeysAndRows.
func (p *Process) startUntilRead() {
	p.t.Helper()
	p.Start()
	p.await("first read", func() error {
		_, _, err := p.Get(p.t.Context(), fmt.Sprintf("key-%d", *keys*9/10-1), "")
		return err
	})
}

// wipe kills p if it is up, and removes its data.
func (p *Process) wipe() error {
	if p.Up() {
		p.Kill()
	}
	return os.RemoveAll(p.Dir)
}

// TestStart checks that a node with data in all models serves reads after it was killed and restarted. It
// then checks that an empty replica copies the data and serves reads, both at its first start and after it
// was wiped.
func TestStart(t *testing.T) {
	t.Parallel()
	c := StartProcesses(t, 1, "--sqlite-enabled")
	p := c.nodes[0]
	fillKeysAndRows(t, p).loadVectors(*keys/5, 1)
	p.awaitSnapshot()
	for range 2 {
		p.Kill()
		p.startUntilRead()
	}
	replica := c.addReplica("n2")
	for range 2 {
		replica.startUntilRead()
		if err := replica.wipe(); err != nil {
			t.Fatal(err)
		}
	}
}
