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
	// m.Run parses the command line, which overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(testsPerCore*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	defer os.RemoveAll(buildDir())
	m.Run()
}
