package speed

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var keys = flag.Int("keys", 1000, "the number of keys in TestStart, and the size of the benchmarks")

// cpuTime returns the CPU time of the process, or 0 on systems other than Linux.
func cpuTime(p *harness.Process) time.Duration { return cpuTimeOf(p.PID()) }

func cpuTimeOf(pid int) (used time.Duration) {
	// The process name is in parentheses. The 12th and 13th fields after it are the user and system CPU
	// time, in hundredths of a second.
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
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
func fillKeysAndRows(t testing.TB, p *harness.Process) *backupData {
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

// awaitSnapshot waits until p has a snapshot so recent that a restart replays little of the log. That is
// the case a few seconds after the last write.
func awaitSnapshot(p *harness.Process) {
	p.T().Helper()
	p.Await("a snapshot", func() error {
		resp, err := http.Get(p.URL + "/v1/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && metric(p.T(), text, "kissvdb_raft_log_replay_seconds") > .25 {
			err = harness.ErrNotYet
		}
		return err
	})
}

// startUntilRead starts p and waits until it returns the last key of fillKeysAndRows.
func startUntilRead(p *harness.Process) {
	p.T().Helper()
	p.Start()
	p.Await("first read", func() error {
		_, _, err := p.Get(p.T().Context(), fmt.Sprintf("key-%d", *keys*9/10-1), "")
		return err
	})
}

// TestStart checks that a node with data in all models serves reads after it was killed and restarted. It
// then checks that an empty replica copies the data and serves reads, both at its first start and after it
// was wiped.
func TestStart(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 1, "--sqlite-enabled")
	p := c.Nodes()[0]
	fillKeysAndRows(t, p).loadVectors(*keys/5, 1)
	awaitSnapshot(p)
	for range 2 {
		p.Kill()
		startUntilRead(p)
	}
	replica := c.AddReplica("n2")
	for range 2 {
		startUntilRead(replica)
		if err := replica.Wipe(); err != nil {
			t.Fatal(err)
		}
	}
}
