package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
)

// putAll writes keys in one transaction.
func (f *fixture) putAll(value string, keys ...string) {
	f.t.Helper()
	var operations []string
	for _, key := range keys {
		operations = append(operations, fmt.Sprintf(`{"op":"state.put","key":%q,"value":%q}`, key, value))
	}
	a := f.do("POST", "/v1/tx", `{"operations":[`+strings.Join(operations, ",")+`]}`, headers{"X-API-Key": signingKey})
	if a.status != 200 {
		f.t.Fatal(a.body)
	}
}

func TestProgressEndsTransactions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.Keepalive = signingKey, time.Hour })
	all := headers{"X-API-Key": signingKey}
	live := f.listen("/v1/stream?snapshot=1&key_prefix=a", all)
	live.want("snapshot", "caught_up:0")
	byToken := f.listen("/v1/stream?progress=1", headers{"Authorization": token(t, []string{"state/a*"}, nil, time.Hour)})
	byToken.want("hello", "caught_up")

	f.putAll("", "a1", "b", "a2", "b")
	for _, l := range []*eventReader{live, byToken} {
		l.want("state_updated:1", "state_updated:3")
		l.wantFrames("event: progress\nid: 4\ndata: {\"offset\":4}")
	}
	f.putAll("", "b", "b")  // The filter excludes this whole transaction.
	f.putAll("", "b", "a1") // The stream includes the last event of this transaction.
	f.putAll("", "a1", "b")
	f.putAll("", "a1")
	rest := []string{"state_updated:8", "state_updated:9", "progress:10", "state_updated:11"}
	live.want(rest...)
	byToken.want(rest...)

	for id, first := range map[string][]string{"1": {"state_updated:3", "progress:4"}, "3": {"progress:4"}, "4": nil} {
		f.listen("/v1/stream?snapshot=1&key_prefix=a&lastEventId="+id, all).want(append(first, rest...)...)
	}
	f.listen("/v1/stream?key_prefix=a&since=3", all).want("state_updated:8", "state_updated:9", "state_updated:11")
}

// TestProgressEndsTransactionsOnDisk checks that a progress event marks the end of each partly filtered
// transaction when a stream reads old events from disk. The transactions are so large that they span several
// blocks of the event files, and are read in several batches.
func TestProgressEndsTransactionsOnDisk(t *testing.T) {
	t.Parallel()
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{Ring: 7, SegmentBytes: 1 << 20, Retention: 8}})
	f := newFixtureOn(t, n, func(c *Config) { c.Keepalive = time.Hour })
	want := []string{"hello"}
	for i := range 20 {
		f.putAll(strings.Repeat("x", 30<<10), "a", "b", "b", "b", "b")
		want = append(want, fmt.Sprint("state_updated:", 5*i+1), fmt.Sprint("progress:", 5*i+5))
	}
	f.listen("/v1/stream?progress=1&key_prefix=a", nil).want(append(want, "caught_up")...)
}

func TestStreamOfTablesAndItems(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	all := headers{"X-API-Key": signingKey}
	streams := []*eventReader{
		f.listen("/v1/stream?snapshot=1&tables=hidden&collection=c&filter=%7B%22n%22:1%7D", all),
		f.listen("/v1/stream?snapshot=1&tables=hidden&key_prefix=doc:c:", all),
	}
	for _, l := range streams {
		l.want("snapshot", "caught_up:12")
	}
	f.do("POST", "/v1/sql/exec", `{"sql":"CREATE TABLE other (a)"}`, all)
	f.do("POST", "/v1/sql/exec", `{"sql":"INSERT INTO hidden VALUES (1)"}`, all)
	f.do("PUT", "/v1/doc/other/1", `{"n":1}`, all)
	f.do("PUT", "/v1/doc/c/1", `{"n":1}`, all)
	for _, l := range append(streams, f.listen("/v1/stream?since=12&tables=hidden&collection=c", all)) {
		l.want("sql_executed:14", "state_updated:16")
	}
	f.listen("/v1/stream?snapshot=1&tables=hidden&collection=c", all).want("snapshot", "state_updated", "caught_up:16")
}

func TestStreamOfForbiddenSelection(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	with := headers{"Authorization": token(t, []string{"doc/d", "vector/v"}, nil, time.Hour)}
	for _, query := range []string{"collection=hidden", "collection=hidden&snapshot=1", "tables=hidden", "collection=d&tables=hidden"} {
		f.do("GET", "/v1/stream?"+query, "", with).want(t, 403, "forbidden")
	}
	for _, name := range []string{"d", "v"} {
		f.listen("/v1/stream?snapshot=1&collection="+name, with).want("snapshot", "caught_up")
	}
}
