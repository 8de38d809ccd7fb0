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

// midway is a client whose transactions continue on a node that restarts within them.
type midway struct {
	*worker
	node   *member
	failed error // of the restart
}

// restartMidway restarts a node from a snapshot with an open SQL transaction, which then continues
// there. The transaction has written, or a later commit has outdated what it has read.
func restartMidway(c *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
	defer cancel()
	id := firstFaultClient + int(c.faultClients.Add(1))
	m := &midway{worker: c.newWorker(id, r.Uint64(), workload{}), node: p}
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

// outdate commits a transfer, restarts the node, and lets t read there. Meanwhile it holds the write
// lock, because any further commit would outdate t again.
func (m *midway) outdate(t *sqlTransaction) error {
	if err := inOrder(func() error { return m.singleTransfer(t.ctx) }, m.turnToNode); err != nil {
		return err
	}
	var queryErr error
	holder := &sqlTransaction{w: m.worker, ctx: t.ctx, mode: "immediate"}
	err := holder.run(midwayTimeout, "rollback", m.restart, func() error { queryErr = t.query(); return nil })
	return cmp.Or(err, queryErr)
}

// turnToNode sends the next request to the node, which has then applied all earlier ones.
func (m *midway) turnToNode() error {
	m.ledger.turnTo(m.node)
	return nil
}

// restart lets the node take a snapshot and start from it.
func (m *midway) restart() error {
	m.node.downloadBackup()
	if m.failed = inOrder(m.node.kill, m.node.start); m.failed == nil {
		_ = eventually(midwayTimeout/2, "the node", m.node.ready) // other faults may prevent that
	}
	return m.turnToNode()
}
