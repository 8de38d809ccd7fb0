// Package limits tests nodes that are short of disk space, memory, files or addresses, and users who send more than their
// share. Most tests of disks and memory need a flag and the right to mount.
package limits

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 3) }
