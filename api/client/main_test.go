package client_test

import (
	"flag"
	"fmt"
	"os"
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

// raiseParallelism lets more tests run at once than there are CPUs, because they mostly wait
// for elections and backoffs. It does nothing if -parallel is given, or when
// fuzzing, where the flag is the number of workers.
func raiseParallelism() {
	flag.Parse()
	keep := false
	flag.Visit(func(f *flag.Flag) { keep = keep || f.Name == "test.parallel" || f.Name == "test.fuzz" })
	if !keep {
		flag.Set("test.parallel", "32")
	}
}
