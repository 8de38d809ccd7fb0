package testenv

import (
	"os"
	"testing"
)

// FullVariable names the environment variable that makes the tests run at their full size. The scripts in .ci set it.
// Without it, go test runs a sample, which must be a part of the full run.
const FullVariable = "KISSVDB_FULL_TESTS"

// Sample returns full if the tests run at their full size, and otherwise sample. Call it within a test, because Go's
// test cache does not notice a variable that is read earlier.
func Sample[T any](sample, full T) T {
	if os.Getenv(FullVariable) == "" {
		return sample
	}
	return full
}

// Short is like testing.Short, but is also true in the sample.
func Short() bool { return Sample(true, testing.Short()) }

// Long leaves a test out of the sample.
func Long(t testing.TB) {
	t.Helper()
	if Sample(true, false) {
		t.Skipf("needs %s=1", FullVariable)
	}
}
