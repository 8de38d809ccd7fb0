// Package upgrade checks that the programs, clusters and stored data of earlier releases work with this version. The
// tests that build a release need the flag -release, the history of the repository, Python, Node.js and TypeScript.
package upgrade

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 2) }
