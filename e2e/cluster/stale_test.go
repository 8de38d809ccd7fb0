package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

func TestStaleResponses(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: harness.QuicklyStale, Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	c.Leader().Succeed("PUT", "/v1/state/k", `{"value":"old"}`)
	leader, stale := c.CutOffFollower()
	leader.Succeed("PUT", "/v1/state/k", `{"value":"new"}`)

	res := stale.Succeed("GET", "/v1/state/k", "", "Kiss-Max-Stale", "3600000")
	if ms, _ := strconv.Atoi(res.Header.Get("Kiss-Stale")); ms < 1000 || ms > 3600000 || !strings.Contains(res.Text, "old") {
		t.Errorf("a local read returned %s with Kiss-Stale %d", res.Text, ms)
	}
	for _, r := range [][3]string{
		{"GET", "/v1/state/k"}, {"PUT", "/v1/state/k", `{"value":"refused"}`}, {"POST", "/v1/doc/c/find", `{}`},
		{"POST", "/v1/sql/query", `{"sql":"SELECT 1"}`}, {"POST", "/v1/sql/begin", `{}`}, {"GET", "/v1/vector"},
	} {
		res := stale.Exchange(r[0], r[1], r[2], "Kiss-Max-Stale", "0")
		if res.StatusCode != 503 || !strings.Contains(res.Text, "Kiss-Max-Stale") || res.Header.Get("Kiss-Stale") == "" {
			t.Errorf("%v: %d %s, Kiss-Stale %q", r, res.StatusCode, res.Text, res.Header.Get("Kiss-Stale"))
		}
	}
	if res := stale.Exchange("GET", "/v1/state/k", "", "Kiss-Max-Stale", "10s"); res.StatusCode != 400 {
		t.Errorf("a bound that is not a number: %d %s", res.StatusCode, res.Text)
	}
	for path, want := range map[string]string{
		"/v1/health": "ok", "/livez": "ok", "/v1/backup": "", "/v1/stream": `"old"`,
		"/v1/metrics": `kissvdb_warning{check="stale"} 1`, "/v1/cluster": `"stale_ms":`,
	} {
		res := stale.Succeed("GET", path, "", "Kiss-Max-Stale", "0")
		if !strings.Contains(res.Text, want) || res.Header.Get("Kiss-Stale") == "" {
			t.Errorf("%s returned %.300q with Kiss-Stale %q", path, res.Text, res.Header.Get("Kiss-Stale"))
		}
	}

	c.Heal(stale)
	stale.WaitStale(false)
	if res := stale.Succeed("GET", "/v1/state/k?consistency=linearizable", ""); !strings.Contains(res.Text, "new") {
		t.Errorf("after the partition, the key is %s", res.Text)
	}
}

// TestStaleAfterRestart checks a node that starts while it is cut off. It exceeds every bound, and still tells
// clients where the other members are.
func TestStaleAfterRestart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: harness.QuicklyStale, Node: func(cfg *node.Config) { cfg.Priority = 7 }})
	_, followers := c.Roles()
	m := followers[0]
	clienttest.WaitFor(t, "the saved contacts", func() error { return hasSavedContacts(m, len(c.Members())-1) })
	c.Partition(m)
	m.Stop()
	m.Restart()
	res := m.Exchange("GET", "/v1/state/k", "", "Kiss-Max-Stale", "18446744073709551615")
	if res.StatusCode != 503 || res.Header.Get("Kiss-Stale") != "1000000000000" {
		t.Errorf("%d %s, Kiss-Stale %q", res.StatusCode, res.Text, res.Header.Get("Kiss-Stale"))
	}
	view := m.Succeed("GET", "/v1/cluster", "").Text
	if strings.Count(view, `"priority":7`) != len(c.Members()) {
		t.Errorf("a priority is missing from %s", view)
	}
	for _, other := range c.Members() {
		if !strings.Contains(view, `"url":"`+other.URL+`"`) {
			t.Errorf("the URL of %s is missing from %s", other.ID, view)
		}
	}
}

func hasSavedContacts(m *harness.Member, want int) error {
	saved, err := os.ReadFile(filepath.Join(m.Config.Dir, "CONTACTS"))
	if err == nil && strings.Count(string(saved), `"url":`) != want {
		return fmt.Errorf("the file holds %s", saved)
	}
	return err
}

