package replication

import (
	"bytes"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication/session"
)

// tape is a state machine that keeps the entries it was given. A test may read it at any time.
type tape struct {
	mu      sync.Mutex
	entries [][]byte
}

func (*tape) EncodeEntry(dst []byte, _ uint64, _ time.Duration, records [][]byte) []byte {
	return session.AppendList(dst, records)
}

func (l *tape) Apply(_, _ uint64, entry []byte) ([][]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, bytes.Clone(entry))
	return session.DecodeList(entry)
}

func (l *tape) SnapshotCost() (int64, bool) { return 0, true }

func (l *tape) Snapshot(bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	frozen := session.AppendList(nil, l.entries)
	persist := func(w io.Writer, _ func(*os.File, int64) error) error {
		_, err := w.Write(frozen)
		return err
	}
	return persist, func() {}, nil
}

func (l *tape) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries, err = session.DecodeList(b)
	return err
}

// records returns the records of all applied entries as a single list.
func (l *tape) records(t *testing.T) []string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []string
	for _, e := range l.entries {
		records, err := session.DecodeList(e)
		if err != nil {
			t.Fatal(err)
		}
		for _, rec := range records {
			all = append(all, string(rec))
		}
	}
	return all
}
