// Package machine applies the log to a StateMachine. It ensures that a resent batch of writes is not applied twice,
// and tracks the position of the last applied entry. It also prefixes each snapshot with a header that holds that
// position, the cluster id and the table of applied batches.
package machine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// StateMachine is the application state to which log entries are applied. Apply, Snapshot and Restore are
// called from one goroutine.
type StateMachine interface {
	// EncodeEntry appends to dst an entry that holds records and the store's current time. It is called on
	// the leader of term, from one goroutine, but concurrently with Apply. waited is how long the oldest of
	// the records has been waiting on the leader; no record that is still queued has waited longer.
	EncodeEntry(dst []byte, term uint64, waited time.Duration, records [][]byte) []byte
	// Apply applies a committed entry and returns one encoded result per
	// record. An error is fatal, and stops the node, unless it belongs to an Interruption.
	Apply(index, term uint64, entry []byte) ([][]byte, error)
	// SnapshotCost estimates how many bytes a snapshot would write now, and reports whether the snapshot
	// should be whole (see Snapshot). It may be called from any goroutine.
	SnapshotCost() (bytes int64, whole bool)
	// Snapshot freezes the state in O(1). persist writes the frozen state later, on another goroutine,
	// while entries are being applied. release is always called exactly once.
	//
	// persist may call attach to append the first size bytes of f to what it has written to w. Those bytes
	// must never change, but f may grow. f must be open for reading, and attach does not close it.
	//
	// If whole is true, the snapshot is meant for other nodes and should have no replaced or deleted data.
	// Otherwise the snapshot is private: it is not sent to other nodes.
	Snapshot(whole bool) (
		persist func(w io.Writer, attach func(f *os.File, size int64) error) error, release func(), err error,
	)
	// Restore replaces the state with the content of r, which is what the persist function of Snapshot wrote and
	// attached. If Restore fails, either the state is unchanged, or Apply and Snapshot fail until a later Restore
	// succeeds. Restore need not read all of r. r may implement storage.Files, which allows the snapshot's files to
	// be hard-linked.
	Restore(r io.Reader) error
}

// Config connects a Machine to its replica. All callbacks may be nil, so the zero value suits offline use.
// The callbacks run on the goroutine that applies entries.
type Config struct {
	Cluster    peer.ClusterID   // the cluster id; zero if it is not known yet
	Applied    session.Position // the last entry that the state machine has already applied
	FirstIndex uint64           // the log's first index; a snapshot that leaves a gap before it is refused
	Traced     bool             // whether to record the times that Machine.ApplyStart returns

	// Interruption ends the Apply of an entry that a snapshot supersedes.
	Interruption Interruption

	// OnCluster is called when the cluster id is learned from an entry or a snapshot.
	OnCluster func(peer.ClusterID) error
	// OnConfiguration is called for each committed cluster configuration.
	OnConfiguration func(index uint64, servers []raft.Server) error
	// BeforeRestore is called when a snapshot has been accepted, before it is restored.
	BeforeRestore func()
	// BackgroundTime returns the total time that the state machine has worked on entries outside of Apply, and that
	// a replay would have to wait for.
	BackgroundTime func() time.Duration
	// OnRestore is called after a snapshot is restored, and before Machine.Applied advances.
	OnRestore func(index uint64) error
	// OnApplied is called with the applied position after each batch of entries.
	OnApplied func(index, term uint64)
	// Fatal is called with the error after which no more entries are applied.
	Fatal     func(error)
	Failpoint failpoint.Hook
}

// Machine adapts a StateMachine to raft.BatchingFSM, whose methods must be called from one
// goroutine. The exported fields are safe for concurrent use.
//
// Machine need not implement raft.ConfigurationStore. A batching FSM receives configuration entries through
// ApplyBatch, and raft counts those entries when it determines the index of a snapshot.
type Machine struct {
	Applied  Watermark
	Sessions session.Table
	Backlog  Backlog

	sm         StateMachine
	cfg        Config
	cluster    peer.ClusterID
	last       uint64 // index of the last entry that ApplyBatch was given
	failed     bool   // set after a fatal error, so that nothing more is applied
	skipped    bool   // true from a superseded entry until the next restore
	superseded supersession
	background time.Duration // the last result of Config.BackgroundTime
	restoreErr error         // the result of the last Restore
	whole      atomic.Int32  // the number of RequireWhole calls that have not been released
	started    atomic.Pointer[applyStart]
	busySince  atomic.Pointer[time.Time] // when the running ApplyBatch or Restore began, or nil
}

