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

// keys and data make a measurement of TestStart. The first run fills the folder, later ones
// use it again:
//
//	go test ./e2e -run 'TestStart$' -v -timeout 1h -args -trials 5 -keys 1000000 -data DIR
var (
	keys = flag.Int("keys", 1000, "how many keys the nodes of TestStart have; for each 10 there are 2 vectors and 3 rows")
	data = flag.String("data", "", "a folder for the data of TestStart, which is kept")
)

// cost is what a node has used since its process started. On other systems than Linux only
// the time is known.
type cost struct {
	took, processor time.Duration
	memory, written int64 // bytes: at most, and to the disk
}

func (c cost) String() string {
	return fmt.Sprintf("%s, %s of processor time, %d MB of memory, %d MB written",
		c.took.Round(time.Millisecond), c.processor.Round(10*time.Millisecond), c.memory/1e6, c.written/1e6)
}

// startUntil starts p, and returns what it has used until check has no error.
func (p *Process) startUntil(what string, check func() error) cost {
	p.t.Helper()
	began := time.Now()
	p.Start()
	p.await(what, check)
	return cost{took: time.Since(began), processor: p.processor(), memory: p.counter("status", "VmHWM") << 10, written: p.counter("io", "write_bytes")}
}

// counter returns a field of a file about the process; 0 on other systems than Linux.
func (p *Process) counter(file, field string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, file))
	found := regexp.MustCompile(`(?m)^` + field + `:?\s+(\d+)`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseInt(string(found[1]), 10, 64)
	return n
}

// processor returns the processor time of the process; 0 on other systems than Linux.
func (p *Process) processor() (used time.Duration) {
	// The fields after the name, which is in brackets, are numbers; the 12th and 13th are the
	// processor time in 1/100 s.
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:])); len(fields) > 12 {
		for _, field := range fields[11:13] {
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return used
}

// logCosts logs the median run, by time, and all times.
func logCosts(t *testing.T, what string, all []cost) {
	t.Helper()
	slices.SortFunc(all, func(a, b cost) int { return int(a.took - b.took) })
	t.Logf("%s: %s; best %s, worst %s", what, all[len(all)/2], all[0].took.Round(time.Millisecond), all[len(all)-1].took.Round(time.Millisecond))
}

// fillForStart writes keys, a tenth of them documents, vectors and rows.
func fillForStart(t *testing.T, c *Processes) {
	t.Helper()
	d := &backupData{t: t, dir: t.TempDir(), node: c.Leader(), rng: rand.New(rand.NewPCG(1, 2))}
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
	d.loadVectors(*keys/5, 1)
	d.insertRows(*keys*3/10, 1, 240)
}

// addReplica adds a process that joins as a read replica when it is started.
func (c *Processes) addReplica(id string) *Process {
	first := c.nodes[0]
	// The cluster may still know its address of an earlier run.
	_, address, _ := strings.Cut(first.args[slices.Index(first.args, "--peers")+1], "=")
	addresses := ports.Addresses(c.t, 2)
	_, port, _ := strings.Cut(addresses[0], ":")
	p := &Process{ID: id, URL: "http://" + addresses[0], Dir: filepath.Join(c.t.TempDir(), id), Client: NewClient("http://" + addresses[0]), t: c.t, log: newTail(c.t)}
	p.args = []string{first.args[0], "serve", "--node-id", id, "--port", port, "--data-dir", p.Dir, "--sqlite-enabled",
		"--cluster-addr", addresses[1], "--join", address, "--non-voter"}
	c.nodes = append(c.nodes, p)
	return p
}

// awaitSnapshot waits until a start need not apply much of the log, as some seconds after the
// last write.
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

// await waits for much longer than other tests do: there may be much data.
func (p *Process) await(what string, check func() error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if err := poll(ctx, check); err != nil {
		p.t.Fatalf("%s: no %s: %v", p.ID, what, err)
	}
}

// TestStart measures how long a node takes until it answers the first read after it was
// killed, and until it has copied all data of another.
func TestStart(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 1, "--sqlite-enabled")
	p, filled := c.nodes[0], false
	if *data != "" {
		_, err := os.Stat(*data)
		p.Dir, filled = *data, err == nil
		p.args = append(p.args, "--data-dir", *data)
	}
	c.start()
	if !filled {
		fillForStart(t, c)
	}
	p.awaitSnapshot()
	firstRead := func(p *Process) func() error {
		return func() error {
			_, _, err := p.Get(requestContext(t), fmt.Sprintf("key-%d", *keys*9/10-1), "")
			return err
		}
	}
	var starts, copies []cost
	for range *trials {
		p.Kill()
		starts = append(starts, p.startUntil("the first read", firstRead(p)))
	}
	logCosts(t, "a start", starts)
	replica := c.addReplica("n2")
	for range *trials {
		copies = append(copies, replica.startUntil("all data", firstRead(replica)))
		replica.Kill()
		if err := os.RemoveAll(replica.Dir); err != nil {
			t.Fatal(err)
		}
	}
	logCosts(t, "a copy", copies)
	if *data != "" {
		p.Kill() // comparing it with itself would take long
	}
}
