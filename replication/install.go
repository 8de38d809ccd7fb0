package replication

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// installStall is how long an incoming snapshot may make no progress.
const installStall = 10 * time.Second

// watchInstall closes the sender's connections if an incoming snapshot makes no progress
// for installStall. raft reads it on its main loop without a deadline, so a leader that
// stops in between would block this node.
func (t *transport) watchInstall(rpc raft.RPC) raft.RPC {
	from := string(rpc.Command.(*raft.InstallSnapshotRequest).ID)
	r := &progressReader{Reader: rpc.Reader}
	rpc.Reader = r
	answer := make(chan raft.RPCResponse, 1)
	asked := rpc.RespChan
	rpc.RespChan = answer
	t.wg.Go(func() {
		tick := time.NewTicker(t.stall)
		defer tick.Stop()
		for last := r.n.Load(); ; {
			select {
			case resp := <-answer:
				asked <- resp
				return
			case <-t.ctx.Done():
				return
			case <-tick.C:
			}
			n := r.n.Load()
			if n == last && !r.done.Load() {
				t.peers.Disconnect(from)
			}
			last = n
		}
	})
	return rpc
}

// superfluous reports whether this node has applied all that a snapshot has. Installing it
// would take its state back to an earlier time.
func (t *transport) superfluous(req *raft.InstallSnapshotRequest) bool {
	return req.LastLogIndex <= t.applied() && req.Term == t.term()
}

// skipInstall answers as if a snapshot had been installed.
func (t *transport) skipInstall(rpc raft.RPC, term uint64) {
	t.wg.Go(func() {
		_, err := io.Copy(io.Discard, rpc.Reader) // what follows on the connection is the next message
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term, Success: err == nil}, err)
	})
}

// raftLog is the log as raft sees it. A leader compares the entry before those that it sends
// with that of the follower. If this is the last entry of the follower's snapshot, raft (1.7.3)
// still looks for it in the log, and without it the follower would never catch up.
type raftLog struct {
	*storage.Log
	snapshots raft.SnapshotStore
	storing   func([]*raft.Log) // called before entries are stored
}

// StoreLogs implements raft.LogStore.
func (l raftLog) StoreLogs(logs []*raft.Log) error {
	l.storing(logs)
	return l.Log.StoreLogs(logs)
}

// GetLog implements raft.LogStore. Of the entry before the first one, it returns only index and
// term. Leaders send no such entry, because they do not find the one before it.
func (l raftLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.Log.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || index <= 1 {
		return err
	}
	if first, firstErr := l.FirstIndex(); firstErr != nil || first != index+1 {
		return err
	}
	list, listErr := l.snapshots.List()
	if listErr != nil {
		return listErr
	}
	for _, s := range list {
		if s.Index == index {
			*entry = raft.Log{Index: index, Term: s.Term}
			return nil
		}
	}
	return err
}

// progressReader counts what was read.
type progressReader struct {
	io.Reader
	n    atomic.Int64
	done atomic.Bool // all is read, and is being restored
}

// Read implements io.Reader.
func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.n.Add(int64(n))
	if err != nil {
		r.done.Store(true)
	}
	return n, err
}
