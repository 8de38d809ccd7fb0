package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

const (
	createDrafted = "CREATE TABLE drafted (tx, value DEFAULT (random() || datetime('now','subsec')))"
	insertDrafted = "INSERT INTO drafted (tx) VALUES (?) RETURNING value"
)

// draftedTx is an SQL transaction that uses drafts, which are statements that a node answers before they
// are in the log, on nodes of either version. It sends the HTTP requests itself, because the clients do not
// reveal whether a statement was a draft.
type draftedTx struct {
	cluster  *mixedCluster
	id, step string
	values   []string // the values that the statements have returned
}

// beginDrafted begins a transaction on p, and runs a statement there as a draft.
func (c *mixedCluster) beginDrafted(t *testing.T, p *Process) *draftedTx {
	t.Helper()
	header := c.exchangeWith(t, p, exchange{request: `POST /v1/sql/begin {"timeout_ms":60000}`}).header
	tx := &draftedTx{cluster: c, id: c.transaction, step: header.Get("Kiss-Step")}
	tx.draft(t, p)
	return tx
}

// draft inserts rows until p runs an insert as a draft. A node does so only shortly after a step of the
// transaction was written to the log.
func (tx *draftedTx) draft(t *testing.T, p *Process) {
	t.Helper()
	clienttest.WaitFor(t, "a draft on "+p.ID, func() error {
		r := tx.cluster.exchangeWith(t, p, exchange{request: "POST /v1/sql/exec " + tx.insert(), step: tx.step, draft: true})
		row := r.body["rows"].([]any)[0].(map[string]any)
		tx.values = append(tx.values, row["value"].(string))
		tx.step = r.header.Get("Kiss-Step")
		if r.header.Get("Kiss-Drafts") == "" {
			return errNotYet
		}
		return nil
	})
}

// moveTo continues the transaction on p, which does not have the last draft. It writes that draft to the
// log through p, and then runs a new draft there.
func (tx *draftedTx) moveTo(t *testing.T, p *Process) {
	t.Helper()
	tx.cluster.exchangeWith(t, p, exchange{request: "POST /v1/sql/redo " + tx.insert(), step: tx.step})
	tx.draft(t, p)
}

// commit commits on the node that has the last draft. Every node must then store the values that were returned.
func (tx *draftedTx) commit(t *testing.T, p *Process) {
	t.Helper()
	tx.cluster.exchangeWith(t, p, exchange{request: fmt.Sprintf(`POST /v1/sql/commit {"transaction":%q}`, tx.id), step: tx.step})
	const query = "SELECT group_concat(value) AS stored FROM drafted WHERE tx = ?"
	for _, reader := range tx.cluster.nodes {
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
