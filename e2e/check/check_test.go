package check

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// stream is a valid stream: two writes of a key, a transaction of a document, a vector and a
// row, and a key that expires.
const stream = `{"offset":1,"ts_ms":1000,"type":"state_updated","data":{"expires_at_ms":null,"key":"k","revision":1,"value":"a"}}
{"offset":2,"ts_ms":1010,"type":"state_updated","data":{"expires_at_ms":null,"key":"k","revision":2,"value":"b"}}
{"offset":3,"ts_ms":1020,"tx":[3,5],"type":"state_updated","data":{"collection":"c","expires_at_ms":null,"id":"d","key":"doc:c:d","revision":1,"value":{"v":"c"}}}
{"offset":4,"ts_ms":1020,"tx":[3,5],"type":"vector_upserted","data":{"collection":"p","id":"1","meta":{"v":"c"},"vector":[1]}}
{"offset":5,"ts_ms":1020,"tx":[3,5],"type":"sql_executed","data":{"rows_affected":1,"statements":1}}
{"offset":6,"ts_ms":1030,"type":"state_updated","data":{"expires_at_ms":1040,"key":"t","revision":1,"value":"e"}}
{"offset":7,"ts_ms":1040,"type":"state_deleted","data":{"key":"t","reason":"ttl"}}
{"offset":8,"ts_ms":1050,"type":"state_deleted","data":{"collection":"c","id":"d","key":"doc:c:d","reason":"explicit"}}
{"offset":9,"ts_ms":1060,"type":"vector_upserted","data":{"collection":"p","expires_at_ms":1070,"id":"2","meta":{"v":"g"},"vector":[1]}}
{"offset":10,"ts_ms":1065,"type":"vector_deleted","data":{"collection":"p","id":"1"}}
{"offset":11,"ts_ms":1070,"type":"vector_deleted","data":{"collection":"p","id":"2","reason":"ttl"}}`

func events(t *testing.T, text string) []Event {
	t.Helper()
	var frames strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		fmt.Fprintf(&frames, "event: x\nid: 1\ndata: %s\n\n", line)
	}
	parsed, err := Parse(frames.String())
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func revision(n uint64) *uint64 { return &n }

// history returns a history that is consistent with stream.
func history() []Op {
	ms := time.Millisecond
	tx := []Write{{Name: "doc:c:d", Value: `{"v":"c"}`}, {Name: VectorName("p", "1"), Value: `{"v":"c"}`}, {Name: SQLRows, Value: "c"}}
	return []Op{
		{Call: 1 * ms, End: 2 * ms, Outcome: Done, Offset: 1, Writes: []Write{{Name: "k", Value: `"a"`, Revision: 1}}},
		{Call: 3 * ms, End: 4 * ms, Outcome: Done, Offset: 1, Read: &Read{Name: "k", Latest: true, Saw: Store{"k": {Value: `"a"`, Revision: 1}}}},
		{Call: 5 * ms, End: 6 * ms, Outcome: Unknown, Writes: []Write{{Name: "k", Value: `"b"`}}},
		{Call: 7 * ms, End: 8 * ms, Outcome: Refused, Offset: 2, Writes: []Write{{Name: "k", Value: `"x"`, IfRevision: revision(1)}}},
		{Call: 9 * ms, End: 10 * ms, Outcome: Done, Offset: 5, Writes: tx},
		{Call: 11 * ms, End: 12 * ms, Outcome: Done, Offset: 5, Read: &Read{Name: SQLRows, AtLeast: 5, Saw: Store{SQLRows: {Value: "1"}}}},
		{Call: 11 * ms, End: 12 * ms, Outcome: Done, Offset: 5, Read: &Read{Prefix: "doc:", Contains: `"c"`, Saw: Store{"doc:c:d": {Value: `{"v":"c"}`, Revision: 1}}}},
		{Call: 13 * ms, End: 14 * ms, Outcome: Done, Offset: 6, Writes: []Write{{Name: "t", Value: `"e"`, TTL: 10 * ms}}},
		{Call: 15 * ms, End: 16 * ms, Outcome: Never, Writes: []Write{{Name: "k", Value: `"y"`}}},
		{Call: 17 * ms, End: 18 * ms, Outcome: Done, Offset: 8, Clear: &Clear{Prefix: "doc:c:", Contains: `"c"`, Deleted: 1}},
		{Call: 19 * ms, End: 20 * ms, Outcome: Refused, Offset: 8, Writes: []Write{{Name: "doc:c:d", Value: `{"v":"f"}`, Patch: true}}},
		{Call: 21 * ms, End: 22 * ms, Outcome: Done, Offset: 9, Writes: []Write{{Name: VectorName("p", "2"), Value: `{"v":"g"}`, TTL: 10 * ms}}},
		{Call: 23 * ms, End: 24 * ms, Outcome: Done, Offset: 9, Read: &Read{Prefix: VectorName("p", ""), Saw: Store{VectorName("p", "1"): {Value: `{"v":"c"}`}, VectorName("p", "2"): {Value: `{"v":"g"}`}}}},
		{Call: 25 * ms, End: 26 * ms, Outcome: Done, Offset: 10, Clear: &Clear{Prefix: VectorName("p", ""), Contains: `"c"`, Deleted: 1}},
	}
}

