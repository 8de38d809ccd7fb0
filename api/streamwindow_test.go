package api

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// TestWindow checks the exact events of a live view that is limited to two documents.
func TestWindow(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	updated := func(offset int, id string, revision, n, position int) string {
		return fmt.Sprintf(`event: state_updated`+"\n"+`data: {"offset":%d,"ts_ms":...,"type":"state_updated","data":{"collection":"c","expires_at_ms":null,`+
			`"id":%q,"key":"doc:c:%s","revision":%d,"value":{"n":%d},"position":%d}}`, offset, id, id, revision, n, position)
	}
	deleted := func(offset int, id, reason string) string {
		return fmt.Sprintf(`event: state_deleted`+"\n"+`data: {"offset":%d,"ts_ms":...,"type":"state_deleted","data":{"collection":"c",`+
			`"id":%q,"key":"doc:c:%s","reason":%q}}`, offset, id, id, reason)
	}
	f.put("/v1/doc/c/a", `{"n":1}`)
	f.put("/v1/doc/c/b", `{"n":2}`)
	const view = "/v1/stream?snapshot=1&collection=c"
	l := f.listen(view+"&sort=-n&limit=2", nil)
	l.wantFrames("event: snapshot\nid:\ndata: {\"offset\":2}", updated(2, "b", 1, 2, 0), updated(2, "a", 1, 1, 1), "event: caught_up\nid: 2\ndata: {\"head\":2}")
	f.put("/v1/doc/c/c", `{"n":3}`)
	l.wantFrames(deleted(3, "a", "unmatched"), updated(3, "c", 1, 3, 0), "event: progress\nid: 3\ndata: {\"offset\":3}")
	f.put("/v1/doc/c/a", `{"n":0}`) // This document is not among the first two, so it causes no event.
	f.do("DELETE", "/v1/doc/c/c", "", nil)
	l.wantFrames(deleted(5, "c", "explicit"), updated(5, "a", 2, 0, 1), "event: progress\nid: 5\ndata: {\"offset\":5}")

	for _, query := range []string{"&limit=1", "&limit=1&sort=n", "&limit=1&sort=" + url.QueryEscape(`["n"]`), "&limit=1&sort=x,+n"} {
		resumed := f.listen(view+query, headers{"Last-Event-ID": "5"})
		resumed.want("snapshot")
		if frame := resumed.frame(); !strings.Contains(frame, `"id":"a"`) {
			t.Errorf("%s begins with %s", query, frame)
		} else {
			f.isRecord(frame)
		}
		resumed.want("caught_up:5")
	}

	f.post("/v1/vector/v", `{"dim":1,"metric":"dot"}`)
	f.post("/v1/vector/v/add", `{"id":"p","vector":[1]}`)
	for path, cause := range map[string]string{
		"/v1/stream?collection=c&sort=n&limit=1":     "need snapshot=1",
		"/v1/stream?snapshot=1&limit=1":              "and collection",
		"/v1/stream?snapshot=1&collection=v&limit=1": "only vectors",
		view + "&sort=n":                             "needs limit",
		view + "&limit=0":                            "from 1 to 100",
		view + "&limit=101":                          "MAX_DOC_FIND",
		view + "&limit=x":                            "whole number",
		view + "&limit=1&sort=":                      "empty field",
		view + "&limit=1&sort=[1]":                   "JSON array",
		view + "&limit=1&sort=-$score":               "cannot sort by $score",
		view + "&limit=1&types=state_updated":        "no types",
	} {
		a := f.get(path)
		a.want(t, 400, "invalid_argument")
		a.contains(t, cause)
	}
	if got := f.listen("/v1/stream?limit=1", nil).header.Get("Kiss-Ignored"); got != "limit" {
		t.Errorf("a plain stream ignores %q", got)
	}
}

// TestWindowUnderRules checks that documents which the token may not read do not count toward the limit of
// a live view.
func TestWindowUnderRules(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = signingKey })
	put := func(id, owner string) {
		f.do("PUT", "/v1/doc/c/"+id, `{"owner":"`+owner+`"}`, headers{"X-API-Key": signingKey})
	}
	put("a", "bob")
	put("c", "ann")
	put("d", "bob")
	put("e", "ann")
	view := &windowCopy{events: f.listen("/v1/stream?snapshot=1&collection=c&limit=1", ruled(t, nil, `doc/c read {"owner":"ann"}`))}
	want := func(row string) {
		t.Helper()
		if view.next(); !slices.Equal(view.rows, []string{row}) {
			t.Fatalf("the view has %v, want %s", view.rows, row)
		}
	}
	want("c@1")
	put("b", "bob")
	put("c", "bob")
	want("e@1")
	put("a", "ann")
	want("a@2")
}

