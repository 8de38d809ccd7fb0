package client_test

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite js/kissvdb.js")

// These patterns match the import and export statements that the modules in js/src may use. The modules are
// concatenated into one file, so imports must not rename anything, and top-level names must be unique
// across modules. tsc reports a violation when it checks the concatenated file.
var (
	jsImport     = regexp.MustCompile(`(?m)^(?:import|export) \{([^}]*)\} from '\./(\w+\.js)';\n`)
	jsTypeImport = regexp.MustCompile(`(?m)^/\*\* .*@typedef \{import\(.*\*/\n`)
	jsExport     = regexp.MustCompile(`(?m)^export (?:const|class|(?:async )?function\*?) (\w+)`)
)

// TestJoinedJavaScript checks that js/kissvdb.js consists of the current modules of js/src.
func TestJoinedJavaScript(t *testing.T) {
	t.Parallel()
	const joined = "js/kissvdb.js"
	want := joinModules(t)
	if *update {
		must(t, os.WriteFile(joined, []byte(want), 0o644))
	}
	got, err := os.ReadFile(joined)
	must(t, err)
	if string(got) != want {
		t.Errorf("%s is stale: edit js/src, and run go test ./api/client -run %s -update", joined, t.Name())
	}
}

// joinModules concatenates the modules in js/src into a single module. It begins with the comment and the
// exports of index.js. The other modules follow in the order in which JavaScript evaluates them.
func joinModules(t *testing.T) string {
	read := func(name string) string {
		text, err := os.ReadFile("js/src/" + name)
		must(t, err)
		return string(text)
	}
	index := read("index.js")
	public := map[string]bool{}
	for _, export := range jsImport.FindAllStringSubmatch(index, -1) {
		for name := range strings.SplitSeq(export[1], ",") {
			public[strings.TrimSpace(name)] = true
		}
	}

	parts := []string{"// Code generated from the modules in api/client/js/src. DO NOT EDIT.", index}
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

	text := strings.Join(parts, "\n\n")
	text = jsImport.ReplaceAllString(text, "")
	text = jsTypeImport.ReplaceAllString(text, "")
	text = jsExport.ReplaceAllStringFunc(text, func(declaration string) string {
		if name := jsExport.FindStringSubmatch(declaration)[1]; public[name] {
			return declaration
		}
		return strings.TrimPrefix(declaration, "export ")
	})
	return regexp.MustCompile(`\n{3,}`).ReplaceAllString(text, "\n\n")
}
