package main

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

func TestInvariants(t *testing.T) {
	type step struct {
		node  string
		point failpoint.Point
	}
	entry := func(node string, name failpoint.Name, index, term uint64, data string) step {
		return step{node, failpoint.Point{Name: name, Entries: []*raft.Log{{Index: index, Term: term, Data: []byte(data)}}}}
	}
	apply := func(node string, index, term uint64) step {
		return entry(node, failpoint.BeforeApply, index, term, "a")
	}
	vote := func(candidate string, name failpoint.Name, voter string, term uint64) step {
		return step{candidate, failpoint.Point{Name: name, Peer: voter, Term: term}}
	}
	for _, c := range []struct {
		want  string
		steps []step
	}{
		{"", []step{
			apply("n1", 2, 1), apply("n1", 4, 2), apply("n2", 2, 1), apply("n2", 4, 2),
			vote("n1", failpoint.VoteGranted, "n3", 1), vote("n2", failpoint.VoteGranted, "n3", 2),
		}},
		{"second entry 2", []step{entry("n1", failpoint.AfterAppend, 2, 1, "a"), entry("n2", failpoint.AfterAppend, 2, 1, "b")}},
		{"applies entry 2 of term 2", []step{apply("n1", 2, 1), apply("n2", 2, 2)}},
		{"goes back from entry 2 to entry 2", []step{apply("n1", 2, 1), apply("n1", 2, 1)}},
		{"has a no-op", []step{apply("n1", 3, 2), apply("n2", 2, 1)}},
		{"skips entry 2", []step{apply("n1", 2, 1), apply("n2", 3, 1)}},
		{"to a snapshot of entry 1", []step{apply("n1", 2, 1), {"n1", failpoint.Point{Name: failpoint.BeforeRestore, Index: 1}}}},
		{"n3 votes twice", []step{vote("n1", failpoint.VoteGranted, "n3", 1), vote("n2", failpoint.VoteGranted, "n3", 1)}},
		{"n1 votes twice", []step{vote("n1", failpoint.VoteRequested, "n3", 1), vote("n2", failpoint.VoteGranted, "n1", 1)}},
	} {
		got := ""
		v := newInvariants(func(err error) { got += err.Error() })
		for _, s := range c.steps {
			v.observe(s.node, s.point)
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("violations %q, want %q", got, c.want)
		}
	}
}
