package api

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

// wantFrames checks the exact bytes of the next frames. "..." matches any timestamp.
func (l *eventReader) wantFrames(frames ...string) {
	l.f.t.Helper()
	for _, want := range frames {
		got := l.frame()
		if before, rest, ok := strings.Cut(got, `"ts_ms":`); ok {
			_, after, _ := strings.Cut(rest, ",")
			got = before + `"ts_ms":...,` + after
		}
		if got != want+"\n\n" {
			l.f.t.Fatalf("got  %q\nwant %q", got, want+"\n\n")
		}
	}
}

// TestStreamSnapshot checks the exact bytes of the snapshot that a stream with snapshot=1 begins with, and
// of the events that follow it.
func TestStreamSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/state/a", `{"value":1}`)
	f.put("/v1/state/gone", `{"value":1}`)
	f.do("DELETE", "/v1/state/gone", "", nil)
	f.put("/v1/state/a", `{"value":{"x":2}}`)
	f.post("/v1/vector/v", `{"dim":2,"metric":"dot"}`)
	f.post("/v1/vector/v/add", `{"id":"p","vector":[1,2.5],"meta":{"k":1}}`)
	l := f.listen("/v1/stream?snapshot=1", nil)
	l.wantFrames("event: snapshot\nid:\ndata: {\"offset\":6}",
		"event: state_updated\ndata: {\"offset\":6,\"ts_ms\":...,\"type\":\"state_updated\",\"data\":{\"expires_at_ms\":null,\"key\":\"a\",\"revision\":2,\"value\":{\"x\":2}}}",
		"event: vector_collection_created\ndata: {\"offset\":6,\"ts_ms\":...,\"type\":\"vector_collection_created\",\"data\":{\"collection\":\"v\",\"dim\":2,\"metric\":\"dot\"}}",
		"event: vector_upserted\ndata: {\"offset\":6,\"ts_ms\":...,\"type\":\"vector_upserted\",\"data\":{\"collection\":\"v\",\"id\":\"p\",\"meta\":{\"k\":1},\"vector\":[1,2.5]}}",
		"event: caught_up\nid: 6\ndata: {\"head\":6}")
	f.put("/v1/state/a", `{"value":3}`)
	l.want("state_updated:7")
	f.listen("/v1/stream?snapshot=1", headers{"Last-Event-ID": "6"}).want("state_updated:7")
	f.listen("/v1/stream?snapshot=1&progress=1", nil).want("hello", "snapshot", "state_updated", "vector_collection_created", "vector_upserted", "caught_up:7")
	f.listen("/v1/stream?snapshot=1&types=vector_added,state_deleted", nil).want("snapshot", "vector_added", "caught_up:7")
	f.get("/v1/stream?snapshot=1&since=3").want(t, 400, "invalid_argument")
	f.get("/v1/stream?snapshot=yes").want(t, 400, "invalid_argument")
}

// TestStreamSnapshotInsteadOfGap checks that a live view gets a new snapshot when it resumes from an offset
// that is no longer retained or never existed.
func TestStreamSnapshotInsteadOfGap(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, openNode(t, 4), nil)
	for range 10 {
		f.put("/v1/state/k", `{"value":1}`)
	}
	for _, id := range []string{"2", "5000"} {
		l := f.listen("/v1/stream?snapshot=1&key_prefix=k", headers{"Last-Event-ID": id})
		l.want("snapshot", "state_updated", "caught_up:10")
		l.close()
	}
	f.listen("/v1/stream?snapshot=1", headers{"Last-Event-ID": "8"}).want("state_updated:9", "state_updated:10")
}

