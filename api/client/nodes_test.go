package client

import (
	"slices"
	"testing"
)

// urls returns the URLs of all endpoints.
func (n *nodes) urls() (urls []string) {
	for _, e := range n.all {
		urls = append(urls, e.url)
	}
	return urls
}

func TestUpdateNodes(t *testing.T) {
	view := &Cluster{ID: "c", Leader: "n2", Members: []Member{
		{ID: "n1", URL: "https://one.internal:9917"}, {ID: "n2", URL: "https://two:9917/"}, {ID: "n3", URL: "http://three:9917"}, {ID: "n4"}}}
	n := newNodes([]string{"https://one:9917"})
	n.markUp(n.all[0], "n1", "c")
	n.update(view, false)
	if got := n.urls(); !slices.Equal(got, []string{"https://one:9917", "https://two:9917"}) {
		t.Errorf("learned %v: n1 is known, n3 would get the key in clear, n4 has no address", got)
	}
	if e, healthy := n.pick(toLeader, 0); !healthy || e.id != "n1" {
		t.Errorf("picked %s, which nobody has asked", e.id)
	}
	n.markUp(n.all[1], "n2", "c")
	if e, healthy := n.pick(toLeader, 0); !healthy || e.id != "n2" {
		t.Errorf("picked %s instead of the leader", e.id)
	}
	n.markDown(n.all[1])
	for range 4 {
		if e, healthy := n.pick(toLeader, 0); !healthy || e.id != "n1" {
			t.Errorf("picked %s, which has failed", e.id)
		}
	}
	view.Members = view.Members[2:]
	n.update(view, false)
	if got := n.urls(); !slices.Equal(got, []string{"https://one:9917"}) {
		t.Errorf("after n2 was removed: %v; what was given stays", got)
	}
}

// TestSeveralURLs simulates nodes that advertise two URLs each, one in a container network and one on the
// host. The client must ignore a URL at which the wrong node responds, and use only one URL per node at a
// time.
func TestSeveralURLs(t *testing.T) {
	member := func(id, port string) Member {
		outside := "http://127.0.0.1:" + port
		return Member{ID: id, URL: outside, lists: &memberLists{URLs: []string{outside, "http://" + id + ":9917"}}}
	}
	view := &Cluster{ID: "c", Leader: "n2", Members: []Member{member("n1", "9917"), member("n2", "9927")}}
	n := newNodes([]string{"http://n1:9917"})
	n.markUp(n.all[0], "n1", "c")
	n.update(view, false)
	if got := n.urls(); !slices.Equal(got, []string{"http://n1:9917", "http://127.0.0.1:9927", "http://n2:9917"}) {
		t.Fatalf("learned %v", got)
	}
	outside, inside := n.all[1], n.all[2]
	for _, impostor := range [][2]string{{"n1", "c"}, {"n2", "other"}, {"", ""}} {
		if n.markUp(outside, impostor[0], impostor[1]) || !outside.down {
			t.Errorf("%v was taken for n2", impostor)
		}
	}
	if !n.markUp(inside, "n2", "c") || inside.down {
		t.Error("n2 was not taken for itself")
	}
	if left := n.unverified(); len(left) != 0 {
		t.Errorf("%d URLs are still probed", len(left))
	}
	n.markUp(outside, "n2", "c")
	if !outside.down {
		t.Error("one node gets requests at two URLs")
	}
	n.markDown(inside)
	if len(n.unverified()) != 2 {
		t.Error("the other URL is not tried when the first fails")
	}
	n.markUp(outside, "n2", "c")
	// If a member reports no list of URLs, as older nodes do, its known URLs must be kept. If it reports a
	// list, the URLs that are missing from the list must be dropped.
	for _, urls := range [][]string{nil, {"http://127.0.0.1:9927"}} {
		view.Members[1].lists = &memberLists{URLs: urls}
		n.update(view, false)
		if got := len(n.urls()); got != 3-len(urls) {
			t.Errorf("%v advertised: %v", urls, n.urls())
		}
	}
}

func TestIncompleteViewsRemoveNoNode(t *testing.T) {
	for name, c := range map[string]struct {
		view  Cluster
		stale bool
	}{
		"a member without a URL": {view: Cluster{ID: "c", Members: []Member{{ID: "n1"}, {ID: "n2"}}}},
		"a wiped node":           {},
		"a stale node":           {view: Cluster{ID: "c", Members: []Member{{ID: "n1"}}}, stale: true},
	} {
		n := newNodes([]string{"http://n1"})
		n.update(&Cluster{ID: "c", Members: []Member{{ID: "n2", URL: "http://n2"}}}, false)
		n.update(&c.view, c.stale)
		if got := n.urls(); len(got) != 2 || n.cluster != "c" {
			t.Errorf("%s: left %v of cluster %q", name, got, n.cluster)
		}
	}
}