// applyStart is when the machine began to apply an entry.
type applyStart struct {
	index uint64
	at    time.Time
}

// New returns a Machine that drives sm.
func New(sm StateMachine, cfg Config) *Machine {
	m := &Machine{sm: sm, cfg: cfg, cluster: cfg.Cluster, Backlog: Backlog{grown: task.NewSignal()}}
	m.Applied.advance(cfg.Applied)
	return m
}

// Cluster returns the id of the cluster whose entries or snapshot were applied.
func (m *Machine) Cluster() peer.ClusterID { return m.cluster }

// ApplyStart returns when the machine began to apply the entry at index. It returns false once a later
// entry has begun. It may be called from any goroutine.
func (m *Machine) ApplyStart(index uint64) (time.Time, bool) {
	if s := m.started.Load(); s != nil && s.index == index {
		return s.at, true
	}
	return time.Time{}, false
}

// Busy returns how long the machine has been applying its current batch of entries, or restoring a snapshot. ok is
// false if the machine is idle. Busy may be called from any goroutine.
func (m *Machine) Busy() (d time.Duration, ok bool) {
	if since := m.busySince.Load(); since != nil {
		return time.Since(*since), true
	}
	return 0, false
}

// ErrFailed is the response to superseded entries, and to all entries after a fatal error.
var ErrFailed = errors.New("replication: the state machine has failed")

// Response is the outcome of an entry.
type Response struct {
	Results [][]byte // one result per record
	Term    uint64   // the entry's term
	Void    bool     // whether the entry was skipped because it contains a duplicate batch
}

