package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestCompletions(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	for _, args := range [][]string{
		{"doc", "put", "people", "1", "{}"}, {"vector", "create", "faces", "--dim", "2"}, {"sql", "CREATE TABLE t (a); CREATE TABLE `$(x)` (a)"},
	} {
		if _, stderr, code := runOnce(append(args, "--port", port)...); code != exitOK {
			t.Fatal(stderr)
		}
	}
	for line, want := range map[string]string{
		"doc find --port PORT ":                        "people",
		"doc find --port PORT people ":                 "",
		"doc get --local --endpoints=127.0.0.1:PORT p": "people",
		// This is how bash splits a URL into words.
		"vector get --endpoints = http : //127.0.0.1 : PORT ": "faces",
		"vector create --port PORT ":                          "",
		"watch --port PORT --collection ":                     "people faces",
		"export --port PORT ":                                 "doc/people vector/faces sql/t",
		"get --output = c":                                    "csv",
		"help doc f":                                          "find",
		"do":                                                  "doc",
		"doc f":                                               "find",
		"doc ":                                                "get put insert patch update del find search ask list",
		"doc search x --language sp":                          "spanish",
		"vector create x --metric e":                          "euclidean",
		"get -o ":                                             "table csv json jsonl",
		"get -o json --lo":                                    "--local",
		"--raft":                                              "--raft-log-max-bytes",
		"completion ":                                         "bash zsh fish",
		"bench --op sql":                                      "sql-insert sql-select",
		"get --endpoints do":                                  "",
		"tx ":                                                 "",
		"__":                                                  "",
	} {
		stdout, stderr, code := runOnce(append([]string{"__complete"}, strings.Split(strings.Replace(line, "PORT", port, 1), " ")...)...)
		if got := strings.Join(strings.Fields(stdout), " "); got != want || stderr != "" || code != exitOK {
			t.Errorf("%q: exit %d, %q, %q; want %q", line, code, got, stderr, want)
		}
	}
}

// TestCompletion checks that each installed shell can complete "kissvdb get -o ".
func TestCompletion(t *testing.T) {
	dir := t.TempDir()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(program, filepath.Join(dir, "kissvdb")); err != nil {
		t.Fatal(err)
	}
	for shell, script := range map[string]string{
		"bash": `source <(kissvdb completion bash); COMP_WORDS=(kissvdb get -o ""); COMP_CWORD=3; _kissvdb; echo "${COMPREPLY[@]}"`,
		"zsh":  `compdef() {}; source <(kissvdb completion zsh); compadd() { echo $found }; words=(kissvdb get -o ""); CURRENT=4; _kissvdb`,
		"fish": `kissvdb completion fish | source; complete -C "kissvdb get -o "`,
	} {
		if _, err := exec.LookPath(shell); err != nil {
			t.Logf("there is no %s to try", shell)
			continue
		}
		cmd := exec.Command(shell, "-c", script)
		cmd.Env = append(os.Environ(), asProgram+"=1", "PATH="+dir+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil || len(strings.Fields(string(out))) != 4 || !strings.Contains(string(out), "jsonl") {
			t.Errorf("%s: %v, %q", shell, err, out)
		}
	}
}
