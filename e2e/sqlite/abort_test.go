package sqlite

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// TestKeepAliveDoesNotHideALimit sends a write to a node on which it cannot end by itself, and the keep-alive of a
// driver to a node on which the write exceeds the limit on steps. The keep-alive therefore always ends the transaction
// first. The write must still be refused with the limit.
func TestKeepAliveDoesNotHideALimit(t *testing.T) {
	t.Parallel()
	scales := map[string]float64{"n1": 1e-6, "n2": 1000, "n3": 1000}
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) {
		scale := scales[cfg.ID]
		cfg.SQL.Open, cfg.SQL.MeterScale = true, func() float64 { return scale }
	}})
	lenient, strict := c.Members()[0].Client, c.Members()[1].Client
	tx := beginSQL(t, lenient, "immediate")
	tx.want(lenient, "exec", "CREATE TABLE t(a)", "200")
	send := func(c *harness.Client, route, sql string) error {
		_, err := c.Do(t.Context(), "POST", "/v1/sql/"+route, map[string]string{"transaction": tx.id, "sql": sql}, nil)
		return err
	}

	refusal := make(chan error, 1)
	go func() {
		refusal <- send(lenient, "exec",
			"INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n WHERE i < 0")
	}()
	clienttest.WaitFor(t, "the keep-alive to end the transaction", func() error {
		err := send(strict, "query", "SELECT 1")
		if f, ok := errors.AsType[*harness.Failure](err); ok && f.Code == "transaction_ended" {
			return nil
		}
		return errors.Join(errors.New("it is open"), err)
	})
	err := <-refusal
	if f, ok := errors.AsType[*harness.Failure](err); !ok || f.Status != http.StatusBadRequest || !strings.Contains(f.Message, "steps") {
		t.Errorf("the write returns %v", err)
	}
	tx.want(lenient, "commit", "", "transaction_ended")
}
