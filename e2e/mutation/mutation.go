package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// mutation is one deliberate bug in the product.
type mutation struct {
	name   string
	breaks string // the guarantee that the bug violates
	module string // the dependency that contains file, or empty for this module
	file   string
	old    string // the text to replace, which must occur exactly once in file
	new    string // the replacement text
	by     check  // the check that must fail
	says   string // part of the expected output; alternatives are separated by |
	// also holds changes to further files of this module, for a bug that several safeguards prevent.
	also []change
}

// A change replaces a text that occurs exactly once in a file.
type change struct{ file, old, new string }

// changes returns all changes of m. Each is in a different file.
func (m *mutation) changes() []change { return append([]change{{m.file, m.old, m.new}}, m.also...) }

// run runs the check with the mutation, and returns the line of output that matches m.says and
// the duration. It is an error if the check passes or fails for another reason.
func (m *mutation) run(ctx context.Context, root, dir string) (matched string, took time.Duration, err error) {
	flag, err := m.apply(ctx, root, dir)
	if err != nil {
		return "", 0, err
	}
	took, err = m.by.run(ctx, root, dir, flag)
	var v *failure
	if err == nil {
		return "", took, errors.New("the check has passed")
	}
	if !errors.As(err, &v) {
		return "", took, err
	}
	for line := range strings.Lines(v.output) {
		if strings.HasPrefix(line, "ok ") {
			continue // the report also names the checkers that have passed
		}
		for reason := range strings.SplitSeq(m.says, "|") {
			if strings.Contains(line, reason) {
				return fmt.Sprintf("%.120s", strings.TrimSpace(line)), took, nil
			}
		}
	}
	return "", took, fmt.Errorf("the check failed, but its output lacks %q:\n%w", m.says, err)
}

// apply writes the mutated source to dir and returns the compiler flag to use it.
func (m *mutation) apply(ctx context.Context, root, dir string) (flag string, err error) {
	if m.module != "" {
		return m.applyToModule(ctx, root, dir)
	}
	replace := map[string]string{}
	for i, c := range m.changes() {
		text, err := c.edit(root)
		if err != nil {
			return "", err
		}
		edited := filepath.Join(dir, fmt.Sprintf("edited%d.go", i))
		if err := os.WriteFile(edited, text, 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, c.file)] = edited
	}
	overlay := filepath.Join(dir, "overlay.json")
	list, err := json.Marshal(map[string]any{"Replace": replace})
	return "-overlay=" + overlay, errors.Join(err, os.WriteFile(overlay, list, 0o600))
}

// applyToModule mutates a copy of a dependency, because -overlay cannot replace files in the
// module cache.
func (m *mutation) applyToModule(ctx context.Context, root, dir string) (flag string, err error) {
	source, err := goTool(ctx, root, "list", "-m", "-f", "{{.Dir}}", m.module)
	if err != nil {
		return "", err
	}
	text, err := change{m.file, m.old, m.new}.edit(source)
	if err != nil {
		return "", err
	}
	mutated, mod := filepath.Join(dir, "module"), filepath.Join(dir, "go.mod")
	err = errors.Join(
		os.CopyFS(mutated, os.DirFS(source)),
		os.WriteFile(filepath.Join(mutated, m.file), text, 0o600),
		copyFile(mod, filepath.Join(root, "go.mod")),
		copyFile(filepath.Join(dir, "go.sum"), filepath.Join(root, "go.sum")),
	)
	if err == nil {
		_, err = goTool(ctx, root, "mod", "edit", "-replace="+m.module+"="+mutated, mod)
	}
	return "-modfile=" + mod, err
}

// edit returns the mutated content of c.file, which is relative to root.
func (c change) edit(root string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(root, c.file))
	if err != nil {
		return nil, err
	}
	if n := strings.Count(string(text), c.old); n != 1 {
		return nil, fmt.Errorf("%s contains this text %d times, want once:\n%s", c.file, n, c.old)
	}
	return []byte(strings.Replace(string(text), c.old, c.new, 1)), nil
}

func copyFile(to, from string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, b, 0o600)
}

// goTool runs a go command in dir and returns its standard output.
func goTool(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
}
