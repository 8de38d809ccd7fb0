package e2e

import (
	"flag"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestMain(m *testing.M) {
	defer RemoveProgram()
	testsPerCore := 4
	// The short tests are run under the race detector, which already keeps the cores busy.
	if flag.Parse(); testing.Short() {
		testsPerCore = 1
	}
	testenv.ResolvePython()
	testenv.Main(m, testsPerCore)
}
