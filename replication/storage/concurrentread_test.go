package storage

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// TestReadBesideDeletion reads entries while their segments are deleted at both ends of the log. A reader must get
// the entry or raft.ErrLogNotFound, because any other error would be reported as damage.
func TestReadBesideDeletion(t *testing.T) {
	withSmallSegments(t, t.TempDir(), func(s *Store) {
		var readers sync.WaitGroup
		var done atomic.Bool
		defer readers.Wait()
		defer done.Store(true)
		for i := range uint64(4) {
			readers.Go(func() {
				for !done.Load() {
					var l raft.Log
					if err := s.Log.read(s.Log.Last()-i%2, &l); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
						t.Errorf("a read failed: %v", err)
						return
					}
				}
			})
		}
		const wholeSegment = 20000
		for index := uint64(1); index <= 100; index++ {
			must(t, s.Log.StoreLogs(numberedEntries(index, 1, wholeSegment)))
			must(t, s.Log.StoreLogs(numberedEntries(index+1, 1, wholeSegment)))
			must(t, s.Log.DeleteRange(index+1, index+1))
			must(t, s.Log.compact(index-1))
		}
	})
}
