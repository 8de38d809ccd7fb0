// Package console tests the web console and the page of the API reference in Chromium. Without a browser, the tests
// are skipped.
package console

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 2) }
