package folder

import (
	"errors"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

func TestExclusions(t *testing.T) {
	t.Parallel()
	ids := []string{"a.md", "old/a.md", "older/b.txt", "x/old/y/c.md", "[id].md"}
	for pattern, want := range map[string]string{
		"old":       "old/a.md x/old/y/c.md",
		"old/":      "old/a.md x/old/y/c.md",
		"**/old/**": "old/a.md x/old/y/c.md",
		"./old":     "old/a.md",
		"/old/":     "old/a.md",
		"old/*":     "old/a.md",
		"a.md":      "a.md old/a.md",
		"./a.md":    "a.md",
		"*.txt":     "older/b.txt",
		"*/*.md":    "old/a.md",
		"x//old":    "x/old/y/c.md",
		"x/**/*.md": "x/old/y/c.md",
		"[!a].md":   "x/old/y/c.md",
		"[[]id].md": "[id].md",
		"[id].md":   "[id].md",
		"old/y":     "",
		"OLD":       "",
	} {
		excluded, err := parseExclusions([]string{pattern})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, id := range ids {
			if excluded.match(id) {
				got = append(got, id)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q excludes %q, want %q", pattern, got, want)
		}
	}
}

func TestInvalidExclusions(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"", ".", "./", "/", "..", "../a", "[", "a/[b", "a*[", "[a/b]"} {
		_, err := parseExclusions([]string{"valid", pattern})
		if _, ok := errors.AsType[*usage.Error](err); !ok {
			t.Errorf("%q: %v, want a usage error", pattern, err)
		}
	}
}
