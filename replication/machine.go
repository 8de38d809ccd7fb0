package replication

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// StateMachine is changed by the entries of the log. Apply, Snapshot and Restore are
// called from one goroutine.
type StateMachine interface {
	// EncodeEntry appends to dst an entry with these records and the store's time. It is
	// called on the leader of term, from one goroutine, but concurrently with Apply.
	EncodeEntry(dst []byte, term uint64, records [][]byte) []byte
	// Apply applies a committed entry and returns one encoded result per
	// record. An error is fatal: the node stops.
	Apply(index, term uint64, entry []byte) ([][]byte, error)
	// SnapshotCost returns about how many bytes a snapshot would write now, and whether it
	// should be whole. It may be called from any goroutine.
	SnapshotCost() (bytes int64, whole bool)
	// Snapshot freezes the state in O(1). persist writes it later, on another
	// goroutine, while entries are applied. attach appends the first size bytes of f
	// to what was written to w. They must never change; f may grow. f must be open for
	// reading, and the caller closes it. release is always called once. Every version of
	// the state machine can restore a whole snapshot; another is only for this node.
	Snapshot(whole bool) (persist func(w io.Writer, attach func(f *os.File, size int64) error) error, release func(), err error)
	// Restore replaces the state by what persist wrote and attached. If it fails, the
	// state is unchanged. It need not read all of r, which may be storage.Files.
	Restore(r io.Reader) error
}

// machine adapts a StateMachine to raft.BatchingFSM. It knows how far the log was
// applied, and applies no batch twice. raft calls its methods from one goroutine.
//
// It needs no raft.ConfigurationStore: a batching FSM gets configuration
// entries through ApplyBatch, and raft advances its snapshot index by them.
type machine struct {
	sm       StateMachine
	applied  watermark
	sessions session.Table
	adopt    func(peer.ClusterID) error // is given the cluster's id
	// configured is given each configuration; restored is called when a snapshot has
	// replaced the entries up to index, before they count as applied. Both may be nil.
	configured func(index uint64, servers []raft.Server) error
	restored   func(index uint64) error
	// noted is given the position after each batch; nil = nobody.
	noted   func(index, term uint64)
	began   *atomic.Pointer[applyStart] // of the newest entry; nil = nobody asks
	fatal   func(error)
	cluster peer.ClusterID
	failed  bool    // after a fatal error nothing more is applied
	first   uint64  // entry of the log when it was opened
	refusal error   // why the last snapshot could not be restored
	backlog backlog // what was applied since the last snapshot
	// wholes is positive while snapshots must be whole.
	wholes atomic.Int32
	last   uint64 // index of the last entry that ApplyBatch was given

	failpoint failpoint.Hook
}

// errMachineFailed is the result of all entries after a fatal error.
var errMachineFailed = errors.New("replication: the state machine has failed")

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// applied is the outcome of an entry: one result per record, and the entry's term. A void
// entry is never applied.
type applied struct {
	results [][]byte
	term    uint64
	void    bool
}

// ApplyBatch implements raft.BatchingFSM. A response is an applied, or an error.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	m.failpoint.Pass(failpoint.Point{Name: failpoint.BeforeApply, Entries: logs})
	for i, l := range logs {
		m.assertOrder(l.Index)
		if m.failed {
			responses[i] = errMachineFailed
			continue
		}
		if l.Type == raft.LogCommand {
			began := time.Now()
			response, err := m.apply(l)
			m.backlog.add(len(l.Data), time.Since(began))
			if err != nil {
				m.failed = true
				m.fatal(fmt.Errorf("apply entry %d: %w", l.Index, err))
				responses[i] = errMachineFailed
				continue
			}
			responses[i] = response
		}
		if l.Type == raft.LogConfiguration && m.configured != nil {
			if m.configured(l.Index, raft.DecodeConfiguration(l.Data).Servers) != nil {
				m.failed = true // reported by the stable store
				responses[i] = errMachineFailed
				continue
			}
		}
		m.applied.advance(session.Position{Index: l.Index, Term: l.Term})
	}
	if at := m.applied.position(); m.noted != nil {
		m.noted(at.Index, at.Term)
	}
	return responses
}

// assertOrder stops the node if raft passes an entry that is not after the previous one: applying
// it would change the data of this node alone.
func (m *machine) assertOrder(index uint64) {
	if index <= m.last && !m.failed {
		m.failed = true
		m.fatal(fmt.Errorf("apply entry %d: entry %d is applied already", index, m.last))
	}
	m.last = index
}

func (m *machine) apply(l *raft.Log) (applied, error) {
	a := applied{term: l.Term}
	if len(l.Data) == 0 {
		return a, errors.New("empty entry")
	}
	var err error
	switch kind, data := l.Data[0], l.Data[1:]; kind {
	case session.EntryOpening:
		err = m.open(data)
	case session.EntryBatches:
		if m.began != nil {
			m.began.Store(&applyStart{index: l.Index, at: time.Now()})
		}
		a.results, a.void, err = m.applyBatches(session.Position{Index: l.Index, Term: l.Term}, data)
	default:
		err = fmt.Errorf("unknown kind of entry %d", kind)
	}
	return a, err
}

