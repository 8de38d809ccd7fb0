package commands

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestBackupAndRestore backs up a running node, and checks that the data can be restored both from the
// backup and from the node's data directory.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	old, file := filepath.Join(temp, "old"), filepath.Join(temp, "monday.backup")
	serve := func(t *testing.T, dir string) (*running, string) {
		return serveOnFreePort(t, "--data-dir", dir, "--cluster-addr", loopback(freePorts(t, 1)), "--logs", "error")
	}
	node, port := serve(t, old)
	put := func(key string) {
		if status, answer := request(t, "PUT", "http://127.0.0.1:"+port+"/v1/state/"+key, `{"value":1}`); status != 200 {
			t.Fatal(answer)
		}
	}
	put("early")
	stdout, stderr, code := runOnce("backup", file, "--port", port)
	if code != exitOK || !strings.HasPrefix(stdout, file+": offset 1, ") {
		t.Fatalf("exit %d, %q, %q", code, stdout, stderr)
	}
	if _, stderr, code := runOnce("backup", temp, "--port", port); code != exitError || !strings.Contains(stderr, "use an empty folder") {
		t.Errorf("to a folder of something else: exit %d, %q", code, stderr)
	}
	socket := filepath.Join(temp, "socket")
	// The socket stands in for a special file such as /dev/null, which a backup must not replace with a
	// regular file.
	device, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	for _, args := range [][]string{{"backup", socket}, {"export", "state", "--format", "csv", "-o", socket}} {
		if _, stderr, code := runOnce(append(args, "--port", port)...); code != exitError {
			t.Errorf("%s to a socket: exit %d, %q", args[0], code, stderr)
		}
		if info, err := os.Stat(socket); err != nil || info.Mode().IsRegular() {
			t.Errorf("%s replaced a socket: %v, %v", args[0], info, err)
		}
	}
	folder := filepath.Join(temp, "backups") + "/"
	if stdout, stderr, code := runOnce("backup", folder, "--port", port); code != exitOK || !strings.Contains(stdout, ": offset 1, ") {
		t.Errorf("exit %d, %q, %q", code, stdout, stderr)
	}
	put("late")
	if stdout, stderr, code := runOnce("backup", folder, "--port", port); code != exitOK || !strings.Contains(stdout, ": offset 2, ") {
		t.Errorf("exit %d, %q, %q", code, stdout, stderr)
	}
	if _, stderr, code := runOnce("backup", "list", file); code != exitError || !strings.Contains(stderr, "is a file") {
		t.Errorf("list a file: exit %d, %q", code, stderr)
	}
	for _, c := range []struct{ verb, want string }{{"list", "Z  2  "}, {"verify", ": ok"}, {"prune", ": 0 backups removed"}} {
		if stdout, stderr, code := runOnce("backup", c.verb, folder); code != exitOK || !strings.Contains(stdout, c.want) && !strings.Contains(strings.Join(strings.Fields(stdout), "  "), c.want) {
			t.Errorf("%s: exit %d, %q, %q", c.verb, code, stdout, stderr)
		}
	}
	if _, stderr, code := runOnce("restore", old, "--data-dir", filepath.Join(temp, "x")); code != exitError || !strings.Contains(stderr, "in use") {
		t.Errorf("of a running node: exit %d, %q", code, stderr)
	}
	node.stop(t)
	for source, want := range map[string]string{file: "state  1 key", folder: "state  2 keys", old: "state  2 keys"} {
		if stdout, stderr, code := runOnce("inspect", source, "--temp", t.TempDir()); code != exitOK || !strings.Contains(stdout, want) {
			t.Errorf("inspect %s: exit %d, %q, %q", source, code, stdout, stderr)
		}
	}

	if stdout, stderr, _ := runOnce("inspect", file, "--temp", t.TempDir(), "-o", "csv"); stdout != "PART,COUNT\nstate,1\n" {
		t.Errorf("inspect as CSV: %q, %q", stdout, stderr)
	}
	stdout, stderr, code = runOnce("inspect", folder, "--temp", t.TempDir(), "-o", "json")
	var contents struct{ Offset, Snapshot, Keys, Segments int }
	if err := json.Unmarshal([]byte(stdout), &contents); err != nil || code != exitOK || contents.Offset != 2 || contents.Snapshot != 2 || contents.Keys != 2 || contents.Segments != 1 {
		t.Errorf("exit %d, %+v, %v, %q", code, contents, err, stderr)
	}

	for _, c := range []struct {
		name string
		args []string
		late int
	}{
		{"the backup", []string{file}, 404},
		{"a folder of backups", []string{folder}, 200},
		{"an earlier one of them", []string{folder, "--to", "1"}, 404},
		{"the folder", []string{old}, 200},
		{"an earlier offset", []string{old, "--to", "1"}, 404},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "new")
			stdout, stderr, code := runOnce(append([]string{"restore", "--data-dir", dir}, c.args...)...)
			if code != exitOK || !strings.Contains(stdout, "restored up to offset ") {
				t.Fatalf("exit %d, %q, %q", code, stdout, stderr)
			}
			_, port := serve(t, dir)
			for key, want := range map[string]int{"early": 200, "late": c.late} {
				if status, answer := request(t, "GET", "http://127.0.0.1:"+port+"/v1/state/"+key, ""); status != want {
					t.Errorf("%s: %d %s, want %d", key, status, answer, want)
				}
			}
		})
	}
	for _, args := range [][]string{{file}, {file, "--data-dir", filepath.Join(temp, "y"), "--to", "yesterday"}} {
		if _, stderr, code := runOnce(append([]string{"restore"}, args...)...); code != exitUsage {
			t.Errorf("%q: exit %d, %q", args, code, stderr)
		}
	}
	if left, err := filepath.Glob(file + ".part-*"); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if _, err := os.Stat(filepath.Join(temp, "y")); err == nil {
		t.Error("a folder was made for nothing")
	}
}

