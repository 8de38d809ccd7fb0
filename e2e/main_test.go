package e2e

import (
	"flag"
	"os"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestMain(m *testing.M) {
	defer os.RemoveAll(buildDir())
	testsPerCore := 4
	if flag.Parse(); testing.Short() { // the tests of the race detector, which keeps the cores busy
		testsPerCore = 1
	}
	testenv.Main(m, testsPerCore)
}
