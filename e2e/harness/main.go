package harness

import (
	"flag"
	"os"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// Main is the TestMain of a suite. It runs the given number of tests at a time for each core, and afterwards removes
// the programs that they have built.
func Main(m *testing.M, testsPerCore int) {
	defer os.RemoveAll(BuildDir())
	// The short tests are run under the race detector, which already keeps the cores busy.
	if flag.Parse(); testing.Short() {
		testsPerCore = 1
	}
	testenv.ResolvePython()
	testenv.Main(m, testsPerCore)
}
