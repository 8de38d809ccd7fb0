package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// stableStore is a raft.StableStore in bbolt, for the term, vote and identity. It ends the
// process after a failed write.
//
// bbolt has checksums only on its two meta pages. If the newer meta page is damaged, bbolt silently reverts to the
// state before the last write, and so could forget a vote. All values are therefore also written to a small file,
// stable.copy, along with a checksum of the bbolt file. If that checksum does not match at startup, the bbolt file
// is rebuilt from stable.copy.
type stableStore struct {
	*raftboltdb.BoltStore
	path  string // path of the bbolt file
	copy  smallFile
	fatal func(error)

	failpoint failpoint.Hook

	mu     sync.Mutex // guards copied, and the order of writes
	copied stableCopy
}

// stableCopy is the content of stable.copy: all values in the bbolt file, and the checksum (xxhash64) of the bbolt
// file.
type stableCopy struct {
	Values map[string][]byte `json:"values"`
	Sum    uint64            `json:"sum"`
}

// openStableStore opens or creates the store in dir. exists reports whether the store existed before.
func openStableStore(dir string, fatal func(error)) (s *stableStore, exists bool, err error) {
	s = &stableStore{
		path:  filepath.Join(dir, "stable.db"),
		copy:  smallFile(filepath.Join(dir, "stable.copy")),
		fatal: fatal,
	}
	if exists, err = s.copy.read(&s.copied); err != nil {
		return nil, exists, err
	}
	sum, err := sumOfFile(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, exists, err
	}
	intact := exists && err == nil && sum == s.copied.Sum
	if !intact && err == nil { // Keep the old bbolt file, because stable.copy may have been deleted by mistake.
		if err := os.Rename(s.path, s.path+".aside"); err != nil {
			return nil, exists, err
		}
	}
	// The timeout turns a second process on the same directory into an error
	// instead of a hang.
	s.BoltStore, err = raftboltdb.New(raftboltdb.Options{
		Path: s.path, BoltOptions: &bbolt.Options{Timeout: time.Second},
	})
	if err != nil {
		return nil, exists, err
	}
	if !intact {
		err = s.restoreFromCopy()
	}
	if err != nil {
		return nil, exists, errors.Join(err, s.Close())
	}
	return s, exists, nil
}

// restoreFromCopy writes the values from stable.copy to the newly created bbolt file.
func (s *stableStore) restoreFromCopy() error {
	for key, val := range s.copied.Values {
		if err := s.BoltStore.Set([]byte(key), val); err != nil {
			return err
		}
	}
	return nil
}

// Set implements raft.StableStore.
func (s *stableStore) Set(key, val []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.BoltStore.Set(key, val)
	if err == nil {
		err = s.failpoint.Try(failpoint.Point{Name: failpoint.StableWrite, Key: string(key)})
	}
	if err == nil {
		err = s.copyValue(key, val)
	}
	if err != nil {
		s.fatal(fmt.Errorf("write term, vote or identity: %w", err))
	}
	return err
}

// copyValue writes key and val to stable.copy, along with the new checksum of the bbolt file. The caller
// must hold mu.
func (s *stableStore) copyValue(key, val []byte) (err error) {
	if s.copied.Values == nil {
		s.copied.Values = map[string][]byte{}
	}
	s.copied.Values[string(key)] = append([]byte(nil), val...)
	if s.copied.Sum, err = sumOfFile(s.path); err != nil {
		return err
	}
	return s.copy.write(s.copied)
}

// SetUint64 implements raft.StableStore. It stores val as 8 big-endian bytes, which is what GetUint64 expects.
func (s *stableStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// IsNotFound reports whether err means that a key is missing from the stable store. It compares the error's
// text, as raft itself does.
func IsNotFound(err error) bool { return err.Error() == raftboltdb.ErrKeyNotFound.Error() }

// sumOfFile returns the checksum of a small file.
func sumOfFile(path string) (uint64, error) {
	b, err := os.ReadFile(path)
	return xxhash.Sum64(b), err
}
