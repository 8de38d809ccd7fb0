// Package release builds earlier releases from the history of the repository. It adds the flag -release to the tests
// that import it.
package release

import (
	"flag"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var (
	last      = flag.String("release", "", "the commit of the last release, which enables the tests that build earlier releases")
	toolchain = flag.String("release-go", "", "the version of Go that builds earlier releases, such as go1.26.8, instead of the current version")
)

// Tree holds the directories with the source code and the built programs of one version.
type Tree struct{ Source, Bin string }

// Build builds the programs kissvdb and e2e/compose from the given source directory.
func Build(t testing.TB, source string) Tree { return buildWith(t, source, "") }

// buildWith is like Build, but uses the given version of Go, unless that is empty.
func buildWith(t testing.TB, source, goVersion string) Tree {
	v := Tree{source, t.TempDir()}
	cmd := exec.Command("go", "-C", source, "build", "-o", v.Bin, "./cmd/kissvdb", "./e2e/compose")
	if goVersion != "" {
		cmd.Env = append(cmd.Environ(), "GOTOOLCHAIN="+goVersion)
	}
	harness.Output(t, cmd)
	return v
}

// Current returns the program of the working tree, without its sources and the other programs.
func Current(t testing.TB) Tree { return Tree{Bin: filepath.Dir(harness.Program(t))} }

// Program returns the path of the kissvdb binary.
func (v Tree) Program() string { return filepath.Join(v.Bin, "kissvdb") }

// Given reports whether the flag -release is set.
func Given() bool { return *last != "" }

// BuildLast builds the last release, or skips the test.
func BuildLast(t testing.TB) Tree { return BuildCommit(t, *last) }

// BuildCommit builds an earlier commit. It skips the test without -release, because it needs the history.
func BuildCommit(t testing.TB, commit string) Tree {
	if !Given() {
		t.Skip("needs -release")
	}
	source := filepath.Join(harness.BuildDir(), commit) // With the same path, later tests find the build in Go's cache.
	const extract = `mkdir -p "$1" && git -C "$2" archive "$0" | tar -x -C "$1"`
	harness.Output(t, exec.Command("bash", "-o", "pipefail", "-c", extract, commit, source, harness.Root()))
	return buildWith(t, source, *toolchain)
}
