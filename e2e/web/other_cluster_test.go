package web

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestStreamsMeetAnotherCluster replaces the cluster behind the address from which the Go, JavaScript and
// Python clients stream. Each stream must report a gap with the right reason, and each live view must start
// over with the new cluster's data.
func TestStreamsMeetAnotherCluster(t *testing.T) {
	t.Parallel()
	first, longer, shorter := harness.StartWithKeys(t, "a b c"), harness.StartWithKeys(t, "d e f g h"), harness.StartWithKeys(t, "i")
	restored := startRestored(t, shorter)
	unfounded := harness.NewProcesses(t, 3).Nodes()[0]
	unfounded.Start()
	t.Cleanup(unfounded.Kill)
	for _, language := range []string{"go", "node", "python3"} {
		t.Run(language, func(t *testing.T) {
			proxy := harness.StartSwitch(t, first)
			stream := followEvents(t, language, proxy, "stream", "0", "")
			view := followEvents(t, language, proxy, "snapshot", "0", "")
			stream("a b c")
			view("snapshot a b c")

			proxy.SwitchTo(unfounded)
			proxy.WaitForStreams(t, 2)
			proxy.SwitchTo(longer)
			stream("other_cluster d e f g h")
			view("snapshot d e f g h")
			followEvents(t, language, proxy, "stream", "3", clusterOf(t, first))("other_cluster d e f g h")
			followEvents(t, language, proxy, "stream", "3", clusterOf(t, longer))("g h")

			proxy.SwitchTo(shorter)
			stream("other_cluster i")
			view("snapshot i")

			proxy.SwitchTo(restored)
			stream("restored")
			view("snapshot i")
		})
	}
	t.Run("header", func(t *testing.T) {
		for origin, want := range map[*harness.Process]string{shorter: "restored", first: "other_cluster"} {
			req, err := http.NewRequestWithContext(harness.RequestContext(t), "GET", restored.URL+"/v1/stream?since=1", nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Kiss-Cluster", clusterOf(t, origin))
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if gap, err := bufio.NewReader(res.Body).ReadString('}'); !strings.Contains(gap, want) {
				t.Errorf("got %q, %v; want the reason %s", gap, err, want)
			}
			res.Body.Close()
		}
	})
}

// startRestored starts a cluster of one node from a backup of parent.
func startRestored(t *testing.T, parent *harness.Process) *harness.Process {
	t.Helper()
	file, c := filepath.Join(t.TempDir(), "backup"), harness.NewProcesses(t, 1, "--sqlite-enabled")
	parent.Run("backup", file, "--endpoints", parent.URL)
	parent.Run("restore", file, "--data-dir", c.Nodes()[0].Dir)
	c.Start()
	return c.Nodes()[0]
}

func clusterOf(t *testing.T, p *harness.Process) string {
	t.Helper()
	view, err := p.Cluster(harness.RequestContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return view.Cluster
}

// scriptCommand returns the command for a script that uses a client of this repository.
func scriptCommand(t *testing.T, interpreter string, args ...string) *exec.Cmd {
	t.Helper()
	if _, err := exec.LookPath(interpreter); err != nil {
		t.Skip("needs " + interpreter)
	}
	cmd := exec.Command(interpreter, args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+harness.Path("api/client/python"), "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

// followEvents starts a stream client in the given language; `kissvdb watch` represents the Go client. The
// returned function checks the next events against want, which has one word for each event. The word is the
// key for a change, the reason for a gap, and "snapshot" for a snapshot.
func followEvents(t *testing.T, language string, proxy *harness.Switch, mode, after, cluster string) func(want string) {
	t.Helper()
	cmd := exec.Command(proxy.Upstream().Program(), "watch", "-o", "json", "--endpoints", proxy.URL)
	switch {
	case language != "go":
		script := map[string]string{"node": "follow.mjs", "python3": "follow.py"}[language]
		cmd = scriptCommand(t, language, harness.Path("e2e/web/testdata/streams/"+script), proxy.URL, mode, after, cluster)
	case mode == "snapshot":
		cmd.Args = append(cmd.Args, "--snapshot")
	case cluster != "":
		cmd.Args = append(cmd.Args, "--since", after, "--cluster", cluster)
	}
	cmd.Stderr = harness.NewLog(t)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startForTest(t, cmd)
	events := json.NewDecoder(out)
	return func(want string) {
		t.Helper()
		defer time.AfterFunc(harness.RequestTimeout, func() { out.Close() }).Stop()
		for names := strings.Fields(want); len(names) > 0; {
			var e struct {
				Type, Reason, Cluster string
				Data                  struct{ Key, Reason string }
			}
			if err := events.Decode(&e); err != nil {
				t.Fatalf("the %s lacks %v: %v", mode, names, err)
			}
			if e.Type == "progress" || e.Type == "caught_up" {
				continue
			}
			if names[0] != e.Type && names[0] != e.Reason+e.Data.Reason+e.Data.Key {
				t.Fatalf("the %s has %+v, want %v", mode, e, names)
			}
			if e.Type == "gap" && e.Cluster != clusterOf(t, proxy.Upstream()) {
				t.Fatalf("the gap names the cluster %q", e.Cluster)
			}
			names = names[1:]
		}
	}
}
