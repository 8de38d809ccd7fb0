// Package node implements a member of the cluster. It turns writes to the data models (keys, documents,
// vectors and SQL) into records in the log, and decides when a read may access the store. It connects
// the replicated log and the state machine, which do not import each other.
//
// Node and its data models serve requests:
//
//	node.go, config.go, hooks.go   the type and its settings
//	open.go                        builds the parts, connects them and runs their loops
//	propose.go                     the write path
//	admission.go                   the queues in which expensive reads and writes wait
//	readkind.go                    which reads admission expects to cost the same
//	write.go                       the idempotency key and the access rules of a write
//	plan.go                        finds the matches of a write by filter before it is proposed
//	read.go, stale.go              consistency levels of reads; whether the node is stale
//	readview.go                    reads that span several models
//	gate.go, visitors.go           reads whose scope comes from SQL; the limits of visitors' reads
//	state.go                       keys
//	documents.go, docindex.go      documents and their index
//	vector.go, sql.go, tx.go       vectors, SQL, and transactions over all models
//	sqlcall.go, sqlcallwrite.go    calls of statement sets
//	sqlcalltexts.go                the cache of the texts that writes call
//	sqltx.go, sqlabort.go          SQL transactions over several requests; their rollback after a failure
//	sqllive.go                     admits the runs of live queries, which package livequery shares
//	sqllimits.go, sqlcolumns.go    timeouts and aborts of SQL statements; their result columns
//	event.go, stream*.go           the event log; initial snapshots and sorted windows for streams
//	checksum.go, log.go            checksums of the store; statistics of the Raft log
//
// Everything else is done by components that own their state and do not refer to Node:
//
//	format.go                      record formats during a rolling upgrade
//	apikey.go                      whether a node without an API key may serve
//	health.go, warnings.go         Health: liveness, readiness and warnings
//	failure.go                     the error that stops the node
//	bounds.go                      limits the memory of tombstones and idempotency keys
//	compact.go                     snapshots after background work
//	clock.go, skew.go              the sources of the store's time, and their skew
//	indexer.go                     builds and evicts the indexes for updates by filter
//	expire.go                      deletes expired items
//	stamp.go                       lets followers verify the last write when the log is idle
//	sqlwait.go, sqlqueue.go        waits for the SQL write lock; ends idle transactions
//	sqlorphans.go                  withdraws the transactions that a dead node has left waiting
//
// Package cluster observes the other members, integrity repairs damage, reserve refuses writes before
// disk or memory is full, host measures the machine, backup takes backups, and offline restores them.
// Package embedding is built on top of a Node, and keeps vectors in step with documents.
package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/node/reserve"
	"github.com/kissvdb/kissvdb/replication"
)

// Node is a running member of a cluster. Its methods and the methods of its fields are safe for concurrent
// use.
type Node struct {
	State   *State   // the key-value model
	Docs    *Docs    // the document model
	Vectors *Vectors // the model of vector collections
	SQL     *SQL     // the relational model

	Members   *cluster.Members
	Health    *Health
	Integrity *integrity.Monitor
	Reserves  *reserve.Reserves
	Backups   *backup.Service

	cfg      Config
	log      *slog.Logger
	dir      *host.DataDir // nil for an in-memory node
	fsm      *fsm.FSM
	replica  *replication.Replica
	gates    *gates
	formats  *formats
	bounds   *bounder
	expirer  *expirer
	sqlQueue *sqlQueue
	stamper  *stamper
	indexer  *indexer
	failure  *failure

	loops     *task.Group
	closeOnce sync.Once
}

// Fatal returns a channel that receives the error after which this node must stop and
// its process must exit, because log and store may no longer agree.
func (n *Node) Fatal() <-chan error { return n.failure.fatal }

// ID returns this member's id.
func (n *Node) ID() string { return n.cfg.ID }

// ClusterID returns the id of the cluster. It is empty before the node has founded or
// joined one.
func (n *Node) ClusterID() string { return n.replica.Status().Cluster }

// ServedCluster is like ClusterID, but returns "" while a restored node waits for its peers. A client library
// forgets the highest offset that it has seen (its session) when it sees a new cluster id. That must not happen
// before the new cluster serves requests.
func (n *Node) ServedCluster() string {
	if n.replica.Withheld() != nil {
		return ""
	}
	return n.ClusterID()
}

// Offset returns the offset that this node has applied.
func (n *Node) Offset() uint64 { return n.fsm.Offset() }

// Idempotency returns statistics about the results that are stored under idempotency keys.
func (n *Node) Idempotency() (stats idempotency.Stats) {
	n.fsm.View(func(v *fsm.View) { stats = v.Idempotency })
	return stats
}

// Close stops the node's background goroutines, then closes the log and the store. Before closing them, and
// until ctx ends, it flushes the continuous backup and hands over the leadership. Afterwards all methods
// return errors.
func (n *Node) Close(ctx context.Context) (err error) {
	n.closeOnce.Do(func() {
		n.loops.Cancel()
		// Some loops wait for apply, which may be waiting for disk space.
		impatience := time.AfterFunc(longStatement, n.fsm.StopWaitingForSQL)
		n.loops.Wait()
		impatience.Stop()
		if n.failure.err() == nil && n.replica.Halter.Err() == nil {
			n.stamper.stamp(ctx, stampInterval)
			n.Backups.Flush(ctx)
		}
		defer time.AfterFunc(longStatement, n.fsm.StopWaitingForSQL).Stop()
		err = errors.Join(n.replica.Close(ctx), closeStore(n.fsm, n.dir))
	})
	return err
}

// closeStore closes the state machine and unlocks the data directory. Either may be nil.
func closeStore(store *fsm.FSM, dir *host.DataDir) (err error) {
	if store != nil {
		err = store.Close()
	}
	if dir != nil {
		err = errors.Join(err, dir.Close())
	}
	return err
}
