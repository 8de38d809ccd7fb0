package client_test

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// url is the address of a node for the examples.
var url string

func TestMain(m *testing.M) {
	raiseParallelism()
	var stop func()
	var err error
	if url, stop, err = clienttest.Serve(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	stop()
	os.Exit(code)
}

// testsPerCPU is above one because the tests mostly wait for elections and backoffs. With
// many more clusters at once, elections time out on a busy machine.
const testsPerCPU = 3

// raiseParallelism changes the default of -parallel, except for fuzzing, where the flag is
// the number of workers.
func raiseParallelism() {
	flag.Parse()
	keep := false
	flag.Visit(func(f *flag.Flag) { keep = keep || f.Name == "test.parallel" || f.Name == "test.fuzz" })
	if !keep {
		flag.Set("test.parallel", strconv.Itoa(testsPerCPU*runtime.GOMAXPROCS(0)))
	}
}
