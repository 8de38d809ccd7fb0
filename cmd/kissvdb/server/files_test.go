package server

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestShareFiles checks that the shares of open files fit within the limit, and that clients get three
// quarters of it whenever the limit is high enough.
func TestShareFiles(t *testing.T) {
	for _, limit := range []int{256, 512, 1024, 1500, 4096, 20000, 65536, 1 << 20} {
		s := shareFiles(limit)
		if sum := otherFiles + s.clients + s.spare + s.peers + s.collections + s.queries*sqlite.FilesPerReader; sum > limit {
			t.Errorf("%d: %+v are %d", limit, s, sum)
		}
		if limit >= 1024 && s.clients != limit/4*3 || s.clients < limit/4 {
			t.Errorf("%d: %d for clients", limit, s.clients)
		}
	}
}

// TestQueriesFollowTheCores checks that a large machine has connections left when its slots for reads are all taken.
func TestQueriesFollowTheCores(t *testing.T) {
	const processors = 64
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	if s := shareFiles(1 << 20); s.queries < 4*processors {
		t.Errorf("%d processors get %d connections for queries", processors, s.queries)
	}
}

func TestOpenFilesWarn(t *testing.T) {
	before := countFiles(1 << 20)
	for range 10 {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
	}
	// Allow some slack, because the runtime may close files of its own in the meantime.
	if now := countFiles(1 << 20); now < before+5 {
		t.Errorf("%d files are open, %d before ten more", now, before)
	}
	if c := (&openFiles{limit: 1 << 20}).check(); c.Err != nil || c.Warning != "" {
		t.Errorf("%+v", c)
	}
	if c := (&openFiles{limit: 12}).check(); c.Err != nil || !strings.Contains(c.Warning, "of 12 that this process may have: raise the limit") {
		t.Errorf("%+v", c)
	}
}
