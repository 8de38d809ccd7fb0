package clients_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

// TestAwaitLeader is added to the client tests of the last release, and runs before their TestCloseLeaksNoGoroutines.
// That test would otherwise count the goroutines that the shared node starts when it becomes the leader.
func TestAwaitLeader(t *testing.T) {
	_, err := open(t, client.Config{}, url).Put(testContext(t), "leak", 0)
	must(t, err)
}