// TestEncryptedBackup checks that every backup command also works with an encryption key file.
func TestEncryptedBackup(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	_, port := serveOnFreePort(t, "--data-dir", filepath.Join(temp, "data"), "--cluster-addr", loopback(freePorts(t, 1)), "--logs", "error")
	key, file, folder := filepath.Join(temp, "key"), filepath.Join(temp, "file"), filepath.Join(temp, "folder")+"/"
	public, stderr, code := runOnce("backup", "keygen", key)
	if code != exitOK || !strings.HasPrefix(public, "age1") {
		t.Fatalf("exit %d, %q, %q", code, public, stderr)
	}
	if _, _, code := runOnce("backup", "keygen", key); code != exitError {
		t.Errorf("a key was replaced: exit %d", code)
	}
	for _, args := range [][]string{
		{"backup", file, "--port", port}, {"backup", folder, "--port", port},
		{"backup", "list", folder}, {"backup", "verify", folder}, {"backup", "verify", file}, {"backup", "prune", folder},
		{"inspect", file, "--temp", temp}, {"inspect", folder, "--temp", temp},
		{"restore", file, "--data-dir", filepath.Join(temp, "1")}, {"restore", folder, "--data-dir", filepath.Join(temp, "2")},
	} {
		if args[len(args)-2] != "--port" {
			if _, stderr, code := runOnce(args...); code != exitError || !strings.Contains(stderr, "BACKUP_KEY_FILE") {
				t.Errorf("%q without a key: exit %d, %q", args, code, stderr)
			}
		}
		if _, stderr, code := runOnce(append(args, "--key-file", key)...); code != exitOK {
			t.Errorf("%q: exit %d, %q", args, code, stderr)
		}
	}
	stdout, stderr, code := runOnce("backup", "-", "--port", port, "--key-file", key)
	if code != exitOK || !strings.HasPrefix(stdout, "age-encryption.org/") {
		t.Errorf("to the standard output: exit %d, %q", code, stderr)
	}
}

// TestBackupThroughPipe checks that a backup written to standard output can be verified, inspected and
// restored from standard input, as when piping it over ssh, and that a truncated backup is refused.
func TestBackupThroughPipe(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	(&call{args: []string{"put", "k", "v"}, stdout: "k: revision 1\n"}).check(t, port)
	backup, stderr, code := runOnce("backup", "-", "--port", port)
	if code != exitOK {
		t.Fatal(stderr)
	}
	for _, c := range []struct {
		stdin, want string
		code        int
	}{{backup, "", exitOK}, {backup[:len(backup)-20], "damaged or incomplete", exitError}, {backup[:len(backup)-2], "damaged or incomplete", exitError}} {
		for _, args := range [][]string{{"backup", "verify", "-"}, {"inspect", "-"}, {"restore", "-", "--data-dir", t.TempDir()}} {
			var stderr strings.Builder
			p := Program{Args: args, Stdin: strings.NewReader(c.stdin), Stdout: io.Discard, Stderr: &stderr}
			if code := p.Run(t.Context()); code != c.code || !strings.Contains(stderr.String(), c.want) {
				t.Errorf("%q with %d of %d bytes: exit %d, %q", args, len(c.stdin), len(backup), code, &stderr)
			}
		}
	}
}

// TestTargetsThatAreNoFolders checks that unsupported URLs and unexpanded paths are refused as backup
// targets, instead of being created as local directories.
func TestTargetsThatAreNoFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	for target, want := range map[string]string{
		"gs://bucket/x/": "s3://BUCKET", "S3://bucket/x/": "s3://BUCKET", "s3:/bucket/x/": "s3://BUCKET", "~/backups/": "only a shell",
	} {
		for _, args := range [][]string{{"backup", target, "--port", "1"}, {"config", "--data-dir", "data", "--backup-to", target}} {
			if _, stderr, code := runOnce(args...); code != exitUsage || !strings.Contains(stderr, want) {
				t.Errorf("%q: exit %d, %q", args, code, stderr)
			}
		}
	}
}
