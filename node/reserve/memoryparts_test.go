package reserve

import (
	"os"
	"strings"
	"testing"
)

func TestShortageNamesTheLargestParts(t *testing.T) {
	for want, parts := range map[string]MemoryParts{
		": delete data, or give it more memory": nil,
		"; the largest parts are keys 150 MiB: delete keys or documents, or give it more memory": {
			"keys": 150 << 20, "other": 9 << 20, "events": 2 << 20,
		},
		"; the largest parts are idempotency_keys 90 MiB, unknown 40 MiB, log 20 MiB: wait until idempotency " +
			"keys are forgotten, or give it more memory": {
			"idempotency_keys": 90 << 20, "unknown": 40 << 20, "log": 20 << 20, "keys": 10 << 20,
		},
	} {
		if got := parts.explain(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEveryMemoryPartIsDescribed(t *testing.T) {
	for file, quoted := range map[string][2]string{
		"../../docs/MONITORING.md":           {"| `", "` |"},
		"../../api/console/views/cluster.js": {"  ", ": t("},
	} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range memoryParts() {
			if !strings.Contains(string(text), quoted[0]+p.name+quoted[1]) {
				t.Errorf("%s lacks the part %s", file, p.name)
			}
		}
	}
}
