package commands

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestImportFolder(t *testing.T) {
	t.Parallel()
	const key = "a-long-random-key-of-32-bytes-or-more"
	_, port := serveOnFreePort(t, "--logs", "error", "--api-key", key)
	dir := filepath.Join(t.TempDir(), "acme")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a.md", "b.txt", "caf\xe9.md"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// An import that opened the FIFO would wait forever.
	if err := syscall.Mkfifo(filepath.Join(dir, "pipe.txt"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(credential, command string, wantCode int, wantOut, wantErr string) {
		t.Helper()
		args := strings.Fields(strings.ReplaceAll(command, "DIR", dir))
		stdout, stderr, code := runOnce(append(args, "--port", port, "--api-key", credential)...)
		if code != wantCode || stdout != wantOut || !strings.Contains(stderr, wantErr) {
			t.Errorf("%s: exit %d\n%s%s", command, code, stdout, stderr)
		}
	}
	run(key, "import doc/texts DIR --format csv", exitUsage, "", "no flags for files")
	run(key, "import doc/texts DIR --encoding klingon", exitUsage, "", "--encoding")
	run(key, "import doc/texts DIR/b.txt --prune", exitUsage, "", "are for a folder")
	run(key, "import doc/texts - --source acme", exitUsage, "", "are for a folder")
	run(key, "import doc/texts DIR/typo --prune", exitError, "", "no such file")
	run(key, "import vector/texts DIR", exitError, "", "import it into doc/NAME")
	run(key, "import doc/texts DIR/", exitError, "doc/texts: 2 files written\n", ".md: the name is not UTF-8\nkissvdb: failed for 1 path")
	if err := os.Remove(filepath.Join(dir, "caf\xe9.md")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "b.txt"), filepath.Join(dir, "c.txt")); err != nil {
		t.Fatal(err)
	}

	token := func(source string) string {
		stdout, _, _ := runOnce("token", "--api-key", key, "--rule", `doc/texts read,create,update,delete {"source":"`+source+`"}`)
		return strings.TrimSpace(stdout)
	}
	run(token("bolt"), "import doc/texts DIR --prune", exitError, "doc/texts: 0 files written\n", "c.txt: no rule allows")
	run(token("acme"), "import doc/texts DIR --prune", exitOK, "doc/texts: 1 file written, 1 unchanged, 1 deleted\n", "b.txt: deleted")
	run(token("bolt"), "import doc/texts DIR --source bolt", exitError, "doc/texts: 0 files written\n",
		"a.md: the id is in use by a document that the token may not read")
	run(token("bolt"), "import doc/others DIR", exitError, "", "forbidden")
}