// TestStreamFilter checks a stream whose filter selects documents by content and vectors by metadata.
func TestStreamFilter(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.post("/v1/vector/c", `{"dim":1,"metric":"dot"}`)                            // offset 1
	f.put("/v1/doc/c/open", `{"state":"open"}`)                                   // offset 2
	f.put("/v1/doc/c/done", `{"state":"done"}`)                                   // offset 3
	f.post("/v1/vector/c/add", `{"id":"v","vector":[1],"meta":{"state":"open"}}`) // offset 4
	query := "&collection=c&filter=" + url.QueryEscape(`{"state": "open"}`)
	l := f.listen("/v1/stream?snapshot=1"+query, nil)
	l.want("snapshot", "state_updated", "vector_collection_created", "vector_upserted", "caught_up:4")
	f.put("/v1/doc/c/done", `{"state":"dead"}`)             // offset 5, outside the filter before and after
	f.put("/v1/doc/c/open", `{"state":"done"}`)             // offset 6
	f.post("/v1/vector/c/update", `{"id":"v","meta":null}`) // offset 7
	f.do("DELETE", "/v1/doc/c/open", "", nil)               // offset 8
	f.put("/v1/doc/c/done", `{"state":"open"}`)             // offset 9
	f.post("/v1/vector/c/delete", `{"id":"v"}`)             // offset 10
	f.do("DELETE", "/v1/doc/c/done", "", nil)               // offset 11
	f.do("DELETE", "/v1/vector/c", "", nil)                 // offset 12
	unmatched := []string{
		"event: state_deleted\nid: 6\ndata: {\"offset\":6,\"ts_ms\":...,\"type\":\"state_deleted\",\"data\":{\"collection\":\"c\",\"id\":\"open\",\"key\":\"doc:c:open\",\"reason\":\"unmatched\"}}",
		"event: vector_deleted\nid: 7\ndata: {\"offset\":7,\"ts_ms\":...,\"type\":\"vector_deleted\",\"data\":{\"collection\":\"c\",\"id\":\"v\",\"reason\":\"unmatched\"}}",
	}
	l.wantFrames(unmatched...)
	l.want("state_updated:9", "state_deleted:11", "vector_collection_deleted:12")
	l = f.listen("/v1/stream?since=4"+query, nil)
	l.wantFrames(unmatched...)
	l.want("state_updated:9")
	f.listen("/v1/stream?since=4&types=state_updated"+query, nil).want("state_updated:9")
	f.listen("/v1/stream?since=4&types=state_updated&collection=c&filter="+url.QueryEscape(`{"$text":"ÓPEN"}`), nil).want("state_updated:9")
	f.listen("/v1/stream?since=4&collection=c&filters=%7B%7D", nil).want("state_updated:5")
	for _, bad := range []string{"filter={}", "collection=c&filter=", "collection=c&filter=1", "collection=c&filter={", "collection=c&filter={\"$x\":1}",
		"collection=c&filter={}&filters={\"a\":1}"} {
		f.get("/v1/stream?"+strings.ReplaceAll(bad, `"`, "%22")).want(t, 400, "invalid_argument")
	}
}

// TestTokenOnSnapshots checks that the snapshot of a live view contains only the items that the token may
// read.
func TestTokenOnSnapshots(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	for _, test := range []struct {
		patterns []string
		query    string
		hidden   bool
	}{{[]string{"*"}, "", true}, {shownOnly, "", false}, {shownOnly, "&key_prefix=hidden", false}, {shownOnly, "&collection=shown&filter={}", false}} {
		l := f.listen("/v1/stream?snapshot=1"+test.query, headers{"Authorization": token(t, test.patterns, nil, time.Hour)})
		text := ""
		for !strings.Contains(text, "event: caught_up\n") {
			text += l.frame()
		}
		l.close()
		if strings.Contains(text, "hidden") != test.hidden || test.query == "" && !strings.Contains(text, "shown") {
			t.Errorf("%v %s: %s", test.patterns, test.query, text)
		}
	}
}

