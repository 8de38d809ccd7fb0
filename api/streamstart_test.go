package api

import (
	"strings"
	"testing"
)

// wantPosition checks that the next frame is an id without an event.
func (l *eventReader) wantPosition(id string) {
	l.f.t.Helper()
	if got, want := l.frame(), "id: "+id+"\n\n"; got != want {
		l.f.t.Fatalf("got %q, want %q", got, want)
	}
}

// listenNow opens a stream whose path has since=now, and skips the first frame, which holds only the
// starting offset.
func (f *fixture) listenNow(path string, with headers) *eventReader {
	f.t.Helper()
	l := f.listen(path, with)
	l.wantPosition(l.header.Get("Kiss-Offset"))
	return l
}

func TestStreamNowSendsItsPosition(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, id := range []string{"0", "1"} {
		f.listen("/v1/stream?since=now&progress=1", nil).want("hello:"+id, "caught_up")
		f.listen("/v1/stream?since=now", nil).wantPosition(id)
		f.listen("/v1/events?since=now&min_offset="+id, nil).wantPosition(id)

		javascript := f.listen("/v1/stream?strict=1&since=now&progress=1", nil)
		javascript.wantPosition(id)
		if got := javascript.frame(); !strings.HasPrefix(got, "event: hello\ndata: ") {
			t.Errorf("released JavaScript clients would yield %q", got)
		}
		f.put("/v1/state/k", `{"value":1}`)
	}
	f.listen("/v1/stream?since=now", headers{"Last-Event-ID": "0"}).want("state_updated:1")
}

// TestStreamNowInFirefox checks that only an EventSource in Firefox gets its position with an event.
func TestStreamNowInFirefox(t *testing.T) {
	t.Parallel()
	const (
		firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
		other   = "Mozilla/5.0 (Windows NT 10.0) WindowsPowerShell/5.1"
		path    = "/v1/stream?since=now"
	)
	f := newFixture(t, nil)
	eventSource := headers{"User-Agent": firefox, "Accept": "text/event-stream"}
	f.listen(path, eventSource).want("start:0")
	f.listen(path+"&progress=1", eventSource).want("hello:0")
	resumed := headers{"User-Agent": firefox, "Accept": "text/event-stream", "Last-Event-ID": "0"}
	if got := f.listen(path, resumed).frame(); got != ": open\n\n" {
		t.Errorf("a resumed stream starts with %q, want a comment", got)
	}
	f.listen(path, headers{"User-Agent": firefox}).wantPosition("0")
	f.listen(path, headers{"User-Agent": other, "Accept": "text/event-stream"}).wantPosition("0")
}

func TestStreamNowWithUnknownOffset(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const path = "/v1/stream?since=now&min_offset=9"
	f.get(path+"&wait_ms=1").contains(t, "stale_read")
	// A client library learns from "hello" that its offset belongs to another cluster. The stream must not wait for
	// that offset, because it would skip the events in the meantime.
	f.listen(path+"&progress=1&wait_ms=30000", nil).want("hello:0", "caught_up")
	f.listen(path, headers{"Kiss-Cluster": strings.Repeat("a", 32)}).wantPosition("0")
}

func TestStreamFromAnotherCluster(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, openNode(t, 4), nil)
	for range 5 {
		f.put("/v1/doc/c/1", `{}`)
	}
	own := headers{"Kiss-Cluster": f.get("/v1/doc/c/1").header.Get("Kiss-Cluster")}
	other := headers{"Kiss-Cluster": strings.Repeat("a", 32)}
	const gap = "event: gap\nid: 1\n" + `data: {"from_offset":1,"to_offset":1,"dropped":1,"reason":"other_cluster"}` + "\n\n"
	for _, query := range []string{"since=3", "since=0", "since=5", "since=now&lastEventId=3", "since=99&min_offset=99"} {
		l := f.listen("/v1/stream?"+query, other)
		if got := l.frame(); got != gap {
			t.Fatalf("%s: got %q, want %q", query, got, gap)
		}
		l.want("state_updated:2")
	}
	for _, query := range []string{"lastEventId=3", "lastEventId=99&min_offset=99", "lastEventId=3&limit=1"} {
		f.listen("/v1/stream?snapshot=1&collection=c&"+query, other).want("snapshot", "state_updated", "caught_up:5")
	}
	f.listen("/v1/stream?since=3", own).want("state_updated:4")
	f.listen("/v1/stream?snapshot=1&lastEventId=3", own).want("state_updated:4")

	// With since=oldest or since=now, the client supplies no offset, so naming another cluster must not
	// cause a gap event.
	f.listen("/v1/stream?since=oldest", other).want("state_updated:2")
	f.listen("/v1/stream?since=now&progress=1", other).want("hello:5", "caught_up")
}
