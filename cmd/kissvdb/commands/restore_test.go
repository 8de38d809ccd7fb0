package commands

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// tree lists the path, size and modification time of everything below dir, so that a test can detect
// changes.
func tree(t *testing.T, dir string) string {
	t.Helper()
	var text strings.Builder
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			fmt.Fprintln(&text, path, info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// TestTargetOfTwoClusters checks that commands ask for --cluster, and honor it, if a directory holds the
// backups of two clusters. Such a directory results when a node restarts on an empty volume, and so founds
// a new cluster, with its old BACKUP_TO.
func TestTargetOfTwoClusters(t *testing.T) {
	temp := t.TempDir()
	target, made := filepath.Join(temp, "backups"), filepath.Join(temp, "made")
	for _, keys := range [][]string{{"a", "b"}, {"c"}} {
		node, port := serveOnFreePort(t, "--data-dir", filepath.Join(temp, keys[0]), "--backup-to", target, "--cluster-addr", loopback(freePorts(t, 1)), "--logs", "error")
		for _, key := range keys {
			(&call{args: []string{"put", key, "1"}, stdout: key + ": revision 1\n"}).check(t, port)
		}
		node.stop(t)
	}
	expect := func(code int, want string, args ...string) string {
		t.Helper()
		stdout, stderr, got := runOnce(args...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Fatalf("%q: exit %d, %q, %q", args, got, stdout, stderr)
		}
		return stderr
	}
	expect(exitOK, "removed", "backup", "prune", target, "--keep", "1", "--keep-days", "0")

	folder := filepath.Join(temp, "a")
	if err := os.Remove(filepath.Join(folder, "LOCK")); err != nil {
		t.Fatal(err)
	}
	before := tree(t, target) + tree(t, folder)
	expect(exitUsage, "--cluster", "inspect", target)
	listed := regexp.MustCompile(`(?m)^([0-9a-f]{32}) +\S+Z +\S+Z +(\d+) +\S+ MB$`).FindAllStringSubmatch(expect(exitUsage, "--cluster", "restore", target, "--data-dir", made), -1)
	if _, err := os.Stat(made); err == nil || len(listed) != 2 || listed[0][2] != "2" || listed[1][2] != "1" {
		t.Fatalf("listed %q; of the folder: %v", listed, err)
	}
	production, stray := listed[0][1][:8], listed[1][1][:8]
	expect(exitOK, "state  2 keys", "inspect", target, "--cluster", production)
	expect(exitError, "not of "+stray, "inspect", folder, "--cluster", stray)
	expect(exitOK, ": ok", "backup", "verify", target)
	expect(exitOK, ": ok", "backup", "verify", target, "--repair")
	expect(exitOK, stray, "backup", "list", target)
	if after := tree(t, target) + tree(t, folder); after != before {
		t.Errorf("reading has changed\n%s\nto\n%s", before, after)
	}

	expect(exitUsage, "--cluster", "backup", "log", target)
	expect(exitOK, "Z\t--to 1\tstate_updated\tb\t1\n", "backup", "log", target, "b", "--cluster", production)

	node, port := serveOnFreePort(t, "--api-key", "secret", "--logs", "error")
	into := []string{"restore", target, "--cluster", production, "--into", "127.0.0.1:" + port, "--only"}
	expect(exitError, "unauthorized", append(into, "state/*")...)
	expect(exitUsage, "is not state/KEY", append(into, "books")...)
	expect(exitUsage, "excludes --data-dir", append(into, "state/*", "--data-dir", made)...)
	expect(exitUsage, "--into", "restore", target, "--data-dir", made, "--dry-run")
	expect(exitNotFound, "no doc/books", append(into, "state/a,doc/books", "--api-key", "secret")...)
	expect(exitOK, "state/*: 1 restored\n", append(into, "state/*", "--api-key", "secret", "--to", "1")...)
	expect(exitOK, `{"name":"state/*","restored":1,"kept":1,`, append(into, "state/*", "--api-key", "secret", "-o", "json")...)
	expect(exitOK, "", "put", "a", `"other"`, "--endpoints", "127.0.0.1:"+port, "--api-key", "secret")
	expect(exitOK, "0 to restore, 2 to keep (1 differs from the backup)", append(into, "state/*", "--api-key", "secret", "--dry-run")...)
	for only, name := range map[string]string{"state/a": "b", "doc/a*": "b", "doc/a,doc/b": "c", "doc/a": "b:c", "sql/a": "", "sql/b": "B", "sql/c": "doc/d"} {
		expect(exitUsage, "--as", append(into, only, "--as", name)...)
	}
	node.stop(t)

	expect(exitUsage, "--cluster", "backup", "prune", target, "--keep", "0")
	expect(exitError, "0 clusters", "backup", "prune", target, "--cluster", "x")
	expect(exitOK, "removed", "backup", "prune", target, "--cluster", stray, "--keep", "0", "--keep-days", "0")
	expect(exitUsage, "future", "restore", target, "--data-dir", made, "--to", time.Now().Add(time.Hour).Format(time.RFC3339))
	expect(exitUsage, "--to", "restore", target, "--data-dir", made, "--to", "0001-01-01T00:00:00Z")
	expect(exitOK, `"complete":true`, "restore", target, "--data-dir", made, "-o", "jsonl")

	before = tree(t, made)
	expect(exitError, "is not empty", "restore", target, "--data-dir", made)
	expect(exitOK, "has data", "restore", "absent", "--data-dir", made, "--if-empty")
	if after := tree(t, made); after != before {
		t.Errorf("--if-empty has changed\n%s\nto\n%s", before, after)
	}
	// Simulate an interrupted restore.
	if err := os.WriteFile(filepath.Join(made, "RESTORING"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(exitOK, "restored up to offset 2", "restore", target, "--data-dir", made, "--if-empty")
	first := []string{"restore", t.TempDir(), "--data-dir", filepath.Join(temp, "first"), "--if-empty"}
	expect(exitError, "no backups", first...)
	expect(exitUsage, "needs NODE_ID", append(first, "--if-node", "n1")...)
	for node, want := range map[string]int{"n1": exitError, "n2": exitOK} {
		p := Program{Args: append(first, "--if-node", "n1"), Environ: []string{"NODE_ID=" + node}, Stdout: t.Output(), Stderr: t.Output()}
		if code := p.Run(t.Context()); code != want {
			t.Errorf("--if-node n1 on %s: exit code %d", node, code)
		}
	}
	expect(exitOK, "no backups", append(first, "--if-exists")...)

	// The commands must also work without a directory for temporary files, which some containers lack.
	t.Setenv("TMPDIR", filepath.Join(temp, "absent"))
	expect(exitOK, "state  2 keys", "inspect", target)
	expect(exitOK, "state  2 keys", "inspect", folder)
}

func TestIsWithin(t *testing.T) {
	dir := t.TempDir()
	below := filepath.Join(dir, "below")
	if err := os.Mkdir(below, 0o700); err != nil {
		t.Fatal(err)
	}
	if !isWithin(dir, dir) || !isWithin(below, dir) || isWithin(dir, below) || isWithin(dir, "s3://bucket") {
		t.Error("wrong")
	}
}
