package cluster

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// waitMembers waits until m reports exactly the members in want, all of them reachable. The map tells for
// each id whether the member is a voter.
func waitMembers(c *harness.Cluster, m *harness.Member, want map[string]bool) {
	c.T().Helper()
	c.WaitFor(fmt.Sprintf("members %v", want), func() error {
		v, err := m.Cluster(c.Context())
		if err != nil {
			return err
		}
		got := map[string]bool{}
		for _, member := range v.Members {
			if !member.Reachable {
				return fmt.Errorf("%s is not reachable", member.ID)
			}
			got[member.ID] = member.Voter
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("members %v", got)
		}
		return nil
	})
}

// transferLeadership makes a member the leader, by a request to a follower.
func transferLeadership(c *harness.Cluster, id string) {
	c.T().Helper()
	// Retry, because on a busy machine an election may undo the transfer.
	c.WaitFor(id+" to lead", func() error {
		_, err := c.Followers()[0].Do(c.Context(), http.MethodPost, "/v1/cluster/leader", map[string]string{"id": id}, nil)
		if l := c.Leader(); err == nil && l.ID != id {
			return fmt.Errorf("%s leads", l.ID)
		}
		return err
	})
}

// addVoter asks the leader to make m a voter.
func addVoter(c *harness.Cluster, m *harness.Member) {
	c.T().Helper()
	// Retry, because on a busy machine an election may interrupt the change.
	c.WaitFor(m.ID+" to be added", func() error {
		_, err := c.Leader().Do(c.Context(), http.MethodPost, "/v1/cluster/members", map[string]string{"id": m.ID, "address": m.Config.PeerAddress}, nil)
		return err
	})
}

// remove removes m from the cluster, by sending a request to the member in the second argument.
func remove(c *harness.Cluster, m, through *harness.Member) {
	c.T().Helper()
	c.WaitFor(m.ID+" to be removed", func() error {
		_, err := through.Do(c.Context(), http.MethodDelete, "/v1/cluster/members/"+m.ID, nil, nil)
		if err != nil && strings.Contains(err.Error(), "was removed") {
			// An earlier attempt took effect, although an election interrupted it.
			return nil
		}
		return err
	})
	m.SetRemoved(true)
}

func TestMembership(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	offset := c.Leader().MustSet("k", "1")
	fourth := c.Join("n4")
	waitMembers(c, c.Leader(), map[string]bool{"n1": true, "n2": true, "n3": true, "n4": true})
	fourth.Expect("k", "1", offset)
	c.WaitApplied(fourth.MustSet("k", "2"))

	transferLeadership(c, "n4")
	fourth.MustSet("k", "3")

	// A leader that is removed steps down.
	remove(c, fourth, c.Members()[0])
	waitMembers(c, c.Leader(), map[string]bool{"n1": true, "n2": true, "n3": true})
	fourth.Stop()
	c.WaitApplied(c.Leader().MustSet("k", "4"))

	// The id of the removed node can be reused by an empty node at another address.
	c.Must(os.RemoveAll(fourth.Config.Dir))
	next := c.Join("n4")
	waitMembers(c, c.Leader(), map[string]bool{"n1": true, "n2": true, "n3": true, "n4": true})
	c.WaitApplied(next.MustSet("k", "5"))
}

// TestClusterView checks that every node eventually reports the same view of all members.
func TestClusterView(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	offset := c.Leader().MustSet("k", "v")
	c.WaitApplied(offset)
	for _, m := range c.Running() {
		c.WaitFor("the view of "+m.ID, func() error {
			v, err := m.Cluster(c.Context())
			if err != nil {
				return err
			}
			return checkView(c, m, v, offset)
		})
	}
}

// checkView returns an error unless the view v, which one member has reported, correctly describes a
// cluster that has applied everything up to offset.
func checkView(c *harness.Cluster, by *harness.Member, v harness.ClusterView, offset uint64) error {
	leader := c.Leader()
	if v.Node != by.ID || v.Leader == nil || *v.Leader != leader.ID || len(v.Members) != len(c.Members()) {
		return fmt.Errorf("%+v", v)
	}
	for _, other := range v.Members {
		own := c.Members()[other.ID[1]-'1']
		role := "follower"
		if own == leader {
			role = "leader"
		}
		if other.URL != own.URL || other.Address != own.Config.PeerAddress || other.Role != role ||
			!other.Voter || !other.Reachable || other.AppliedOffset != offset || other.Lag != 0 || other.Version != "test" {
			return fmt.Errorf("%+v", other)
		}
	}
	return nil
}

// TestRemovedMemberRefusesRequests checks that a removed leader serves no stale data. Its errors must give
// the reason and the remedy, and its health routes must respond.
func TestRemovedMemberRefusesRequests(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	c.WaitApplied(c.Leader().MustSet("k", "1"))
	gone := c.Leader()
	stream, err := gone.Stream(c.Context(), 0)
	c.Must(err)
	defer stream.Close()
	remove(c, gone, gone)
	c.WaitApplied(c.Leader().MustSet("k", "2"))

	refused := func(what string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "503") || !strings.Contains(err.Error(), "was removed") {
			t.Errorf("%s: got %v, want a 503 that reports the removal", what, err)
		}
	}
	c.WaitFor("the open stream to end", func() error {
		var err error
		for err == nil {
			_, err = stream.Next()
		}
		return nil
	})
	_, _, err = gone.Get(c.Context(), "k", "")
	refused("a read", err)
	_, _, err = gone.Set(c.Context(), "k", "3")
	refused("a write", err)
	_, err = gone.Stream(c.Context(), 0)
	refused("a stream", err)
	harness.WaitReadyz(t, gone.Client, false, "POST /v1/cluster/members")

	addVoter(c, gone)
	gone.SetRemoved(false)
	waitMembers(c, c.Leader(), map[string]bool{"n1": true, "n2": true, "n3": true})
	c.WaitApplied(gone.MustSet("k", "4"))
}

// TestReplacedWhileAway replaces two nodes with empty nodes while the third is down. The empty nodes must
// not found a new cluster, and must report which node they are waiting for.
func TestReplacedWhileAway(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	offset := c.Leader().MustSet("k", "v")
	c.WaitApplied(offset)
	away, first, second := c.Members()[0], c.Members()[1], c.Members()[2]
	for _, m := range c.Members() {
		m.Stop()
	}
	for _, m := range []*harness.Member{first, second} {
		c.Must(os.Rename(m.Config.Dir, m.Config.Dir+".old"))
		m.Restart()
	}
	harness.WaitReadyz(t, first.Client, false, away.ID+" does not answer")
	away.Restart()
	harness.WaitReadyz(t, second.Client, false, away.ID+" has the data")

	// Give the first node its old data back. The second node then rejoins by itself.
	first.Stop()
	c.Must(os.RemoveAll(first.Config.Dir))
	c.Must(os.Rename(first.Config.Dir+".old", first.Config.Dir))
	first.Restart()
	c.WaitApplied(offset)
	second.Expect("k", "v", offset)
}
