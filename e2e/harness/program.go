package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Module is the prefix of the import paths of this module.
const Module = "github.com/kissvdb/kissvdb/"

// BuildDir returns a directory for the programs that the tests build. Main removes it.
func BuildDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("kissvdb-e2e-%d", os.Getpid()))
}

// Program returns the path of the kissvdb binary of the working tree, which is built once for all tests of a package.
// If KISSVDB_PROGRAM is the absolute path of a binary, the tests use that binary instead.
func Program(t testing.TB) string {
	t.Helper()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

var build = sync.OnceValues(func() (string, error) {
	bin := filepath.Join(BuildDir(), "kissvdb")
	if err := os.MkdirAll(BuildDir(), 0o700); err != nil {
		return "", err
	}
	if program := os.Getenv("KISSVDB_PROGRAM"); program != "" {
		return bin, os.Symlink(program, bin)
	}
	if err := dependOnProgram(); err != nil {
		return "", err
	}
	// Unlike go build, go run caches the linked program. With -exec, it copies the program instead of running it.
	build := exec.Command("go", "run", "-exec", "cp", Module+"cmd/kissvdb", bin)
	// The test may belong to another module, which has other versions of the dependencies.
	build.Dir = Root()
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return bin, nil
})

// dependOnProgram makes the result of the calling test depend on the files from which the program is built, and on no
// others. It includes the directory of each package, whose modification time changes when a file is added.
func dependOnProgram() error {
	const format = `{{if and .Module .Module.Main}}{{$dir := .Dir}}{{println $dir}}` +
		`{{range .GoFiles}}{{$dir}}/{{println .}}{{end}}` +
		`{{range .SFiles}}{{$dir}}/{{println .}}{{end}}` +
		`{{range .EmbedFiles}}{{$dir}}/{{println .}}{{end}}{{end}}`
	list := exec.Command("go", "list", "-deps", "-f", format, Module+"cmd/kissvdb")
	list.Dir = Root()
	var stderr strings.Builder
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the sources: %w\n%s", err, &stderr)
	}
	Path("go.mod")
	for path := range strings.Lines(string(out)) {
		_, _ = os.Stat(strings.TrimSuffix(path, "\n")) // The test cache records the call, whatever its result.
	}
	return nil
}