// TestWindowFindsRarely checks that a live view with a limit queries the store only when a document leaves the
// view and must be replaced. To detect a query, the test makes all writes first, and then passes their events
// to the view one by one. A query makes the view's offset jump to the store's latest offset.
func TestWindowFindsRarely(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/b", `{}`)
	selection, err := event.ParseFilter(event.Params{Collection: []string{"c"}})
	if err != nil {
		t.Fatal(err)
	}
	anyone := node.StreamReader{Sees: bearer{}.mayReadEvent, Pacer: event.Unpaced{}}
	snapshot, err := f.node.StreamSnapshot(t.Context(), &selection, nil, anyone)
	if err != nil {
		t.Fatal(err)
	}
	w, _, err := snapshot.Window(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	f.put("/v1/doc/c/c", `{}`)             // Offset 2: document "c" sorts beyond the view's limit.
	f.put("/v1/doc/c/a", `{}`)             // Offset 3: document "a" enters the view.
	f.do("DELETE", "/v1/doc/c/a", "", nil) // Offset 4: "a" leaves, so the view queries the store for a replacement.
	f.do("DELETE", "/v1/doc/c/b", "", nil) // Offset 5: the query for offset 4 already sees this delete.
	cursor := f.node.Events().Cursor(1)
	for _, want := range []struct {
		offset  uint64
		changed bool
	}{{2, false}, {3, true}, {5, true}, {5, false}} {
		batch, err := cursor.Next(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if group, err := w.Advance(t.Context(), batch); err != nil || w.Offset() != want.offset || (group != nil) != want.changed {
			t.Errorf("after event %d the window is at %d with %+v, %v", batch.Last, w.Offset(), group, err)
		}
	}
}

// windowCopy reconstructs the documents of a sorted and limited live view from its events, as a client
// would.
type windowCopy struct {
	events *eventReader
	rows   []string // the documents in order, each as "id@revision"
}

// next applies the next snapshot or group of changes, and returns its offset.
func (c *windowCopy) next() uint64 {
	t := c.events.f.t
	var placed []func()
	for {
		frame := c.events.frame()
		var e struct {
			Offset, Head uint64
			Type         string
			Data         struct {
				ID                 string
				Revision, Position int
			}
		}
		if _, data, ok := strings.Cut(frame, "data: "); !ok || json.Unmarshal([]byte(data), &e) != nil {
			continue // Skip keepalives.
		}
		row := fmt.Sprint(e.Data.ID, "@", e.Data.Revision)
		i := slices.IndexFunc(c.rows, func(r string) bool { return strings.HasPrefix(r, e.Data.ID+"@") })
		switch {
		case strings.HasPrefix(frame, "event: snapshot"):
			c.rows = nil
			continue
		case e.Type == "":
			for _, insert := range placed {
				insert()
			}
			return e.Offset + e.Head
		case e.Type == "state_deleted" && i < 0, e.Type == "state_updated" && slices.Contains(c.rows, row):
			t.Fatalf("needless for %v: %s", c.rows, frame)
		case e.Type == "state_updated":
			placed = append(placed, func() { c.rows = slices.Insert(c.rows, e.Data.Position, row) })
		}
		if i >= 0 {
			c.rows = slices.Delete(c.rows, i, i+1)
		}
	}
}

// TestWindowEqualsFind checks that a live view with a sort order and a limit holds the same documents as a
// find request returns at the same offset.
func TestWindowEqualsFind(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, openNode(t, 8), nil) // Dropping the collection overflows this small event buffer.
	const where = `{"k":{"$gt":0}}`
	random := rand.New(rand.NewPCG(1, 2))
	operation := func() string {
		id := random.IntN(24)
		if random.IntN(4) == 0 {
			return fmt.Sprintf(`{"op":"doc.delete","collection":"c","id":"%d"}`, id)
		}
		return fmt.Sprintf(`{"op":"doc.put","collection":"c","id":"%d","doc":{"k":%d,"n":%s}}`, id, random.IntN(5),
			[]string{"1", "2", "2.0", "3", `"a"`, "null", "[]"}[random.IntN(7)])
	}
	view := &windowCopy{events: f.listen("/v1/stream?snapshot=1&collection=c&sort=-n,k&limit=4&filter="+url.QueryEscape(where), nil)}
	view.next()
	found := map[uint64][]string{} // the result of the find at each offset that the view may report
	find := func() (offset uint64) {
		a := f.post("/v1/doc/c/find", `{"sort":["-n","k"],"limit":4,"filter":`+where+`}`)
		var page struct {
			Documents []struct {
				ID       string
				Revision int
			}
		}
		if err := json.Unmarshal([]byte(a.body), &page); err != nil {
			t.Fatal(err)
		}
		offset, _ = strconv.ParseUint(a.header.Get("Kiss-Offset"), 10, 64)
		found[offset] = []string{}
		for _, d := range page.Documents {
			found[offset] = append(found[offset], fmt.Sprint(d.ID, "@", d.Revision))
		}
		return offset
	}
	for round := range 100 {
		var head uint64
		for range 1 + random.IntN(3) {
			if round%40 == 39 {
				f.do("DELETE", "/v1/doc/c", "", nil)
			} else {
				f.post("/v1/tx", `{"operations":[`+operation()+","+operation()+`]}`)
			}
			head = find()
		}
		for !slices.Equal(view.rows, found[head]) {
			offset := view.next()
			if want, ok := found[offset]; !ok || !slices.Equal(view.rows, want) {
				t.Fatalf("at offset %d the view has %v, find has %v", offset, view.rows, want)
			}
		}
	}

	f.put("/v1/doc/c/brief?ttl_ms=1", `{"k":1,"n":{}}`)
	testenv.Until(t, func() bool { return f.get("/v1/doc/c/brief").status == 404 })
	f.put("/v1/doc/c/last", `{"k":1,"n":{}}`)
	for want := found[find()]; !slices.Equal(view.rows, want); {
		view.next()
	}
}
