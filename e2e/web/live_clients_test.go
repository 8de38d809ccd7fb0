package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestLiveQueriesMeetAnotherCluster checks that each client resumes a live query at its last offset, even with local
// reads, but does not wait for that offset in another cluster, which may never reach it.
func TestLiveQueriesMeetAnotherCluster(t *testing.T) {
	t.Parallel()
	longer, shorter := harness.StartProcesses(t, 1, "--sqlite-enabled").Nodes()[0], harness.StartProcesses(t, 1, "--sqlite-enabled").Nodes()[0]
	runScript(t, shorter.Client, "CREATE TABLE t AS SELECT 'shorter' name")
	runScript(t, longer.Client, "CREATE TABLE t (name)")
	offset := runScript(t, longer.Client, "INSERT INTO t VALUES ('longer')")
	for _, language := range []string{"go", "node", "python3"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			proxy := harness.StartSwitch(t, longer)
			expect := followNames(t, language, proxy)
			expect("longer")
			proxy.SwitchTo(longer)
			expect("longer")
			if got := proxy.MinOffset(); got != fmt.Sprint(offset) {
				t.Errorf("the query has resumed with min_offset=%v, want %d", got, offset)
			}
			proxy.SwitchTo(shorter)
			expect("shorter")
		})
	}
}

// followNames starts a live query in the given language; `kissvdb sql --live` represents the Go client. The returned
// function checks that the next result is one row with the given name.
func followNames(t *testing.T, language string, proxy *harness.Switch) func(want string) {
	t.Helper()
	const query = "SELECT name FROM t"
	cmd := exec.Command(proxy.Upstream().Program(), "sql", "--live", query, "--local", "-o", "jsonl", "--endpoints", proxy.URL)
	if script, ok := map[string]string{"node": "live.mjs", "python3": "live.py"}[language]; ok {
		cmd = scriptCommand(t, language, harness.Path("e2e/web/testdata/streams/"+script), proxy.URL, query)
	}
	cmd.Stderr = harness.NewLog(t)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startForTest(t, cmd)
	results := json.NewDecoder(out)
	return func(want string) {
		t.Helper()
		defer time.AfterFunc(harness.RequestTimeout, func() { out.Close() }).Stop()
		var got struct{ Rows []struct{ Name string } }
		if err := results.Decode(&got); err != nil || len(got.Rows) != 1 || got.Rows[0].Name != want {
			t.Fatalf("got %v, %v; want %s", got.Rows, err, want)
		}
	}
}

// runScript runs SQL statements, and returns the offset of their write.
func runScript(t *testing.T, c *harness.Client, script string) uint64 {
	t.Helper()
	offset, err := c.Do(harness.RequestContext(t), http.MethodPost, "/v1/sql/exec", map[string]any{"sql": script, "script": true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return offset
}