// applyBatches applies an entry completely or not at all. It is void if one of its batches
// was applied before, which the leader did not know yet; the others are written again.
func (m *machine) applyBatches(at session.Position, data []byte) (results [][]byte, void bool, err error) {
	parts, frame, err := session.TakeBatches(data)
	if err != nil {
		return nil, false, err
	}
	if !m.sessions.AllNew(parts) {
		return nil, true, nil
	}
	if results, err = m.sm.Apply(at.Index, at.Term, frame); err != nil {
		return nil, false, err
	}
	records := 0
	for _, p := range parts {
		records += p.Records
	}
	if len(results) != records {
		return nil, false, fmt.Errorf("%d results for %d records", len(results), records)
	}
	m.sessions.Add(at, parts, results)
	return results, false, nil
}

// open takes the cluster's id from the first opening entry; later ones repeat it.
func (m *machine) open(data []byte) error {
	var id peer.ClusterID
	if len(data) != len(id) {
		return errors.New("malformed opening entry")
	}
	copy(id[:], data)
	if m.cluster != (peer.ClusterID{}) {
		return nil
	}
	m.cluster = id
	return m.adopt(id)
}

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.failed {
		return nil, errMachineFailed
	}
	_, whole := m.sm.SnapshotCost()
	whole = whole || m.wholes.Load() > 0
	persist, release, err := m.sm.Snapshot(whole)
	if err != nil {
		return nil, err
	}
	header := snapshotHeader{cluster: m.cluster, at: m.applied.position(), sessions: m.sessions.Freeze()}
	return &frozen{header: header, whole: whole, persist: persist, release: release, end: m.backlog.begin(), failpoint: m.failpoint}, nil
}

// Restore implements raft.FSM: at the start, and when a leader installs its snapshot here.
// It refuses a snapshot that is older than what is applied.
func (m *machine) Restore(rc io.ReadCloser) error {
	m.failpoint.Pass(failpoint.Point{Name: failpoint.BeforeRestore})
	m.refusal = m.restore(rc)
	if m.refusal == nil {
		m.failpoint.Pass(failpoint.Point{Name: failpoint.AfterRestore, Index: m.applied.position().Index})
	}
	return m.refusal
}

func (m *machine) restore(rc io.ReadCloser) error {
	defer rc.Close()
	h, err := readSnapshotHeader(rc)
	if err != nil {
		return err
	}
	if applied := m.applied.position().Index; h.at.Index < applied {
		return fmt.Errorf("the snapshot is of entry %d, and entry %d is applied", h.at.Index, applied)
	}
	if m.first > h.at.Index+1 {
		return fmt.Errorf("%w: the log begins at entry %d, the snapshot is of %d", storage.ErrDamaged, m.first, h.at.Index)
	}
	if m.cluster != (peer.ClusterID{}) && m.cluster != h.cluster {
		return fmt.Errorf("snapshot of cluster %s, this is %s", h.cluster, m.cluster)
	}
	if err := m.sm.Restore(storage.Unwrap(rc)); err != nil {
		return err
	}
	if m.cluster != h.cluster {
		m.cluster = h.cluster
		if err := m.adopt(h.cluster); err != nil {
			return err
		}
	}
	m.sessions.Restore(h.sessions)
	m.backlog.restored()
	if m.restored != nil {
		err = m.restored(h.at.Index)
	}
	m.applied.advance(h.at)
	return err
}

// frozen is a raft.FSMSnapshot.
type frozen struct {
	header  snapshotHeader
	whole   bool
	persist func(w io.Writer, attach func(f *os.File, size int64) error) error
	release func()
	end     func(written bool)
	written bool

	failpoint failpoint.Hook
}

// attacher is implemented by the snapshot sinks of package storage.
type attacher interface {
	Attach(f *os.File, size int64) error
	Private()
	Index() uint64
}

// Persist implements raft.FSMSnapshot, beside further applies.
func (f *frozen) Persist(sink raft.SnapshotSink) error {
	a, ok := sink.(attacher)
	if !ok { // in memory: raft only wants to truncate its log
		f.written = true
		return sink.Close()
	}
	if !f.whole {
		a.Private()
	}
	err := f.failpoint.Try(failpoint.Point{Name: failpoint.BeforePersist, Index: a.Index()})
	if a.Index() != f.header.at.Index { // the log would be replayed from the wrong entry
		err = fmt.Errorf("the snapshot of entry %d has the state of entry %d", a.Index(), f.header.at.Index)
	}
	if err == nil {
		err = f.header.write(sink)
	}
	if err == nil {
		err = f.persist(sink, a.Attach)
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	err = sink.Close()
	f.written = err == nil
	return err
}

// Release implements raft.FSMSnapshot: it comes behind Persist, or instead.
func (f *frozen) Release() {
	f.end(f.written)
	f.release()
}
