package replay

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// TestFolderSkipsObsoleteLog replays a node that was killed between installing a snapshot and emptying its log. The
// entries after the snapshot belong to another history, and must not be applied.
func TestFolderSkipsObsoleteLog(t *testing.T) {
	const snapshotIndex = 5
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	must(t, Found(dir, strings.Repeat("a", 32), openStore(t), snapshotIndex, log))
	s, err := openStorage(dir, log)
	must(t, err)
	for i := range uint64(2 * snapshotIndex) {
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: storage.FoundingTerm + 1, Type: raft.LogNoop}))
	}
	must(t, s.Close())

	p := New(openStore(t))
	must(t, p.Folder(dir, t.TempDir(), log))
	if p.Index() != snapshotIndex {
		t.Errorf("the replay ends at entry %d, want %d", p.Index(), snapshotIndex)
	}
}

func openStore(t *testing.T) *fsm.FSM {
	t.Helper()
	store, err := fsm.Open(fsm.Config{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	return store
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