// TestStreamOfTables checks that a stream with the "tables" parameter delivers only the changes to the
// named SQL tables, with the keys of the changed rows.
func TestStreamOfTables(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, openNodeWith(t, node.Config{Events: event.Config{BufferSize: 100}, SQL: sqlite.Config{Open: true}}), nil)
	exec := func(sql string) { f.post("/v1/sql/exec", `{"sql":"`+sql+`"}`) }
	exec("CREATE TABLE a(x)") // offset 1
	exec("CREATE TABLE b(k PRIMARY KEY) WITHOUT ROWID")
	l := f.listen("/v1/stream?snapshot=1&tables=A,%20none", nil)
	l.want("snapshot", "caught_up:2")
	exec("INSERT INTO b VALUES (1)")
	exec("INSERT INTO a VALUES (1), (2)")
	f.put("/v1/state/k", `{"value":1}`)
	f.post("/v1/tx", `{"operations":[{"op":"sql.exec","sql":"INSERT INTO b VALUES (2)"},{"op":"sql.exec","sql":"DELETE FROM a"}]}`)
	for _, want := range []string{
		`"data":{"changes":[{"key":{"rowid":1},"op":"insert","rowid":1,"table":"a"},{"key":{"rowid":2},"op":"insert","rowid":2,"table":"a"}],"rows_affected":2,"statements":1,"tables":["a"]}}`,
		`"data":{"changes":[{"key":{"rowid":1},"op":"delete","rowid":1,"table":"a"},{"key":{"rowid":2},"op":"delete","rowid":2,"table":"a"}],"rows_affected":2,"statements":1,"tables":["a"]}}`,
	} {
		got := l.frame()
		f.isRecord(got)
		if !strings.HasSuffix(got, want+"\n\n") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	other := f.listen("/v1/stream?tables=b", nil).frame()
	f.isRecord(other)
	if !strings.Contains(other, `{"key":{"k":1},"op":"insert","rowid":null,"table":"b"}`) {
		t.Error(other)
	}
	f.get("/v1/stream?tables=,").want(t, 400, "invalid_argument")
}

// TestStreamOfText checks a stream whose filter selects documents by the words that they contain.
func TestStreamOfText(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1", `{"title":"Mañana es otro día"}`)
	f.put("/v1/doc/c/2", `{"title":"hoy"}`)
	l := f.listen("/v1/stream?snapshot=1&collection=c&filter="+url.QueryEscape(`{"$text":"manana"}`), nil)
	l.want("snapshot", "state_updated", "caught_up:2")
	f.put("/v1/doc/c/2", `{"title":"no, mañana"}`)
	f.put("/v1/doc/c/1", `{"title":"hoy"}`)
	l.want("state_updated:3", "state_deleted:4")
}

// TestLiveViewBeyondTheLimitOfWork checks that a live view whose filter is too expensive gets a 400. If it
// failed after a 200, its client would reconnect forever.
func TestLiveViewBeyondTheLimitOfWork(t *testing.T) {
	if testing.Short() {
		t.Skip("the limit takes minutes to reach with the race detector")
	}
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.MaxJSONBytes = signingKey, 1<<20 })
	f.must("PUT", "/v1/doc/c/large", `{"a":[`+strings.Repeat("1,", 400_000)+`1]}`)
	containsAny := `{"$or":[` + strings.Repeat(`{"a":{"$contains":"x"}},`, 100) + `{"n":0}]}`
	view := "/v1/stream?snapshot=1&collection=c&filter=" + url.QueryEscape(containsAny)
	bearer := tokenOf(t, "ann", access.Rate{Requests: 1e6})
	for _, path := range []string{view, view + "&sort=n&limit=5", view + "&lastEventId=1"} {
		a := f.do("GET", path, "", headers{"X-API-Key": signingKey})
		a.want(t, 400, "invalid_argument")
		a.contains(t, `250 million steps of work on one item, at \"large\"`)
	}
	f.do("GET", view, "", bearer).want(t, 400, "invalid_argument")
	f.must("DELETE", "/v1/doc/c/large", "")
	// Switch to another token, because the first token may still be throttled for its expensive filter.
	bearer = tokenOf(t, "bob", access.Rate{Requests: 1e6})
	for l := f.listen(view, bearer); !strings.Contains(l.frame(), "caught_up"); {
	}
}
