package membership

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

func TestFounderFormats(t *testing.T) {
	stored, err := identity.Open(raft.NewInmemStore(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	founders := []peer.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	formats := newFounderFormats(&Config{ID: "n1", Identity: stored, Settings: Settings{Format: 14, Peers: founders}})
	for _, step := range []struct {
		name, from string
		report     formatReport
		sameList   bool
		want       uint64
	}{
		{"nobody has heard from n3", "n2", formatReport{Format: 14}, true, 0},
		{"n2 has other founders", "n2", formatReport{Format: 14, FoundersFormat: 14}, false, 0},
		{"n2 has heard from n3", "n2", formatReport{Format: 14, FoundersFormat: 13}, true, 13},
		{"n3 was downgraded", "n3", formatReport{}, true, 0},
	} {
		formats.note(step.from, step.report, step.sameList)
		if got := formats.report().FoundersFormat; got != step.want {
			t.Errorf("%s: the lowest format is %d, want %d", step.name, got, step.want)
		}
	}
}
