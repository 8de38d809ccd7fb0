package client_test

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite js/kissvdb.js and js/libsql.js")

// These patterns match the import and export statements that the modules in js/src may use. The modules are
// concatenated into one file, so imports must not rename anything, and top-level names must be unique
// across modules. tsc reports a violation when it checks the concatenated file.
var (
	jsImport     = regexp.MustCompile(`(?m)^(?:import|export) \{([^}]*)\} from '\./(\w+\.js)';\n`)
	jsTypeImport = regexp.MustCompile(`(?m)^/\*\* .*@typedef \{import\(.*\*/\n`)
	jsExport     = regexp.MustCompile(`(?m)^export (?:const|class|(?:async )?function\*?) (\w+)`)
	// An adapter imports the public names of the client.
	jsClientImport = regexp.MustCompile(`(?m)^import \{([^}]*)\} from '\.\./\.\./kissvdb\.js';\n`)
)

// TestJoinedJavaScript checks that js/kissvdb.js and js/libsql.js consist of the current modules of js/src.
func TestJoinedJavaScript(t *testing.T) {
	t.Parallel()
	for joined, dir := range map[string]string{"js/kissvdb.js": "js/src", "js/libsql.js": "js/src/libsql"} {
		want := joinModules(t, dir)
		if *update {
			must(t, os.WriteFile(joined, []byte(want), 0o644))
		}
		got, err := os.ReadFile(joined)
		must(t, err)
		if string(got) != want {
			t.Errorf("%s is stale: edit %s, and run go test ./api/client -run %s -update", joined, dir, t.Name())
		}
	}
}

// joinModules concatenates the modules in dir into a single module. It begins with the comment and the
// exports of index.js. The other modules follow in the order in which JavaScript evaluates them.
func joinModules(t *testing.T, dir string) string {
	read := func(name string) string {
		text, err := os.ReadFile(dir + "/" + name)
		must(t, err)
		return string(text)
	}
	index := read("index.js")
	public := listedNames(jsImport, index)

	parts := []string{"// Code generated from the modules in api/client/" + dir + ". DO NOT EDIT.", index}
	seen := map[string]bool{}
	var addImports func(module string)
	addImports = func(module string) {
		for _, match := range jsImport.FindAllStringSubmatch(module, -1) {
			name := match[2]
			if seen[name] {
				continue
			}
			seen[name] = true
			imported := read(name)
			addImports(imported)
			parts = append(parts, imported)
		}
	}
	addImports(index)

	for i := range parts {
		parts[i] = jsImport.ReplaceAllString(parts[i], "")
	}
	if names := listedNames(jsClientImport, strings.Join(parts, "\n")); len(names) > 0 {
		parts = slices.Insert(parts, 2, "import { "+strings.Join(names, ", ")+" } from './kissvdb.js';")
	}
	text := jsClientImport.ReplaceAllString(strings.Join(parts, "\n\n"), "")
	text = jsTypeImport.ReplaceAllString(text, "")
	text = jsExport.ReplaceAllStringFunc(text, func(declaration string) string {
		if name := jsExport.FindStringSubmatch(declaration)[1]; slices.Contains(public, name) {
			return declaration
		}
		return strings.TrimPrefix(declaration, "export ")
	})
	return regexp.MustCompile(`\n{3,}`).ReplaceAllString(text, "\n\n")
}

// listedNames returns the names in the statements that match a pattern, sorted and without duplicates.
func listedNames(pattern *regexp.Regexp, text string) (names []string) {
	for _, statement := range pattern.FindAllStringSubmatch(text, -1) {
		for name := range strings.SplitSeq(statement[1], ",") {
			names = append(names, strings.TrimSpace(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
