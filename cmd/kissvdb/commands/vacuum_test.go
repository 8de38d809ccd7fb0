package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestVacuum checks that "kissvdb vacuum" reclaims space both on a running node and in the data directory
// of a stopped node, and that the vectors are intact afterwards.
func TestVacuum(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "n1")
	serve := []string{"--data-dir", dir, "--cluster-addr", loopback(freePorts(t, 1)), "--logs", "error"}
	some := regexp.MustCompile(`^[a-z]+: [1-9]\d* bytes reclaimed\n$`)

	node, port := serveOnFreePort(t, serve...)
	url := "http://127.0.0.1:" + port
	for _, collection := range []string{"docs", "more"} {
		writeVectors(t, url, collection)
	}
	vacuum := func(collection string, args ...string) (stdout, stderr string, code int) {
		return runOnce(append([]string{"vacuum", "--collection", collection, "--port", port}, args...)...)
	}
	if stdout, stderr, code := vacuum("more"); code != exitOK || !some.MatchString(stdout) {
		t.Errorf("exit %d, %q, %q", code, stdout, stderr)
	}
	if stdout, stderr, code := vacuum("more", "--data-dir", dir); code != exitOK || stdout != "more: 0 bytes reclaimed\n" {
		t.Errorf("again: exit %d, %q, %q", code, stdout, stderr)
	}
	if _, stderr, code := vacuum("none"); code != exitError || !strings.Contains(stderr, "not_found: collection not found") {
		t.Errorf("of nothing: exit %d, %q", code, stderr)
	}
	if _, stderr, code := vacuum("docs", "--port", fmt.Sprint(freePorts(t, 1)), "--data-dir", dir); code != exitError || strings.Count(stderr, "\n") != 1 {
		t.Errorf("of data in use: exit %d, %q", code, stderr)
	}
	// An offline vacuum works on the newest snapshot, so wait for the snapshot that the online vacuum
	// triggers.
	testenv.Eventually(t, "a snapshot", func() bool {
		// The pattern excludes snapshots that are still being written.
		snapshots, err := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*[0-9]"))
		return err == nil && len(snapshots) > 0
	})
	if code := node.stop(t); code != exitOK {
		t.Fatalf("exit %d", code)
	}

	if _, stderr, code := vacuum("docs"); code != exitError || !strings.Contains(stderr, "no node listens at "+url) {
		t.Errorf("of nobody: exit %d, %q", code, stderr)
	}
	if stdout, stderr, code := vacuum("docs", "--data-dir", dir); code != exitOK || !some.MatchString(stdout) {
		t.Errorf("at rest: exit %d, %q, %q", code, stdout, stderr)
	}
	if _, stderr, code := vacuum("none", "--data-dir", dir); code != exitError || !strings.Contains(stderr, "collection not found") {
		t.Errorf("of nothing, at rest: exit %d, %q", code, stderr)
	}
	_, port = serveOnFreePort(t, serve...)
	for _, collection := range []string{"docs", "more"} {
		status, answer := request(t, "GET", "http://127.0.0.1:"+port+"/v1/vector/"+collection+"/get?id=4", "")
		if want := `{"id":"4","vector":[1,49,3],"meta":null}`; status != 200 || answer != want {
			t.Errorf("%s, after it: %d %s, want %s", collection, status, answer, want)
		}
	}
}

// TestVacuumOfALog checks that a data directory without a snapshot has no space to reclaim, and that vacuum
// never creates a data directory.
func TestVacuumOfALog(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "n1")
	node, port := serveOnFreePort(t, "--data-dir", dir, "--cluster-addr", loopback(freePorts(t, 1)), "--logs", "error", "--snapshot-interval-secs", "0")
	writeVectors(t, "http://127.0.0.1:"+port, "docs")
	if code := node.stop(t); code != exitOK {
		t.Fatalf("exit %d", code)
	}
	if stdout, stderr, code := runOnce("vacuum", "--collection", "docs", "--port", port, "--data-dir", dir); code != exitOK || stdout != "docs: 0 bytes reclaimed\n" {
		t.Errorf("exit %d, %q, %q", code, stdout, stderr)
	}
	if _, stderr, code := runOnce("vacuum", "--collection", "docs", "--port", port, "--data-dir", dir+"x"); code != exitError || !strings.Contains(stderr, "no node has its data in") {
		t.Errorf("of no folder: exit %d, %q", code, stderr)
	}
	if _, err := os.Stat(dir + "x"); !os.IsNotExist(err) {
		t.Errorf("a folder was made: %v", err)
	}
}

// TestVacuumEndpoints checks that only flags for the local node override KISSVDB_ENDPOINTS.
func TestVacuumEndpoints(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	url, unused, dir := "http://127.0.0.1:"+port, fmt.Sprint(freePorts(t, 1)), filepath.Join(t.TempDir(), "none")
	writeVectors(t, url, "docs")
	const local = "no node has its data in"
	for flags, want := range map[string]string{
		"":                                "bytes reclaimed",
		"--port " + unused:                local,
		"--bind 127.0.0.1":                local,
		"--data-dir " + dir:               local,
		"--data-dir x --endpoints " + url: "give one of them",
	} {
		var out strings.Builder
		p := Program{Args: strings.Fields("vacuum --collection docs " + flags), Stdout: &out, Stderr: &out,
			Environ: []string{"KISSVDB_ENDPOINTS=" + url, "PORT=" + unused, "DATA_DIR=" + dir}}
		if code := p.Run(t.Context()); !strings.Contains(out.String(), want) {
			t.Errorf("%q: exit %d, %q, want %q", flags, code, &out, want)
		}
	}
}

// writeVectors creates a collection of five points, each written ten times.
func writeVectors(t *testing.T, url, collection string) {
	t.Helper()
	write := func(path, body string) {
		t.Helper()
		if status, answer := request(t, "POST", url+"/v1/vector/"+collection+path, body); status != 200 {
			t.Fatalf("POST %s: %d %s", path, status, answer)
		}
	}
	write("", `{"dim":3,"metric":"dot"}`)
	for i := range 50 {
		write("/upsert", fmt.Sprintf(`{"id":"%d","vector":[1,%d,3]}`, i%5, i))
	}
}
