package main

import (
	"cmp"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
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

// TestMutationsCompile type-checks the package of every mutation, against the export data of the
// packages that it imports.
func TestMutationsCompile(t *testing.T) {
	root, err := goTool(t.Context(), ".", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		t.Fatal(err)
	}
	module, err := goTool(t.Context(), root, "list", "-m")
	if err != nil {
		t.Fatal(err)
	}
	type namedChange struct {
		change
		name, importPath string
	}
	var changes []namedChange
	var paths []string
	for _, m := range mutations {
		for _, c := range m.changes() {
			importPath := path.Join(cmp.Or(m.module, module), path.Dir(c.file))
			changes = append(changes, namedChange{c, m.name, importPath})
			paths = append(paths, importPath)
		}
	}
	packages, files := listPackages(t, root, paths), token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(packages[path].Export)
	})}
	for _, m := range changes {
		p := packages[m.importPath]
		text, err := m.edit(p.Module.Dir)
		if err != nil {
			// TestMutationsFit reports this error.
			continue
		}
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			// If source is nil, the parser reads the file.
			var source any
			if name == path.Base(m.file) {
				source = text
			}
			f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), source, parser.SkipObjectResolution)
			if err != nil {
				t.Fatalf("%s: %v", m.name, err)
			}
			parsed = append(parsed, f)
		}
		if _, err := config.Check(p.ImportPath, files, parsed, nil); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}

// listedPackage is a package as go list prints it.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
	Module                  struct{ Dir string }
}

// listPackages returns packages and their dependencies, by import path.
func listPackages(t *testing.T, root string, paths []string) map[string]listedPackage {
	t.Helper()
	args := append([]string{"list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Module"}, paths...)
	out, err := goTool(t.Context(), root, args...)
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]listedPackage{}
	for list := json.NewDecoder(strings.NewReader(out)); list.More(); {
		var p listedPackage
		if err := list.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}
