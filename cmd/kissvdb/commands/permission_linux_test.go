package commands

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// A stranger runs the program in a directory that it may not use freely. If root runs the tests, the stranger is the user of
// the image. Otherwise it is the current user, whom the modes of the files keep out too.
type stranger struct {
	t   *testing.T
	dir string
	uid int
}

func newStranger(t *testing.T) *stranger {
	const imageUser = 65532
	dir, err := os.MkdirTemp("/tmp", "kissvdb-permission-") // Only its owner may enter t.TempDir.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	for name, mode := range map[string]fs.FileMode{"open": 0o777, "readonly": 0o555, "closed": 0, ".": 0o755} {
		path := filepath.Join(dir, name)
		err = cmp.Or(err, os.MkdirAll(path, 0o755), os.Chmod(path, mode))
	}
	secret, link := filepath.Join(dir, "secret"), filepath.Join(dir, "open", "link")
	if err := cmp.Or(err, os.WriteFile(secret, nil, 0), os.Symlink("../closed/key", link)); err != nil {
		t.Fatal(err)
	}
	return &stranger{t: t, dir: dir, uid: cmp.Or(os.Geteuid(), imageUser)}
}

// command returns the program with the given arguments, which are separated by spaces.
func (s *stranger) command(ctx context.Context, port int64, args string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", strings.Fields(args)...)
	cmd.Dir = s.dir
	cmd.Env = []string{asProgram + "=1", "BIND_ADDR=127.0.0.1", fmt.Sprint("PORT=", port)}
	if s.uid != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.uid)}}
	}
	return cmd
}

// check returns an error unless text names the stranger, the obstacle, its owner and a remedy.
func (s *stranger) check(text, obstacle string) error {
	want := fmt.Sprintf(`permission denied.*; kissvdb runs as user %d\b.*, and %s belongs to user %d\b.*ch(own|mod)`,
		s.uid, regexp.QuoteMeta(filepath.Join(s.dir, obstacle)), os.Geteuid())
	if !regexp.MustCompile(want).MatchString(text) {
		return fmt.Errorf("%q does not match %s", text, want)
	}
	return nil
}

func TestDeniedPathsAreExplained(t *testing.T) {
	t.Parallel()
	s, port := newStranger(t), freePorts(t, 1)
	for args, obstacle := range map[string]string{
		"serve --data-dir readonly":                                           "readonly",
		"serve --data-dir readonly --log-format json":                         "readonly",
		"serve --data-dir readonly/new/data":                                  "readonly",
		"serve --data-dir closed/data":                                        "closed",
		"serve --data-dir open/a --sqlite-enabled --sqlite-db-path closed/db": "closed",
		"serve --data-dir open/b --backup-to open/backups/ --key-file secret": "secret",
		"serve --tls-cert secret --tls-key secret":                            "secret",
		"serve --tls-cert open/link --tls-key open/link":                      "closed",
		fmt.Sprint("dev --nodes 1 --data-dir readonly --port ", port):         "readonly",
		"certs --dir readonly n1":                                             "readonly",
		"backup keygen readonly/key":                                          "readonly",
		"backup list closed/":                                                 "closed",
		"backup verify secret":                                                "secret",
		"restore secret --data-dir open/c":                                    "secret",
		"get k --tls-ca secret":                                               "secret",
		"mcp --token-file secret":                                             "secret",
	} {
		out, failure := s.command(t.Context(), port, args).CombinedOutput()
		if err := s.check(string(out), obstacle); err != nil || failure == nil {
			t.Errorf("%s ends with %v: %v", args, failure, err)
		}
	}
}

// TestDeniedBackupsAreExplained checks the errors of a node that keeps running, and of the commands that need a node.
func TestDeniedBackupsAreExplained(t *testing.T) {
	t.Parallel()
	s, port := newStranger(t), freePorts(t, 1)
	var log output
	node := s.command(t.Context(), port, "serve --data-dir open/data --backup-to readonly/backups/")
	node.Stderr = &log
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() })
	testenv.Until(t, func() bool { return s.command(t.Context(), port, "put k 1").Run() == nil })
	for _, args := range []string{"backup readonly/file", "backup readonly/", "export state -o readonly/file.jsonl"} {
		out, _ := s.command(t.Context(), port, args).CombinedOutput()
		if err := s.check(string(out), "readonly"); err != nil {
			t.Errorf("%s: %v", args, err)
		}
	}
	url := fmt.Sprintf("http://127.0.0.1:%d/v1/backups", port)
	res, err := http.Post(url, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	testenv.WaitFor(t, func() error {
		health, _ := s.command(t.Context(), port, "health --ready").CombinedOutput()
		return cmp.Or(s.check(string(health), "readonly"), s.check(log.String(), "readonly"))
	})
}
