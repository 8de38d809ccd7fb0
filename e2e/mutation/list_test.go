package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestMutationsFit checks that each mutation still applies to the code.
func TestMutationsFit(t *testing.T) {
	root, err := goTool(t.Context(), ".", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, m := range mutations {
		if _, err := m.apply(t.Context(), root, t.TempDir()); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		if names[m.name] || m.says == "" {
			t.Errorf("%s: the name is not unique, or there is no expected message", m.name)
		}
		names[m.name] = true
	}
}

// TestMutationsCompile compiles every mutation. Mutations of different files share a build.
func TestMutationsCompile(t *testing.T) {
	root, err := goTool(t.Context(), ".", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		t.Fatal(err)
	}
	var builds []map[string]string // original path to mutated path
	for _, m := range mutations {
		text, err := m.edit(root)
		if m.module != "" || err != nil {
			continue
		}
		original, edited := filepath.Join(root, m.file), filepath.Join(t.TempDir(), m.name+".go")
		if err := os.WriteFile(edited, text, 0o600); err != nil {
			t.Fatal(err)
		}
		i := 0
		for i < len(builds) && builds[i][original] != "" {
			i++
		}
		if i == len(builds) {
			builds = append(builds, map[string]string{})
		}
		builds[i][original] = edited
	}
	for _, files := range builds {
		list, err := json.Marshal(map[string]any{"Replace": files})
		overlay := filepath.Join(t.TempDir(), "overlay.json")
		if err != nil || os.WriteFile(overlay, list, 0o600) != nil {
			t.Fatal("cannot write the overlay")
		}
		build := exec.CommandContext(t.Context(), "go", "build", "-overlay="+overlay)
		for original := range files {
			build.Args = append(build.Args, filepath.Dir(original))
		}
		build.Dir = root
		if out, err := build.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
}
