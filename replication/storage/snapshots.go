package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

var (
	_ raft.SnapshotStore = (*Snapshots)(nil)
	_ raft.SnapshotSink  = (*snapshotSink)(nil)
)

// Layout of the directory of snapshots:
//
//	<term>-<index>-<ms>/       a finished snapshot
//	    meta.json              its metadata, with the size and checksum of every file
//	    data                   the bytes written before the first attached file
//	    001.part, 002.part ... hard links to attached files, and bytes written after an attached file
//	<term>-<index>-<ms>.tmp/   a snapshot that is being written or removed
//
// The content of a snapshot is the data file followed by the parts in order. An attached file may grow. Only
// the prefix whose size meta.json records belongs to the snapshot, and that prefix never changes.
const (
	snapshotTmp      = ".tmp"
	snapshotMetaFile = "meta.json"
	snapshotDataFile = "data"
)

// Snapshots is a raft.SnapshotStore that keeps the newest snapshots as directories of files with
// checksums. It does not remove a snapshot that is being read.
type Snapshots struct {
	failpoint failpoint.Hook

	dir    string
	retain int
	space  *space.Account
	log    *slog.Logger
	free   func(dir string) (uint64, error) // returns the free bytes on the disk
	self   raft.Configuration               // the configuration to report for a snapshot that lists no members
	halt   atomic.Pointer[Halt]             // nil unless the node has halted

	mu         sync.Mutex      // guards the fields below
	oldestKept snapshotName    // Snapshots older than this are removed.
	pins       map[string]int  // how many readers need a snapshot, by id
	warned     map[string]bool // damaged snapshots that were logged
	expected   *raft.InstallSnapshotRequest
}

// newSnapshots opens or creates the directory, and removes unfinished snapshots.
func newSnapshots(dir string, retain int, free func(dir string) (uint64, error), log *slog.Logger) (*Snapshots, error) {
	s := &Snapshots{
		dir: dir, retain: retain, log: log, free: free,
		pins: map[string]int{}, warned: map[string]bool{},
	}
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		// Other names may belong to the state machine.
		id, unfinished := strings.CutSuffix(e.Name(), snapshotTmp)
		if _, ok := parseSnapshotName(id); ok && unfinished {
			log.Info("removing an unfinished snapshot", "name", e.Name())
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// snapshotName is the parsed name of a snapshot's directory.
type snapshotName struct {
	term, index uint64
	millis      int64
}

// String returns the name of the snapshot's directory.
func (n snapshotName) String() string { return fmt.Sprintf("%d-%d-%d", n.term, n.index, n.millis) }

func (n snapshotName) compare(m snapshotName) int {
	return cmp.Or(cmp.Compare(n.term, m.term), cmp.Compare(n.index, m.index), cmp.Compare(n.millis, m.millis))
}

func parseSnapshotName(id string) (n snapshotName, ok bool) {
	f := strings.Split(id, "-")
	if len(f) != 3 {
		return n, false
	}
	var e1, e2, e3 error
	n.term, e1 = strconv.ParseUint(f[0], 10, 64)
	n.index, e2 = strconv.ParseUint(f[1], 10, 64)
	n.millis, e3 = strconv.ParseInt(f[2], 10, 64)
	return n, e1 == nil && e2 == nil && e3 == nil && n.String() == id
}

// names returns the names of all finished snapshots, including damaged snapshots, newest first.
func (s *Snapshots) names() ([]snapshotName, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var names []snapshotName
	for _, e := range entries {
		if n, ok := parseSnapshotName(e.Name()); ok && e.IsDir() && !s.afterHalt(n) {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, func(a, b snapshotName) int { return b.compare(a) })
	return names, nil
}

// intact returns the snapshots with valid metadata and files of the right sizes, newest first. It logs each
// damaged snapshot once.
func (s *Snapshots) intact() ([]snapshotMeta, error) {
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	var metas []snapshotMeta
	for _, n := range names {
		m, err := readSnapshotMeta(s.dir, n.String())
		switch {
		case err == nil:
			metas = append(metas, m)
		case errors.Is(err, fs.ErrNotExist) && !s.exists(n.String()):
			// The snapshot was removed after the directory was listed.
		default:
			s.warn(n.String(), err)
		}
	}
	return metas, nil
}

func (s *Snapshots) exists(id string) bool {
	_, err := os.Stat(filepath.Join(s.dir, id))
	return err == nil
}

func (s *Snapshots) warn(id string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.warned[id] {
		s.warned[id] = true
		s.log.Warn("snapshot is damaged: using an older one", "snapshot", id, "error", err)
	}
}

// List implements raft.SnapshotStore. It returns the newest intact snapshots.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	metas, err := s.intact()
	if err != nil {
		return nil, err
	}
	var list []*raft.SnapshotMeta
	for _, m := range metas[:min(len(metas), s.retain)] {
		list = append(list, s.describe(m))
	}
	return list, nil
}

// describe converts m to raft's metadata. A snapshot that was restored from a backup lists no members, so
// this node is reported as its only member.
func (s *Snapshots) describe(m snapshotMeta) *raft.SnapshotMeta {
	meta := m.raft()
	if len(meta.Configuration.Servers) == 0 {
		meta.Configuration = s.self
	}
	return meta
}

// OpenSnapshot opens a snapshot like Snapshots.Open. The callback returns how many bytes to skip at the beginning
// of each file. The files are returned in the order in which they are read.
func (s *Store) OpenSnapshot(id string, from func(SnapshotFile) int64) ([]SnapshotFile, io.ReadCloser, error) {
	m, content, err := s.disk.open(id, from)
	return m.Files, content, err
}

// NewestIsPrivate reports whether the newest snapshot is private, which means that it must not be sent to
// other nodes.
func (s *Store) NewestIsPrivate() bool {
	if s.disk == nil {
		return false
	}
	metas, err := s.disk.intact()
	return err == nil && len(metas) > 0 && metas[0].Private
}

// Create implements raft.SnapshotStore.
func (s *Snapshots) Create(
	version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != snapshotVersionOfRaft {
		return nil, fmt.Errorf("snapshot version %d is not supported", version)
	}
	if err := s.checkRoom(); err != nil {
		return nil, err
	}
	name, err := s.newName(term, index)
	if err != nil {
		return nil, err
	}
	for ; ; name.millis++ { // Try the next name if a concurrent snapshot has taken this name.
		err := os.Mkdir(filepath.Join(s.dir, name.String()+snapshotTmp), 0o700)
		if err == nil && s.exists(name.String()) {
			err = errors.Join(fs.ErrExist, os.Remove(filepath.Join(s.dir, name.String()+snapshotTmp)))
		}
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("create snapshot: %w", err)
		}
	}
	return newSnapshotSink(s, snapshotMeta{
		Format: snapshotFormat, ID: name.String(), Version: version,
		Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}, s.takeCuts(index, term))
}

// newName returns a name that sorts after all existing snapshots with the same term and index, even if the
// clock was set back.
func (s *Snapshots) newName(term, index uint64) (snapshotName, error) {
	name := snapshotName{term: term, index: index, millis: time.Now().UnixMilli()}
	names, err := s.names()
	for _, n := range names {
		if n.term == term && n.index == index {
			name.millis = max(name.millis, n.millis+1)
		}
	}
	return name, err
}

// checkRoom returns an error if less than space.Floor is free.
func (s *Snapshots) checkRoom() error {
	free, err := s.free(s.dir)
	if err != nil {
		return fmt.Errorf("free space of %s: %w", s.dir, err)
	}
	if free < space.Floor {
		return fault.New(fault.InsufficientStorage,
			"no room for a snapshot: %d MiB are free in %s, and %d MiB must stay free: delete data or use a larger disk",
			free>>20, s.dir, space.Floor>>20)
	}
	return nil
}

// Open implements raft.SnapshotStore. The snapshot is not removed until the reader is closed. If a file is damaged,
// the reader returns an error instead of the file's last bytes.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, content, err := s.open(id, func(SnapshotFile) int64 { return 0 })
	if err != nil {
		return nil, nil, err
	}
	meta := s.describe(m)
	meta.Peers = m.layout(s.holes(m))
	return meta, content, nil
}

