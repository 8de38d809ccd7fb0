package e2e

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 4) }
