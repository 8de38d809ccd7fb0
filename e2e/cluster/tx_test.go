package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// bank moves money between three accounts: a key, a document and an SQL row. A vector point mirrors the
// balance of the first account. A reader that sees a partial transaction finds a wrong total or a wrong
// point.
type bank struct {
	t       *testing.T
	members []*harness.Member
	moves   atomic.Int64
	refused atomic.Int64
	audits  atomic.Int64
}

const (
	bankTotal = 300

	// These constants identify the three accounts.
	inState = 0
	inDoc   = 1
	inSQL   = 2
)

type operation map[string]any

func transact(ctx context.Context, c *harness.Client, operations ...operation) (uint64, error) {
	return c.Do(ctx, http.MethodPost, "/v1/tx", map[string]any{"operations": operations}, nil)
}

// open creates the accounts, each with a third of the money.
func (b *bank) open(m *harness.Member) {
	b.t.Helper()
	ctx := harness.RequestContext(b.t)
	if _, err := m.Do(ctx, http.MethodPost, "/v1/vector/shown", map[string]any{"dim": 1, "metric": "dot"}, nil); err != nil {
		b.t.Fatal(err)
	}
	_, err := transact(ctx, m.Client,
		operation{"op": "sql.exec", "sql": "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0))"},
		operation{"op": "sql.exec", "sql": "INSERT INTO account VALUES (1, 100)"},
		operation{"op": "state.put", "key": "bank", "value": 100},
		operation{"op": "doc.put", "collection": "bank", "id": "a", "doc": 100},
		show(100))
	if err != nil {
		b.t.Fatal(err)
	}
}

func show(balance int) operation {
	return operation{"op": "vector.upsert", "collection": "shown", "id": "a", "vector": []int{balance}}
}

// account is the state of a bank account that is stored as a key or as a document. Value is the balance.
type account struct {
	Value    int
	Revision uint64
}

// accounts reads two of the bank's accounts: the one stored as a key, and the one stored as a document. It
// uses a single list request, so that both reflect the same offset.
func (b *bank) accounts(ctx context.Context, m *harness.Member, level string) (state, doc account, offset uint64, err error) {
	var items []struct {
		Key string
		account
	}
	offset, err = m.Do(ctx, http.MethodGet, "/v1/state?consistency="+level, nil, &items)
	if err != nil {
		return state, doc, offset, err
	}
	if len(items) != 2 || items[0].Key != "bank" || items[1].Key != "doc:bank:a" {
		return state, doc, offset, fmt.Errorf("the accounts are %+v", items)
	}
	return items[0].account, items[1].account, offset, nil
}

// move transfers money between two accounts in a transaction. The transaction fails partway if another client
// has changed one of the accounts first, or if the SQL account would be overdrawn. The store must then undo
// the transaction's earlier operations. Callers must tolerate any error.
func (b *bank) move(ctx context.Context, m *harness.Member, random *rand.Rand) error {
	state, doc, _, err := b.accounts(ctx, m, "local")
	if err != nil {
		return err
	}
	from := random.IntN(3)
	to := (from + 1 + random.IntN(2)) % 3
	amount := 1 + random.IntN(60)
	var operations []operation
	for _, change := range []struct{ account, by int }{{to, amount}, {from, -amount}} {
		switch change.account {
		case inState:
			state.Value += change.by
			operations = append(operations, show(state.Value),
				operation{"op": "state.put", "key": "bank", "value": state.Value, "if_revision": state.Revision})
		case inDoc:
			doc.Value += change.by
			operations = append(operations, operation{"op": "doc.put", "collection": "bank", "id": "a", "doc": doc.Value, "if_revision": doc.Revision})
		case inSQL:
			operations = append(operations, operation{"op": "sql.exec", "sql": "UPDATE account SET balance = balance + ?", "params": []int{change.by}})
		}
	}
	_, err = transact(ctx, m.Client, operations...)
	return err
}

// run moves money, through one node after the other, until ctx ends.
func (b *bank) run(ctx context.Context, client int) {
	random := rand.New(rand.NewPCG(7, uint64(client)))
	for i := client; ctx.Err() == nil; i++ {
		err := b.move(ctx, b.members[i%len(b.members)], random)
		var f *harness.Failure
		switch {
		case err == nil:
			b.moves.Add(1)
		case errors.As(err, &f) && (f.Status == http.StatusConflict || f.Status == http.StatusBadRequest):
			b.refused.Add(1)
		}
	}
}

