package e2e

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// testsPerCore is the default of -parallel per core. Most tests wait for timeouts and
// elections rather than compute.
const testsPerCore = 4

func TestMain(m *testing.M) {
	flag.Parse()
	if !testing.Short() { // the short tests are those of the race detector, which keeps the cores busy
		if err := flag.Set("test.parallel", strconv.Itoa(testsPerCore*runtime.GOMAXPROCS(0))); err != nil {
			panic(err)
		}
		flag.Parse() // the command line overrides that
	}
	defer os.RemoveAll(buildDir())
	m.Run()
}