func violations(ops []Op, stream []Event) []string {
	var names []string
	for _, v := range append(Check(time.UnixMilli(1000), ops, stream), Serializable(ops, stream)) {
		if v.Violated > 0 {
			names = append(names, v.String())
		}
	}
	return names
}

func TestGoodHistory(t *testing.T) {
	for _, v := range Check(time.UnixMilli(1000), history(), events(t, stream)) {
		if v.Violated > 0 || v.Checked == 0 {
			t.Error(v)
		}
	}
}

// TestBadHistories alters the responses in a valid history so that no correct store could have sent them,
// and checks that each alteration is reported.
func TestBadHistories(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(ops []Op)
		want   string // part of the expected violation
	}{
		"an acknowledged write is lost":           {func(ops []Op) { ops[0].Writes[0].Value = `"z"` }, "is lost"},
		"an acknowledged write is past the end":   {func(ops []Op) { ops[0].Offset = 99 }, "is lost"},
		"a write answers another revision":        {func(ops []Op) { ops[0].Writes[0].Revision = 7 }, "is lost"},
		"a write that was refused happened":       {func(ops []Op) { ops[0].Outcome = Refused }, "happened"},
		"a write that never happened happened":    {func(ops []Op) { ops[2].Outcome = Never }, "happened"},
		"a write of nobody":                       {func(ops []Op) { ops[2].Writes[0].Value = `"z"` }, "nobody wrote"},
		"a transaction in part":                   {func(ops []Op) { ops[4].Outcome, ops[4].Writes[0].Value = Unknown, `{"v":"z"}` }, "in part"},
		"a stale linearizable read":               {func(ops []Op) { ops[1].Call, ops[1].End = time.Second, time.Second }, "is older than"},
		"a read behind its session":               {func(ops []Op) { ops[5].Read.AtLeast = 6 }, "older than the client wants"},
		"a write before one that was answered":    {func(ops []Op) { ops[0].Call, ops[0].End = time.Second, time.Second }, "is before"},
		"an unknown write before its call":        {func(ops []Op) { ops[2].Call, ops[2].End = time.Second, time.Second }, "is before"},
		"a read of another value":                 {func(ops []Op) { ops[1].Read.Saw["k"] = Item{Value: `"b"`, Revision: 1} }, "was shown as"},
		"a delete by a filter that misses one":    {func(ops []Op) { ops[9].Offset, ops[9].Clear.Deleted = 7, 0 }, "was shown as"},
		"a delete by a filter of something else":  {func(ops []Op) { ops[9].Clear.Contains = `"x"` }, "is not there"},
		"a delete by a filter that tells more":    {func(ops []Op) { ops[9].Clear.Deleted = 2 }, "1 of its events"},
		"a patch of what was there is refused":    {func(ops []Op) { ops[10].Offset = 7 }, "its condition held"},
		"a read that misses something":            {func(ops []Op) { delete(ops[6].Read.Saw, "doc:c:d") }, "was shown as"},
		"a read of something else":                {func(ops []Op) { ops[6].Read.Saw["doc:c:e"] = Item{} }, "is not there"},
		"a read inside a transaction":             {func(ops []Op) { ops[1].Offset = 3 }, "inside the transaction"},
		"a read of what will be":                  {func(ops []Op) { ops[1].Offset = 99 }, "ahead of the stream"},
		"a condition that held and was refused":   {func(ops []Op) { ops[3].Writes[0].IfRevision = revision(2) }, "its condition held"},
		"a delete of what was there found nobody": {func(ops []Op) { ops[3].Writes[0] = Write{Name: "k"} }, "its condition held"},
	} {
		t.Run(name, func(t *testing.T) {
			ops := history()
			tt.change(ops)
			if got := strings.Join(violations(ops, events(t, stream)), "\n"); !strings.Contains(got, tt.want) {
				t.Errorf("the checkers say %q, which has no %q", got, tt.want)
			}
		})
	}
}

