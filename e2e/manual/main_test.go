// Package manual runs the examples and procedures of the manual against real clusters, and checks its links and the files
// that it offers, such as docker-compose.yml and the alerts.
package manual

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 3) }
