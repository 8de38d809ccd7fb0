// Package sqlite tests the SQL database of a cluster: failovers, transactions whose clients have died, statement sets,
// gates, and rebuilds of tables through every client.
package sqlite

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 3) }
