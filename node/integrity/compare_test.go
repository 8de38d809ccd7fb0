package integrity

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
)

func TestCompareHashes(t *testing.T) {
	for _, c := range []struct {
		name  string
		votes []string // the hashes of all voters; this node's hash is "a"
		want  comparison
	}{
		{"all equal", []string{"a", "a", "a"}, sameHash},
		{"one is silent", []string{"a", "a", ""}, sameHash},
		{"another one differs", []string{"a", "a", "b"}, sameHash},
		{"this one differs", []string{"a", "b", "b"}, otherHash},
		{"a read replica differs", []string{"b", "b", ""}, otherHash},
		{"two differ, the third is silent", []string{"a", "b", ""}, noMajority},
		{"all differ", []string{"a", "b", "c"}, noMajority},
		{"two nodes differ", []string{"a", "b"}, noMajority},
		{"two of four differ", []string{"a", "a", "b", "b"}, noMajority},
		{"nobody else is done yet", []string{"a", "", ""}, unknownHashes},
		{"alone", []string{"a"}, sameHash},
		{"not a member", nil, unknownHashes},
	} {
		if got := compareHashes(fsm.Checksum{Index: 1, Hash: "a"}, c.votes); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
