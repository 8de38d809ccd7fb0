package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// ResolvePython puts the directory of the Python interpreter first in PATH if python3 is a wrapper. The
// wrapper scripts of version managers such as pyenv take several times as long to start as the interpreter.
func ResolvePython() {
	cmd := exec.Command("python3", "-c", "import sys; print(sys.executable)")
	out, err := cmd.Output()
	if err != nil {
		return // The tests that need Python report its absence.
	}
	dir := filepath.Dir(strings.TrimSpace(string(out)))
	// A directory that is already in PATH keeps its place, so that it does not shadow other programs.
	if path := os.Getenv("PATH"); filepath.IsAbs(dir) && !slices.Contains(filepath.SplitList(path), dir) {
		_ = os.Setenv("PATH", dir+string(filepath.ListSeparator)+path) // The variable name is valid.
	}
}