// errPartialTx is returned by audit if it sees a partial transaction.
var errPartialTx = errors.New("money is missing")

// audit reads all models and checks the balances. It checks nothing unless all responses
// reflect the same offset.
func (b *bank) audit(ctx context.Context, m *harness.Member, level string) error {
	state, doc, offset, err := b.accounts(ctx, m, level)
	if err != nil {
		return err
	}
	var table struct{ Rows []struct{ Balance int } }
	second, err := m.Do(ctx, http.MethodPost, "/v1/sql/query?consistency="+level, map[string]any{"sql": "SELECT balance FROM account"}, &table)
	if err != nil || second != offset {
		return err
	}
	var shown struct{ Vector []json.Number }
	third, err := m.Do(ctx, http.MethodGet, "/v1/vector/shown/get?id=a&consistency="+level, nil, &shown)
	if err != nil || third != offset {
		return err
	}
	b.audits.Add(1)
	row := table.Rows[0].Balance
	if total := state.Value + doc.Value + row; total != bankTotal || shown.Vector[0].String() != fmt.Sprint(state.Value) {
		return fmt.Errorf("%w: %s has %d, %d and %d at offset %d (%s), and shows %s", errPartialTx, m.ID, state.Value, doc.Value, row, offset, level, shown.Vector[0])
	}
	return nil
}

// watch audits the nodes in turn until ctx ends.
func (b *bank) watch(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		level := []string{"linearizable", "local"}[i/len(b.members)%2]
		if err := b.audit(ctx, b.members[i%len(b.members)], level); errors.Is(err, errPartialTx) {
			b.t.Error(err)
		} // Any other error means that the node is down.
	}
}

func (b *bank) waitMore(moves, audits int64) {
	b.t.Helper()
	moved, audited := b.moves.Load(), b.audits.Load()
	clienttest.WaitFor(b.t, "money to move", func() error {
		if m, a := b.moves.Load()-moved, b.audits.Load()-audited; m < moves || a < audits {
			return fmt.Errorf("%d moves, %d audits", m, a)
		}
		return nil
	})
}

// TestBank moves money between a key, a document and a row while leaders are killed. No reader may see a
// partial transfer, on any node or at any consistency level.
func TestBank(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	b := &bank{t: t, members: c.Members()}
	b.open(c.Leader())
	c.WaitApplied(c.Leader().Node.Offset())
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	for client := range 3 {
		wg.Go(func() { b.run(ctx, client) })
	}
	wg.Go(func() { b.watch(ctx) })
	for range 2 {
		b.waitMore(30, 10)
		leader := c.Leader()
		leader.Kill()
		b.waitMore(30, 10)
		leader.Restart()
	}
	b.waitMore(30, 10)
	stop()
	wg.Wait()
	if b.refused.Load() == 0 {
		t.Error("no transaction was refused")
	}
	t.Logf("%d moves, %d refused, %d audits", b.moves.Load(), b.refused.Load(), b.audits.Load())
}

// TestAuditDetectsPartialWrites verifies the audit itself: it must detect a partial transfer that was made
// outside a transaction.
func TestAuditDetectsPartialWrites(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, harness.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	b := &bank{t: t, members: c.Members()}
	m := c.Members()[0]
	b.open(m)
	c.Must(b.audit(c.Context(), m, "linearizable"))
	for _, part := range []operation{
		{"op": "state.put", "key": "bank", "value": 90},
		show(90),
		{"op": "doc.put", "collection": "bank", "id": "a", "doc": 105},
	} {
		_, err := transact(c.Context(), m.Client, part)
		c.Must(err)
		if err := b.audit(c.Context(), m, "local"); !errors.Is(err, errPartialTx) {
			t.Errorf("after %v the audit says %v", part, err)
		}
	}
	_, err := m.Exec(t, "UPDATE account SET balance = 105")
	c.Must(err)
	c.Must(b.audit(c.Context(), m, "local"))
}
