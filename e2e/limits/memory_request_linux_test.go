package limits

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// costlyRequest is a request whose decoded or logged form could be much larger than its body.
type costlyRequest struct {
	name, path string
	body       func() any
	status     int
	rows       int   // the number of rows that the request inserts
	growth     int64 // the limit on the growth of each node's peak memory, in MiB
}

func costlyRequests() []costlyRequest {
	type object = map[string]any
	const exec = "/v1/sql/exec"
	script := func(statement string, n int, params object) func() any {
		return func() any { return object{"script": true, "sql": strings.Repeat(statement, n), "params": params} }
	}
	dump := func() any {
		var text strings.Builder
		for i := range 570_000 {
			fmt.Fprintf(&text, "INSERT INTO t VALUES(%d);", i)
		}
		return object{"script": true, "sql": text.String()}
	}
	statements := func() any {
		one := object{"sql": "INSERT INTO t VALUES(?)" + strings.Repeat(",(?)", 29_999), "params": make([]int, 30_000)}
		return object{"statements": slices.Repeat([]object{one}, 80)}
	}
	registers := func(bytes int) func() any {
		var values strings.Builder
		for i := range 400 {
			fmt.Fprintf(&values, "zeroblob(%d)||1,", bytes+i)
		}
		return script("INSERT INTO t SELECT length(max("+values.String()+"0))", 1, nil)
	}
	largeRow := func() any {
		return object{"sql": "INSERT INTO t VALUES(?) RETURNING a", "params": []object{{"blob": make([]byte, 8_388_000)}}}
	}
	escapes := script("INSERT INTO t VALUES(printf('%.*c', 8388000, char(1))) RETURNING a", 1, nil)
	const sparse = "INSERT INTO t VALUES(?32766);"
	return []costlyRequest{
		{"sparse", exec, script(sparse, 75, object{"32766": 1}), 200, 75, 150},
		{"dump", exec, dump, 200, 570_000, 200},
		{"parameters", exec, statements, 200, 80 * 30_000, 200},
		{"selects", exec, script("SELECT:a,:b;", 1_000_000, object{"a": 1, "b": 2}), 400, 0, 200},
		{"too sparse", exec, script(sparse, 1000, object{"32766": 1}), 413, 0, 50},
		{"registers", exec, registers(2_000_000), 400, 0, 300},
		{"large registers", exec, registers(8_000_000), 400, 0, 300},
		{"large row", exec, largeRow, 200, 1, 200},
		{"escapes", exec, escapes, 200, 1, 300},
	}
}

// TestRequestMemory sends each costly request to a follower of three nodes that have 512 MiB and 200 MB of keys. It checks
// the growth of each node's memory, and then the memory of a replay.
func TestRequestMemory(t *testing.T) {
	if !*fillMemory {
		t.Skip("needs -fill-memory")
	}
	const limit = 512
	for _, request := range costlyRequests() {
		t.Run(request.name, func(t *testing.T) {
			c := harness.NewProcesses(t, 3)
			for _, p := range c.Nodes() {
				p.AddEnv(fmt.Sprint("GOMEMLIMIT=", limit, "MiB"), "SQLITE_ENABLED=1", "REQUEST_TIMEOUT_SECS=300")
			}
			c.Start()
			leader, followers := c.Roles()
			putLarge(leader, "k", 190)
			if _, err := leader.Do(harness.RequestContext(t), http.MethodPost, "/v1/sql/exec", map[string]string{"sql": "CREATE TABLE t(a)"}, nil); err != nil {
				t.Fatal(err)
			}
			before := make([]int64, len(c.Nodes()))
			for i, p := range c.Nodes() {
				awaitRows(p, 0)
				before[i] = resetPeak(p)
			}
			request.send(followers[0])
			for i, p := range c.Nodes() {
				awaitRows(p, request.rows)
				grown := harness.ProcCounter(p.PID(), "status", "VmHWM")>>10 - before[i]
				if t.Logf("node %d has grown by %d MiB", i+1, grown); grown >= request.growth {
					t.Errorf("that is not below %d MiB", request.growth)
				}
			}
			followers[1].Kill()
			followers[1].Start()
			awaitRows(followers[1], request.rows)
			checkPeak(followers[1], limit)
		})
	}
}

func (r *costlyRequest) send(p *harness.Process) {
	ctx, cancel := context.WithTimeout(p.T().Context(), 5*time.Minute)
	defer cancel()
	status := http.StatusOK
	_, err := p.Do(ctx, http.MethodPost, r.path, r.body(), nil)
	if f, ok := errors.AsType[*harness.Failure](err); ok {
		status = f.Status
	} else if err != nil {
		p.T().Fatal(err)
	}
	if status != r.status {
		p.T().Fatalf("got %v, want the status %d", err, r.status)
	}
}

// resetPeak makes the present memory of the process its peak, and returns it in MiB.
func resetPeak(p *harness.Process) int64 {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.PID()), []byte("5"), 0); err != nil {
		p.T().Fatal(err)
	}
	return harness.ProcCounter(p.PID(), "status", "VmHWM") >> 10
}

// awaitRows waits until the node has caught up, and checks the number of rows in the table t.
func awaitRows(p *harness.Process, want int) {
	p.T().Helper()
	var result struct{ Rows []struct{ N int } }
	p.Await("the rows", func() error {
		query := map[string]string{"sql": "SELECT count(*) AS n FROM t"}
		_, err := p.Do(harness.RequestContext(p.T()), http.MethodPost, "/v1/sql/query?consistency=linearizable", query, &result)
		return err
	})
	if got := result.Rows[0].N; got != want {
		p.T().Errorf("the table has %d rows, not %d", got, want)
	}
}
