package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	createDrafted = "CREATE TABLE drafted (tx, value DEFAULT (random() || datetime('now','subsec')))"
	insertDrafted = "INSERT INTO drafted (tx) VALUES (?) RETURNING value"
)

// draftedTx is an SQL transaction in a cluster with nodes of two versions. It uses drafts, which are
// statements that a node answers before they are in the log. It sends the HTTP requests itself, because the
// client libraries do not reveal whether a statement was a draft.
type draftedTx struct {
	cluster  *mixedCluster
	id, step string
	values   []string // the values that the statements have returned
}

// beginDrafted begins a transaction on p, and runs a statement that p answers before writing it to the log
// (a draft).
func (c *mixedCluster) beginDrafted(t *testing.T, p *harness.Process) *draftedTx {
	t.Helper()
	header := c.exchangeWith(t, p, exchange{request: `POST /v1/sql/begin {"timeout_ms":60000}`}).header
	tx := &draftedTx{cluster: c, id: c.transaction, step: header.Get("Kiss-Step")}
	tx.draft(t, p)
	return tx
}

// draft inserts rows until p answers an insert before writing it to the log, that is, as a draft. Several
// attempts can be needed, because a node does that only shortly after an earlier request of the transaction
// was written to the log.
func (tx *draftedTx) draft(t *testing.T, p *harness.Process) {
	t.Helper()
	clienttest.WaitFor(t, "a draft on "+p.ID, func() error {
		r := tx.cluster.exchangeWith(t, p, exchange{request: "POST /v1/sql/exec " + tx.insert(), step: tx.step, draft: true})
		row := r.body["rows"].([]any)[0].(map[string]any)
		tx.values = append(tx.values, row["value"].(string))
		tx.step = r.header.Get("Kiss-Step")
		if r.header.Get("Kiss-Drafts") == "" {
			return harness.ErrNotYet
		}
		return nil
	})
}

// moveTo continues the transaction on p. The last statement was a draft, which only the previous node has,
// so moveTo first sends it to p again to have it written to the log. It then runs a new draft on p.
func (tx *draftedTx) moveTo(t *testing.T, p *harness.Process) {
	t.Helper()
	tx.cluster.exchangeWith(t, p, exchange{request: "POST /v1/sql/redo " + tx.insert(), step: tx.step})
	tx.draft(t, p)
}

// commit commits the transaction on p, which must be the node that ran its last statement. It checks that
// every node then stores the values that the statements have returned.
func (tx *draftedTx) commit(t *testing.T, p *harness.Process) {
	t.Helper()
	tx.cluster.exchangeWith(t, p, exchange{request: fmt.Sprintf(`POST /v1/sql/commit {"transaction":%q}`, tx.id), step: tx.step})
	const query = "SELECT group_concat(value) AS stored FROM drafted WHERE tx = ?"
	for _, reader := range tx.cluster.Nodes() {
		tx.cluster.exchangeWith(t, reader, exchange{
			request: fmt.Sprintf(`POST /v1/sql/query {"sql":%q,"params":[%q]}`, query, tx.id),
			answer:  fmt.Sprintf(`{"rows":[{"stored":%q}]}`, strings.Join(tx.values, ",")),
		})
	}
}

// insert returns the request body of the INSERT that the transaction runs repeatedly.
func (tx *draftedTx) insert() string {
	return fmt.Sprintf(`{"transaction":%q,"sql":%q,"params":[%q]}`, tx.id, insertDrafted, tx.id)
}