// TestBadStreams alters a valid stream so that it violates an invariant, and checks that each violation is
// reported.
func TestBadStreams(t *testing.T) {
	for name, tt := range map[string]struct{ old, new, want string }{
		"a hole":                       {`"offset":2`, `"offset":3`, "is due"},
		"time goes back":               {`"ts_ms":1010`, `"ts_ms":10`, "time goes back"},
		"an hour late":                 {`"ts_ms":10`, `"ts_ms":3610`, "happened at"},
		"a transaction is cut":         {`"offset":5,"ts_ms":1020,"tx":[3,5]`, `"offset":5,"ts_ms":1020`, "is cut"},
		"a revision twice":             {`"revision":2`, `"revision":1`, "revision 1 of k after 1"},
		"early expiry":                 {`"expires_at_ms":1040`, `"expires_at_ms":1041`, "before its time"},
		"a delete of nothing":          {`"key":"t","reason"`, `"key":"u","reason"`, "was not there"},
		"a write that happens twice":   {`"key":"t","revision":1,"value":"e"`, `"key":"k","revision":3,"value":"a"`, "happened at [1 6]"},
		"a transaction without a mark": {`"tx":[3,5],`, ``, "its events are of"},
	} {
		t.Run(name, func(t *testing.T) {
			bad := strings.ReplaceAll(stream, tt.old, tt.new)
			if got := strings.Join(violations(history(), events(t, bad)), "\n"); bad == stream || !strings.Contains(got, tt.want) {
				t.Errorf("the checkers say %q, which has no %q", got, tt.want)
			}
		})
	}
}

func TestRows(t *testing.T) {
	ops := history()
	for _, tt := range []struct {
		rows     []string
		outcome  Outcome
		violated bool
	}{
		{[]string{"c"}, Done, false},
		{nil, Done, true},
		{[]string{"c", "c"}, Done, true},
		{[]string{"c", "z"}, Done, true},
		{nil, Unknown, false},
		{[]string{"c"}, Unknown, false},
		{[]string{"c"}, Refused, true},
		{[]string{"c"}, Never, true},
	} {
		changed := slices.Clone(ops)
		changed[4].Outcome = tt.outcome
		if v := Rows(changed, tt.rows); v.Violated > 0 != tt.violated {
			t.Errorf("%v of a write that is %s: %v", tt.rows, tt.outcome, v)
		}
	}
}

// TestHistoryIsKept checks that a history that was saved as JSON can be checked again.
func TestHistoryIsKept(t *testing.T) {
	text, err := json.Marshal(history())
	if err != nil {
		t.Fatal(err)
	}
	var ops []Op
	if err := json.Unmarshal(text, &ops); err != nil {
		t.Fatal(err)
	}
	if got := violations(ops, events(t, stream)); len(got) > 0 {
		t.Error(got)
	}
}

// TestJoin checks that, after a restore to offset 5, the history continues at new offsets, and the
// responses about offsets 6 and 7 are disregarded.
func TestJoin(t *testing.T) {
	const begin = 1000
	all := events(t, stream)
	later := slices.Clone(all[5:])
	for i := range later {
		later[i].Offset += begin - 5
	}
	ops := history()
	for i := range ops {
		if ops[i].Offset > 5 {
			ops[i].Offset += begin - 5
		}
	}
	ms := time.Millisecond
	ops = append(ops,
		Op{Call: 11 * ms, End: 12 * ms, Outcome: Done, Offset: 6, Writes: []Write{{Name: "u", Value: `"undone"`}}},
		Op{Call: 12 * ms, End: 12 * ms, Outcome: Done, Offset: 6, Read: &Read{Name: "u", Latest: true, Saw: Store{"u": {Value: `"undone"`}}}},
		Op{Call: 13 * ms, End: 14 * ms, Outcome: Done, Offset: begin, Read: &Read{Name: "u", AtLeast: 6, Saw: Store{}}})
	epochs := []Epoch{{Events: all[:5]}, {Begin: begin, Events: later}}
	joined, whole := Join(ops, epochs)
	if got := violations(joined, whole); len(got) > 0 {
		t.Error(got)
	}
	ops[0].Writes[0].Value = `"z"`
	joined, whole = Join(ops, epochs)
	if got := strings.Join(violations(joined, whole), "\n"); !strings.Contains(got, "is lost") {
		t.Errorf("a write that the restore should have kept: %q", got)
	}
}

func TestResultIsOKOnlyWithACase(t *testing.T) {
	for want, v := range map[string]Result{
		"ok    rule (2)":                   {Name: "rule", Checked: 2},
		"FAIL  rule (1 of 2)":              {Name: "rule", Checked: 2, Violated: 1},
		"skip  rule (the run had no case)": {Name: "rule"},
	} {
		if got := v.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
