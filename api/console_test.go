package api

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// TestConsole checks that the web console and all files that it loads are served without an API key, and
// can be cached.
func TestConsole(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = "secret" })
	a := f.do("GET", "/", "", headers{"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"})
	if a.status != 200 || a.header.Get("Content-Type") != "text/html; charset=utf-8" || !strings.Contains(a.body, "<html data-keyed ") {
		t.Fatalf("%d %s %s", a.status, a.header.Get("Content-Type"), a.body)
	}
	cacheable(t, f, "/", a)
	seen := map[string]bool{}
	for paths := imports("/", a.body); len(paths) > 0; {
		path := paths[0]
		paths = paths[1:]
		if seen[path] {
			continue
		}
		seen[path] = true
		a := f.get(path)
		if a.status != 200 || a.header.Get("Content-Type") == "" {
			t.Errorf("%s: %d %s", path, a.status, a.header.Get("Content-Type"))
		}
		if policy := a.header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'self'; ") {
			t.Errorf("%s: the policy is %q", path, policy)
		}
		cacheable(t, f, path, a)
		paths = append(paths, imports(path, a.body)...)
	}
	if len(seen) < 15 || !seen["/client.js"] {
		t.Errorf("the page loads only %v", seen)
	}
	f.get("/console/none.js").want(t, 404, "not_found")
	f.get("/console/tsconfig.json").want(t, 404, "not_found")
}

// TestConsoleMembers checks that the console may connect to the cluster members and to no other host.
func TestConsoleMembers(t *testing.T) {
	t.Parallel()
	c := console{urls: func(context.Context) map[string][]string {
		return map[string][]string{
			"n2": {"https://db2.example/kiss", "http://[::1]:9927"},
			"n1": {"http://127.0.0.1:9917"},
			"n3": {"http://*", "http://db3; script-src *", "http://db3@other.example"},
		}
	}}
	members, origins := c.members(t.Context())
	const want = "[{n1 [http://127.0.0.1:9917]} {n2 [https://db2.example/kiss]}] [http://127.0.0.1:9917 https://db2.example]"
	if got := fmt.Sprint(members, origins); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// imports returns the paths of the files that a page or script links to or imports. The arguments are its
// own path, against which relative links are resolved, and its content.
func imports(from, content string) (paths []string) {
	for _, m := range regexp.MustCompile(`(?:src="|<link [^>]*href="| from ')([^"']+)`).FindAllStringSubmatch(content, -1) {
		if u, err := (&url.URL{Path: from}).Parse(m[1]); err == nil {
			paths = append(paths, u.Path)
		}
	}
	return paths
}

// TestRootWithAcceptJSON checks that a client that accepts only JSON gets a JSON error instead of the
// console.
func TestRootWithAcceptJSON(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, accept := range []string{"application/json", "application/json, text/plain, */*", "application/json, text/html;q=0"} {
		f.do("GET", "/", "", headers{"Accept": accept}).want(t, 404, "not_found")
	}
	for _, accept := range []string{"*/*", "text/html, application/json", "application/json;q=0.1, */*"} {
		if a := f.do("GET", "/", "", headers{"Accept": accept}); a.status != 200 || strings.Contains(a.body, "data-keyed") {
			t.Errorf("%s: %d %s", accept, a.status, a.body)
		}
	}
}

// TestLanguages checks that every text of the console has a Spanish translation, and that no translation is
// unused.
func TestLanguages(t *testing.T) {
	const text = `'((?:[^'\\]|\\.)*)'`
	used, spanish := map[string]bool{}, map[string]bool{}
	err := fs.WalkDir(consoleFiles, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := consoleFiles.ReadFile(name)
		if name == "console/spanish.js" {
			for _, m := range regexp.MustCompile(`(?m)^  `+text+`: '`).FindAllSubmatch(content, -1) {
				spanish[string(m[1])] = true
			}
			return err
		}
		for _, m := range regexp.MustCompile(`\bt\((?:[^'()]+ \? `+text+` : )?`+text).FindAllSubmatch(content, -1) {
			used[string(m[1])], used[string(m[2])] = true, true
		}
		return err
	})
	delete(used, "")
	if err != nil || len(used) < 100 {
		t.Fatalf("%d texts, %v", len(used), err)
	}
	for text := range used {
		if !spanish[text] {
			t.Errorf("%q is missing in Spanish", text)
		}
	}
	for text := range spanish {
		if !used[text] {
			t.Errorf("nothing uses %q", text)
		}
	}
}