func TestStaleNodeHidesExpiredItems(t *testing.T) {
	t.Parallel()
	var skipped [3]atomic.Int64 // how far the clock of each node has jumped
	index := func(id string) int { return int(id[1] - '1') }
	began := time.Now()
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		harness.QuicklyStale(id, h)
		h.Steady = func() time.Duration { return time.Since(began) + time.Duration(skipped[index(id)].Load()) }
	}})
	leader := c.Leader()
	leader.Succeed("POST", "/v1/vector/v", `{"dim":2,"metric":"cosine"}`)
	for id, ttl := range map[string]int{"brief": 3600_000, "lasting": 36000_000} {
		leader.Succeed("PUT", fmt.Sprintf("/v1/state/%s?ttl_ms=%d", id, ttl), `{"value":1}`)
		leader.Succeed("PUT", fmt.Sprintf("/v1/doc/c/%s?ttl_ms=%d", id, ttl), `{"text":"word"}`)
		leader.Succeed("POST", "/v1/vector/v/upsert", fmt.Sprintf(`{"id":%q,"vector":[1,0],"ttl_ms":%d}`, id, ttl))
	}
	_, stale := c.CutOffFollower()
	skipped[index(stale.ID)].Store(int64(2 * time.Hour))
	defer stale.Stop() // Its clock would otherwise reach the other nodes.

	for _, path := range []string{"/v1/state/brief", "/v1/doc/c/brief", "/v1/vector/v/get?id=brief"} {
		if res := stale.Exchange("GET", path, ""); res.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %d %s", path, res.StatusCode, res.Text)
		}
	}
	for _, r := range [][3]string{
		{"GET", "/v1/state"}, {"GET", "/v1/state?prefix=docidx:"},
		{"POST", "/v1/state/batch_get", `{"keys":["brief","lasting"]}`},
		{"POST", "/v1/doc/c/find", `{}`}, {"POST", "/v1/doc/c/search", `{"text":"word"}`},
		{"GET", "/v1/vector/v/list"}, {"POST", "/v1/vector/v/find", `{}`},
		{"POST", "/v1/vector/v/search", `{"vector":[1,0],"k":5}`},
	} {
		if text := stale.Succeed(r[0], r[1], r[2]).Text; strings.Contains(text, "brief") || !strings.Contains(text, "lasting") {
			t.Errorf("%v returned %s", r, text)
		}
	}
	if _, _, err := stale.Node.Vectors.Get(c.Context(), "v", "brief", node.Read{Continues: true}); err != nil {
		t.Errorf("a list that began before the node was stale would omit a point: %v", err)
	}
	if view := stale.Succeed("GET", "/v1/stream?snapshot=1", "").Text; strings.Count(view, "brief") < 3 {
		t.Errorf("a live view lacks items that may have been renewed: %s", view)
	}
}

func TestStreamsLeaveStaleNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: harness.QuicklyStale})
	leader, followers := c.Roles()
	leader.Succeed("PUT", "/v1/doc/c/first", `{}`)
	before, err := followers[0].Open("GET", "/v1/stream?progress=1", "")
	c.Must(err)
	defer before.Body.Close()
	_, stale := c.CutOffFollower()
	if text, err := io.ReadAll(before.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a stream that was open before ended with %v: %s", err, text)
	}

	var streams sync.WaitGroup
	defer streams.Wait()
	for query, want := range map[string]string{
		"since=0": "first", "collection=c": "first", "snapshot=1": "caught_up", "since=now": "id: 1\n",
		"snapshot=1&collection=c&limit=1": "first", "collection=other": "",
		"since=9": "", "min_offset=9": "", "consistency=linearizable": "",
	} {
		streams.Go(func() {
			began := time.Now()
			res, err := stale.Open("GET", "/v1/stream?"+query, "")
			if err != nil {
				t.Error(err)
				return
			}
			defer res.Body.Close()
			text, err := io.ReadAll(res.Body)
			if !errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(string(text), want) ||
				!strings.HasSuffix(string(text), "retry: 1000\n\n") {
				t.Errorf("%s ended with %v: %q", query, err, text)
			}
			if open := time.Since(began); open < time.Second {
				t.Errorf("%s broke off after %v, which invites a tight loop", query, open)
			}
		})
	}
}

// TestStreamNowOnNodeThatIsBehind checks that since=now never starts among events that the node has yet to apply.
func TestStreamNowOnNodeThatIsBehind(t *testing.T) {
	t.Parallel()
	var gates sync.Map // maps the id of a node to a channel that its apply waits for
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		h.Failpoint = func(p failpoint.Point) error {
			if gate, ok := gates.Load(id); ok && p.Name == failpoint.BeforeApply {
				<-gate.(chan struct{})
			}
			return nil
		}
	}})
	leader, followers := c.Roles()
	m := followers[0]
	for _, query := range []string{"&min_offset=1", "&consistency=linearizable", ""} {
		gate := make(chan struct{})
		release := sync.OnceFunc(func() { close(gate) })
		defer release()
		if query == "" {
			m.Stop()
		}
		gates.Store(m.ID, gate)
		if query == "" {
			m.Restart()
		}
		written := leader.Succeed("PUT", "/v1/state/k", `{"value":1}`).Header.Get("Kiss-Offset")
		path := "/v1/stream?since=now" + query
		if res, err := m.Open("GET", path+"&wait_ms=50", ""); err != nil || res.StatusCode != 503 {
			t.Fatalf("%s on a node that is behind: %v, %v", path, res, err)
		} else {
			res.Body.Close()
		}
		if res, err := m.Open("GET", path+"&wait_ms=50", "", "Accept", "text/event-stream"); err == nil {
			res.Body.Close()
			t.Fatalf("%s: an EventSource got status %d", path, res.StatusCode)
		}
		release()
		res, err := m.Open("GET", path+"&wait_ms=60000", "")
		c.Must(err)
		first, _ := bufio.NewReader(res.Body).ReadString('\n')
		res.Body.Close()
		if res.Header.Get("Kiss-Offset") != written || first != "id: "+written+"\n" {
			t.Errorf("%s starts with %q and Kiss-Offset %s, want %s", path, first, res.Header.Get("Kiss-Offset"), written)
		}
	}
}

func TestRemovedNodeDropsEventSource(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, followers := c.Roles()
	m := followers[0]
	leader.Succeed("DELETE", "/v1/cluster/members/"+m.ID, "")
	m.SetRemoved(true)
	clienttest.WaitFor(t, "the node to learn of its removal", func() error {
		if m.Node.Members.Membership().Err() == nil {
			return errors.New("it is still a member")
		}
		return nil
	})
	if res := m.Exchange("GET", "/v1/stream", ""); res.StatusCode != 503 {
		t.Errorf("a program got %d %s", res.StatusCode, res.Text)
	}
	if res, err := m.Open("GET", "/v1/stream", "", "Accept", "text/event-stream"); err == nil {
		res.Body.Close()
		t.Errorf("an EventSource got status %d", res.StatusCode)
	}
}
