package membership

import (
	"context"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/identity"
)

// TestRemovalAndReturn checks that a removal is reported once and survives a restart, and that a later
// configuration makes the node a member again.
func TestRemovalAndReturn(t *testing.T) {
	stable, removals := raft.NewInmemStore(), 0
	start := func() *Self {
		ident, err := identity.Open(stable, "n2")
		if err != nil {
			t.Fatal(err)
		}
		return NewSelf(ident, "a:1", slog.New(slog.DiscardHandler), func() { removals++ })
	}
	self := start()
	configure := func(index uint64, servers ...raft.Server) {
		t.Helper()
		if err := self.Configured(index, servers); err != nil {
			t.Fatal(err)
		}
	}
	n1, n2 := raft.Server{ID: "n1"}, raft.Server{ID: "n2"}
	configure(1, n1, n2)
	first := self.Membership()
	configure(5, n1)
	configure(1, n1, n2) // Replaying an older configuration must not undo the removal.
	if !fault.Is(context.Cause(first), fault.NoLeader) || self.Removed() == nil || removals != 1 {
		t.Fatalf("after the removal: %v, reported %d times", self.Removed(), removals)
	}
	if self = start(); self.Removed() == nil {
		t.Fatal("a restart has ended the removal")
	}
	configure(9, n1, n2)
	if err := self.Removed(); err != nil || self.Confirmed() {
		t.Fatalf("after it was added again: %v, confirmed = %v", err, self.Confirmed())
	}
}
