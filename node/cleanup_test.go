package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// usage returns the disk usage of a directory. Hard links to one file count once.
func usage(dir string) (bytes uint64, err error) {
	seen := map[uint64]bool{}
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The file was removed concurrently.
		}
		if err != nil {
			return err
		}
		if st := info.Sys().(*syscall.Stat_t); !seen[st.Ino] {
			seen[st.Ino] = true
			bytes += uint64(st.Blocks) * 512
		}
		return nil
	})
	return bytes, err
}

// TestOverwritesDoNotFillTheDisk checks that overwritten data is released before a write is refused, even
// if several times the disk's capacity is written.
func TestOverwritesDoNotFillTheDisk(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("writes 200 MB, which takes a minute with the race detector")
	}
	t.Parallel()
	const (
		room    = 96 << 20 // the disk space in addition to the reserve
		clients = 16
		size    = 60_000
	)
	n := open(t, func(c *settings) {
		c.LogBytes, c.Events.SegmentBytes, c.Events.Retention, c.Events.Expendable = 16<<20, 8<<20, 100, true
		c.FreeSpace = func(string) (uint64, error) {
			used, err := usage(c.Dir)
			return space.Reserve + room - min(used, space.Reserve+room), err
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var writers sync.WaitGroup
	for c := range clients {
		writers.Go(func() {
			random := rand.NewChaCha8([32]byte{byte(c)})
			for i := range 2 * room / size / clients {
				value := make([]byte, size+2)
				_, _ = random.Read(value) // Read never fails.
				for i, b := range value {
					value[i] = 'a' + b%26
				}
				value[0], value[size+1] = '"', '"'
				if _, err := n.State.Put(ctx, record.StatePut{Key: fmt.Append(nil, c, i%8), Value: value}, nil); err != nil {
					t.Errorf("write %d of client %d: %v", i, c, err)
					return
				}
			}
		})
	}
	writers.Wait()
	if n.fsm.Events().Oldest() == 1 {
		t.Error("no event is gone: the disk was never nearly full")
	}
}
