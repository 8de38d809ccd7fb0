package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestSavedClock checks that a node measures the elapsed time across a restart regardless of the wall
// clock, and ignores a corrupt clock file.
func TestSavedClock(t *testing.T) {
	t.Parallel()
	var ahead, up time.Duration
	began, dir := time.Now(), t.TempDir()
	start := func() *Node {
		wall, steady := ahead, up
		return open(t, func(cfg *settings) {
			cfg.Dir, cfg.Boot = dir, "a"
			cfg.Wall = func() time.Time { return time.Now().Add(wall) }
			cfg.Steady = func() time.Duration { return time.Since(began) + steady }
		})
	}
	n := start()
	put := func() time.Duration {
		t.Helper()
		ttl := record.StatePut{Key: []byte("k"), Value: []byte("1"), TTL: record.Optional{Set: true, Value: 1}}
		res, err := n.State.Put(t.Context(), ttl, nil)
		if err != nil {
			t.Fatal(err)
		}
		return time.Until(time.UnixMilli(int64(res.ExpiresAt))).Round(time.Minute)
	}
	put()
	restart := func() {
		t.Helper()
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		n = start()
	}
	ahead, up = 5*time.Hour, time.Hour
	restart()
	if got := put(); got != time.Hour {
		t.Errorf("after an hour the store has gone on by %s", got)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, clockFile), []byte(`{"boot":"a"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	n = start()
	if got := put(); got != 5*time.Hour {
		t.Errorf("without a note the store is at %s, not at the time of day", got)
	}
}
