package clients_test

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
)

// TestGroupOutlastsLargeResults checks that a transaction of puts can still be retried under its
// idempotency key after large SQL results have filled the table in which a node stores responses.
func TestGroupOutlastsLargeResults(t *testing.T) {
	t.Parallel()
	node, stop, err := clienttest.Serve()
	must(t, err)
	t.Cleanup(stop)
	c, ctx := open(t, client.Config{}, node), t.Context()
	_, err = c.Exec(ctx, "CREATE TABLE t (a)")
	must(t, err)
	group := func() error {
		var tx client.Tx
		for i := range 128 {
			tx.Put(fmt.Sprint("k", i), i)
		}
		return c.WithKey("group").Commit(ctx, &tx)
	}
	must(t, group())
	const size = 1_000_000
	for range idempotency.MaxBytes/size + 1 {
		_, err = c.Exec(ctx, "INSERT INTO t VALUES (1) RETURNING zeroblob(?)", size)
		must(t, err)
	}
	must(t, group())
}
