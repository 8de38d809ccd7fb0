package testenv

import (
	"os"
	"testing"
)

// CannotMount ends a test that has failed to mount a file system in memory or in user space. It skips the
// test, unless root runs it with CI=true, as .ci/run does: such a run must not pass without these tests. CI=true alone
// promises nothing, because hosted services set it for users who have no right to mount.
func CannotMount(t testing.TB, reason error) {
	t.Helper()
	if os.Getenv("CI") == "true" && os.Geteuid() == 0 {
		t.Fatalf("root must be able to mount if CI is true: %v", reason)
	}
	t.Skipf("needs the right to mount: %v", reason)
}
