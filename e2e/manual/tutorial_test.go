package manual

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestTutorialExcerpts checks that the tutorial quotes the example's statements as they are.
func TestTutorialExcerpts(t *testing.T) {
	tour, _, _ := strings.Cut(harness.ReadFile(t, "docs/TUTORIAL.md"), "\n## Write your own application\n")
	excerpts := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(tour, -1)
	if len(excerpts) == 0 {
		t.Fatal("the tutorial quotes no SQL")
	}
	for _, excerpt := range excerpts {
		if !strings.Contains(harness.ReadFile(t, "docs/examples/recipes/db/statements/app.sql"), excerpt[1]) {
			t.Errorf("the example lacks:\n%s", excerpt[1])
		}
	}
}