// Apply implements raft.FSM.
func (m *Machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Each response is a Response or ErrFailed.
func (m *Machine) ApplyBatch(logs []*raft.Log) []any {
	m.busySince.Store(new(time.Now()))
	defer m.busySince.Store(nil)
	responses := make([]any, len(logs))
	m.cfg.Failpoint.Pass(failpoint.Point{Name: failpoint.BeforeApply, Entries: logs})
	for i, l := range logs {
		m.assertOrder(l.Index)
		switch {
		case m.failed:
		case m.superseded.covers(l.Index):
			m.skipped = true
		case m.skipped:
			m.fail(fmt.Errorf("apply entry %d: %w", l.Index, ErrSkipped))
		case l.Type == raft.LogCommand:
			responses[i] = m.applyCommand(l)
		case l.Type == raft.LogConfiguration && m.cfg.OnConfiguration != nil:
			// The callback fails only on a write to the stable store, which reports the error itself.
			m.failed = m.cfg.OnConfiguration(l.Index, raft.DecodeConfiguration(l.Data).Servers) != nil
		}
		if m.failed || m.skipped {
			responses[i] = ErrFailed
			continue
		}
		m.Applied.advance(session.Position{Index: l.Index, Term: l.Term})
	}
	if m.cfg.OnApplied != nil {
		at := m.Applied.Position()
		m.cfg.OnApplied(at.Index, at.Term)
	}
	return responses
}

// applyCommand applies an entry, and adds it to the Backlog. The response is invalid if the Machine has failed or has
// given up the entry.
func (m *Machine) applyCommand(l *raft.Log) Response {
	began := time.Now()
	response, err := m.apply(l)
	took := max(time.Since(began), m.backgroundTime())
	m.Backlog.add(len(l.Data), len(response.Results), took)
	if m.wasGivenUp(l.Index, err) {
		m.skipped = true
	} else if err != nil {
		m.fail(fmt.Errorf("apply entry %d: %w", l.Index, err))
	}
	return response
}

// backgroundTime returns by how much Config.BackgroundTime has grown since the previous call.
func (m *Machine) backgroundTime() time.Duration {
	if m.cfg.BackgroundTime == nil {
		return 0
	}
	previous := m.background
	m.background = m.cfg.BackgroundTime()
	return m.background - previous
}

// Finish applies the entries of log up to index last, after raft has been shut down. It does so even if an earlier
// entry has failed, and leaves it to the state machine to return an error if it cannot continue.
func (m *Machine) Finish(log raft.LogStore, last uint64) error {
	m.failed, m.skipped = false, false
	for index := m.Applied.Index() + 1; index <= last; index++ {
		var l raft.Log
		err := log.GetLog(index, &l)
		if err == nil && l.Type == raft.LogCommand {
			_, err = m.apply(&l)
		}
		if err != nil {
			return fmt.Errorf("apply entry %d: %w", index, err)
		}
		m.Applied.advance(session.Position{Index: index, Term: l.Term})
	}
	return nil
}

func (m *Machine) fail(err error) {
	m.failed = true
	if m.cfg.Fatal != nil {
		m.cfg.Fatal(err)
	}
}

// assertOrder reports a fatal error unless index is greater than the index of the previous entry that raft has
// passed. Applying an entry twice or out of order would make this node's data diverge from the other nodes' data.
func (m *Machine) assertOrder(index uint64) {
	if index <= m.last && !m.failed {
		m.fail(fmt.Errorf("apply entry %d: entry %d is applied already", index, m.last))
	}
	m.last = index
}

func (m *Machine) apply(l *raft.Log) (Response, error) {
	a := Response{Term: l.Term}
	if len(l.Data) == 0 {
		return a, errors.New("empty entry")
	}
	var err error
	switch kind, data := l.Data[0], l.Data[1:]; kind {
	case session.EntryOpening:
		err = m.open(l.Index, l.Term, data)
	case session.EntryBatches:
		if m.cfg.Traced {
			m.started.Store(&applyStart{index: l.Index, at: time.Now()})
		}
		a.Results, a.Void, err = m.applyBatches(session.Position{Index: l.Index, Term: l.Term}, data)
	default:
		err = fmt.Errorf("unknown kind of entry %d", kind)
	}
	return a, err
}

// applyBatches applies an entry completely or not at all. If the entry contains a batch that was already
// applied, which the leader did not know when it wrote the entry, nothing is applied and void is true. The
// entry's other batches are then proposed again.
func (m *Machine) applyBatches(at session.Position, data []byte) (results [][]byte, void bool, err error) {
	batches, frame, err := session.TakeBatches(data)
	if err != nil {
		return nil, false, err
	}
	if !m.Sessions.AllNew(batches) {
		return nil, true, nil
	}
	if results, err = m.sm.Apply(at.Index, at.Term, frame); err != nil {
		return nil, false, err
	}
	records := 0
	for _, p := range batches {
		records += p.Records
	}
	if len(results) != records {
		return nil, false, fmt.Errorf("%d results for %d records", len(results), records)
	}
	m.Sessions.Add(at, batches, results)
	return results, false, nil
}

// open applies an opening entry, which is the entry that each leader writes at the beginning of its term. data
// begins with the cluster id. The first opening entry in the log sets the id, and later opening entries only repeat
// it. Any remaining bytes are an entry for the state machine.
func (m *Machine) open(index, term uint64, data []byte) error {
	var id peer.ClusterID
	if len(data) < len(id) {
		return errors.New("malformed opening entry")
	}
	copy(id[:], data)
	if !m.cluster.Known() {
		if err := m.adopt(id); err != nil {
			return err
		}
	}
	founding := data[len(id):]
	if len(founding) == 0 {
		return nil
	}
	_, err := m.sm.Apply(index, term, founding)
	return err
}

func (m *Machine) adopt(id peer.ClusterID) error {
	m.cluster = id
	if m.cfg.OnCluster == nil {
		return nil
	}
	return m.cfg.OnCluster(id)
}