// open pins and opens the snapshot with the given id. The callback returns how many bytes to skip at the beginning
// of each file.
func (s *Snapshots) open(id string, from func(SnapshotFile) int64) (snapshotMeta, io.ReadCloser, error) {
	m, content, err := s.newReader(id, from)
	if err != nil {
		return m, nil, err
	}
	end := s.space.BeginRead()
	content.unpin = func() {
		s.unpin(id)
		end()
	}
	return m, content, nil
}

// newReader is like open for the checks of this package, which never keep an outdated snapshot for long.
func (s *Snapshots) newReader(id string, from func(SnapshotFile) int64) (snapshotMeta, *snapshotReader, error) {
	s.pin(id)
	m, err := readSnapshotMeta(s.dir, id)
	if err != nil {
		s.unpin(id)
		return m, nil, fmt.Errorf("open snapshot %s: %w", id, err)
	}
	for i, f := range m.Files {
		m.Files[i].From = min(max(from(f), 0), f.Size)
	}
	return m, &snapshotReader{
		dir: filepath.Join(s.dir, id), files: m.Files, size: m.size(),
		link: s.link, unpin: func() { s.unpin(id) },
	}, nil
}

// FoundingTerm is the term of the snapshot with which a restored cluster begins. The first election is for
// the next term, so no other snapshot has this term.
const FoundingTerm = 1

// ErrNoSnapshot means that a data directory has no snapshot: all its data is
// in its log.
var ErrNoSnapshot = errors.New("replication: the data directory has no snapshot")

// OpenSnapshots opens the snapshots in the data directory of a node that is not running. It returns
// ErrNoSnapshot if there is no snapshot directory.
func OpenSnapshots(dir string, log *slog.Logger) (*Snapshots, error) {
	dir = filepath.Join(dir, snapshotsDir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoSnapshot
	}
	// Skip the check for free space, because the caller may be trying to free space on a full disk.
	room := func(string) (uint64, error) { return math.MaxUint64, nil }
	s, err := newSnapshots(dir, retainSnapshots, room, log)
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	return s, nil
}

// NewestVerified returns the newest snapshot whose checksums are right.
func (s *Snapshots) NewestVerified() (*raft.SnapshotMeta, error) {
	metas, err := s.intact()
	if err != nil {
		return nil, err
	}
	for _, m := range metas {
		err := s.verify(m.ID, nil, func() error { return nil })
		if err == nil {
			return s.describe(m), nil
		}
		if !errors.Is(err, errSnapshotDamaged) {
			return nil, err
		}
		s.warn(m.ID, err)
	}
	names, err := s.names()
	if err == nil && len(names) > 0 {
		err = fmt.Errorf("%w: none of the %d snapshots is intact", errSnapshotDamaged, len(names))
	} else if err == nil {
		err = ErrNoSnapshot
	}
	return nil, err
}
