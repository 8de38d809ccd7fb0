// Package web tests what stands between a node and a web page: proxies, browsers, EventSource, and streams that meet
// another cluster. The tests with real proxies need the flag -proxies, and the programs
// that the step proxies of .ci/extended installs.
package web

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 3) }
