// Package layout checks the structure of the repository: its folders, the imports between its packages, and the maps of
// their files.
package layout

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 1) }
