// Package speed holds the benchmarks of whole clusters, which e2e/benchmarks runs for the manual, and the tests that
// measure a start or a backup.
package speed

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 2) }
