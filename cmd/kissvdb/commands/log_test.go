package commands

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// logLine is a line of a JSON log.
type logLine struct {
	Time                        time.Time
	Level, Msg, Component, Node string
	More                        map[string]any `json:",embed"`
}

// jsonLog returns the lines of a log, each of which must be a JSON object without duplicate
// keys.
func jsonLog(t *testing.T, text string) (lines []logLine) {
	t.Helper()
	for line := range strings.Lines(text) {
		var l logLine
		if err := json.Unmarshal([]byte(line), &l, json.MatchCaseInsensitiveNames(true)); err != nil || l.Time.IsZero() || l.Level == "" || l.Msg == "" || l.Component == "" || l.Node != "db1" {
			t.Errorf("%s: %v", line, err)
		}
		lines = append(lines, l)
	}
	return lines
}

// TestJSONLog checks the log of a node from start to shutdown. It cannot run in parallel, because the
// standard log package writes to the logger of whichever node started last.
func TestJSONLog(t *testing.T) {
	node, port := serveOnFreePort(t, "--node-id", "db1", "--log-format", "json", "--data-dir", t.TempDir(), "--cluster-addr", loopback(freePorts(t, 1)))
	if err := log.Output(1, "of a library"); err != nil {
		t.Error(err)
	}
	if status, _ := request(t, "PUT", "http://127.0.0.1:"+port+"/v1/state/a", `{"value":1}`); status != http.StatusOK {
		t.Error(status)
	}
	_, stderr, code := runOnce("serve", "--node-id", "db1", "--port", port, "--log-format=json")
	if lines := jsonLog(t, stderr); code != exitError || len(lines) != 1 || lines[0].Level != "CRITICAL" || !strings.Contains(lines[0].Msg, "address already in use") {
		t.Errorf("a taken port: exit %d, %s", code, stderr)
	}
	node.stop(t)
	from := map[string]bool{}
	for _, line := range jsonLog(t, node.stderr.String()) {
		from[line.Component] = true
		from[line.Msg] = true
	}
	for _, want := range []string{"program", "replication", "of a library", "serving", "stopping"} {
		if !from[want] {
			t.Errorf("the log has nothing of %q: %s", want, node.stderr.String())
		}
	}
}

// TestJSONLogOfRefusedSettings checks that a node with invalid settings reports the error as a single line
// of JSON.
func TestJSONLogOfRefusedSettings(t *testing.T) {
	t.Parallel()
	for _, arguments := range [][]string{{"--port", "x"}, {"serve", "--none"}, {}} {
		r := start(t, []string{"LOG_FORMAT=json", "NODE_ID=db1", "PORT=0"}, arguments...)
		<-r.done
		if lines := jsonLog(t, r.stderr.String()); r.code != exitUsage || len(lines) != 1 {
			t.Errorf("%q: exit %d, %s", arguments, r.code, r.stderr.String())
		}
	}
	r := start(t, []string{"LOG_FORMAT=json"}, "health", "--none")
	if <-r.done; !strings.HasPrefix(r.stderr.String(), "kissvdb: ") {
		t.Errorf("a command: %s", r.stderr.String())
	}
}

// TestJSONLogValues checks that the JSON log formats values as the text log does.
func TestJSONLogValues(t *testing.T) {
	var out output
	settings.NewLogger(&out, 0, settings.LogJSON).With("component", "c", "node", "db1").Warn("m", "secret", settings.Secret("hidden"), "took", 1500*time.Millisecond, "error", errors.New("a\nb"), "n", 7, "list", []string{"x"})
	line := jsonLog(t, out.String())[0]
	if got := fmt.Sprint(line.Level, line.More); got != "WARNmap[error:a\nb list:[x] n:7 secret:[secret] took:1.5s]" {
		t.Error(got)
	}
}

func TestRustLog(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ environ, flags, want, dev string }{
		{"RUST_LOG=warning", "", "warning\tRUST_LOG", "warning"},
		{"RUST_LOG=warning LOGS=info", "", "info\tLOGS", "info"},
		{"RUST_LOG=warning", "--logs error", "error\t--logs", "warning"},
		{"RUST_LOG=hyper=debug", "", "info\tdefault", "error"},
	} {
		var out strings.Builder
		p := Program{Args: strings.Fields("config " + tt.flags), Environ: strings.Fields(tt.environ), Stdout: &out, Stderr: &out}
		if code := p.Run(t.Context()); code != exitOK || !strings.Contains(out.String(), "\nLOGS\t"+tt.want+"\n") {
			t.Errorf("%s %s: exit %d\n%s", tt.environ, tt.flags, code, &out)
		}
		if got := devLogLevel(settings.NewEnvironment(p.Environ)); got != tt.dev {
			t.Errorf("%s: dev logs at %s, want %s", tt.environ, got, tt.dev)
		}
	}
}
