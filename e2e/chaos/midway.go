package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// midwayTimeout is how long the transactions of restartMidway may be idle.
const midwayTimeout = 5 * time.Second

// midwayClient is a client that restarts a node in the middle of an SQL transaction, and continues the
// transaction on that node.
type midwayClient struct {
	*worker
	node   *member
	failed error // the error of the restart, if any
}

// restartMidway restarts p from a snapshot that contains an open SQL transaction, and continues the
// transaction on p. It tests one of two cases. Either the transaction has uncommitted writes, or it has read
// data that another transaction has changed since.
func restartMidway(c *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
	defer cancel()
	id := firstFaultClient + int(c.faultClients.Add(1))
	m := &midwayClient{worker: c.newWorker(id, r.Uint64(), workload{}), node: p}
	t := &sqlTransaction{w: m.worker, ctx: ctx, mode: choose(r, "immediate", "immediate", "deferred", "read")}
	outdate := func() error { return m.outdate(t) }
	steps := map[string][]func() error{
		"immediate": {t.transfer, m.turnToNode, t.query, m.restart, t.query, t.transfer},
		"deferred":  {t.query, outdate, t.transfer},
		"read":      {t.query, outdate},
	}
	err := t.run(midwayTimeout, "commit", steps[t.mode]...)
	return errors.Join(err, m.failed)
}

// outdate tests whether a restarted node still knows that the transaction t has read stale data. It first
// commits a transfer outside t, which makes t's reads stale. It then restarts m.node and runs a query of t
// there.
//
// A commit after the restart would also tell the node that t is stale. To make the node rely on its restored
// state alone, outdate holds the SQL write lock during the restart, which keeps other clients from
// committing.
func (m *midwayClient) outdate(t *sqlTransaction) error {
	if err := inOrder(func() error { return m.singleTransfer(t.ctx) }, m.turnToNode); err != nil {
		return err
	}
	var queryErr error
	holder := &sqlTransaction{w: m.worker, ctx: t.ctx, mode: "immediate"}
	err := holder.run(midwayTimeout, "rollback", m.restart, func() error { queryErr = t.query(); return nil })
	return cmp.Or(err, queryErr)
}

// turnToNode directs the worker's next request to m.node. A response to that request shows that m.node has
// applied all earlier requests.
func (m *midwayClient) turnToNode() error {
	m.ledger.turnTo(m.node)
	return nil
}

// restart makes m.node take a snapshot, and restarts it from that snapshot.
func (m *midwayClient) restart() error {
	m.node.downloadBackup()
	if m.failed = inOrder(m.node.kill, m.node.start); m.failed == nil {
		// A timeout is not an error, because other faults may keep the node from becoming ready.
		_ = eventually(midwayTimeout/2, "the node", m.node.ready)
	}
	return m.turnToNode()
}
