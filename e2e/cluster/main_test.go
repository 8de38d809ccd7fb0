// Package cluster tests replication: elections, members, consistent reads, snapshots, damaged data and record formats, with
// keys, documents, vectors and streams.
package cluster

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 4) }
