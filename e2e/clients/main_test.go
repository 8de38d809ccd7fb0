// Package clients_test tests the Go, JavaScript and Python clients against running nodes.
package clients_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// clientDir has the source of the clients.
const clientDir = "../../api/client/"

// statScripts makes Go's test cache notice a change of the clients or the console, whose files only an interpreter reads.
var statScripts = sync.OnceFunc(func() {
	for _, dir := range []string{clientDir + "js", clientDir + "python", clientDir + "testdata", "../../api/console"} {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			_, _ = os.Stat(path) // The interpreter reports missing files.
			return nil
		})
	}
})

// url is the address of a node for the benchmarks.
var url string

func TestMain(m *testing.M) {
	// Limit the parallelism. With many more clusters at once, elections time out on a busy machine.
	testenv.Setup(3)
	testenv.ResolvePython()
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
