package check

import (
	"fmt"
	"strings"
	"testing"
)

// updates returns one event for each of changes, starting at the offset first. A change is "key=value" for
// a write, or "key" for a delete.
func updates(t *testing.T, first uint64, changes ...string) []Event {
	t.Helper()
	var lines []string
	for i, change := range changes {
		key, value, written := strings.Cut(change, "=")
		event := fmt.Sprintf(`"type":"state_deleted","data":{"key":%q}`, key)
		if written {
			event = fmt.Sprintf(`"type":"state_updated","data":{"key":%q,"value":%s}`, key, value)
		}
		lines = append(lines, fmt.Sprintf(`{"offset":%d,%s}`, first+uint64(i), event))
	}
	return events(t, strings.Join(lines, "\n"))
}

// wantViolation checks that v reports a violation that contains text. If text is empty, v must report no
// violation.
func wantViolation(t *testing.T, name string, v *Result, text string) {
	t.Helper()
	if v.Checked == 0 || (v.Violated > 0) != (text != "") || !strings.Contains(v.String(), text) {
		t.Errorf("%s: %v, want %q", name, v, text)
	}
}

func TestCounted(t *testing.T) {
	for name, tt := range map[string]struct {
		second Outcome // the outcome of the second addition, which adds 20
		sums   []string
		want   string
	}{
		"both":                    {Done, []string{"count=1", "count=21"}, ""},
		"unknown and applied":     {Unknown, []string{"count=1", "count=21"}, ""},
		"unknown and not applied": {Unknown, []string{"count=1"}, ""},
		"unknown and twice":       {Unknown, []string{"count=1", "count=21", "count=41"}, "counted 2 times"},
		"lost":                    {Done, []string{"count=1"}, "counted 0 times"},
		"a lost update":           {Done, []string{"count=1", "count=20"}, "nobody added 19"},
		"applied despite a 503":   {Never, []string{"count=1", "count=21"}, "counted 1 times"},
		"another sum":             {Done, []string{"count=20", "count=21"}, "has made 20"},
		"refused":                 {Refused, []string{"count=1"}, "no condition"},
	} {
		ops := []Op{{Outcome: Done, Offset: 1, Add: &Add{"count", 1, 1}}, {Outcome: tt.second, Offset: 2, Add: &Add{"count", 20, 21}}}
		wantViolation(t, name, counted(ops, updates(t, 1, tt.sums...)), tt.want)
	}
}

func TestFenced(t *testing.T) {
	const a, b, twin, later = `fenced={"token":1,"holder":"a"}`, `fenced={"token":2,"holder":"b"}`, `fenced={"token":1,"holder":"b"}`, `fenced={"token":101,"holder":"c"}`
	wantViolation(t, "in turn", fenced(updates(t, 1, a, a, b)), "")
	wantViolation(t, "interleaved", fenced(updates(t, 1, a, b, a)), "token 1 is accepted after 2")
	wantViolation(t, "one token twice", fenced(updates(t, 1, a, twin)), "have the token 1")
	restored := func(changes ...string) []Event {
		_, stream := Join(nil, []Epoch{{Events: updates(t, 1, a)}, {Begin: 100, Events: updates(t, 101, changes...)}})
		return stream
	}
	wantViolation(t, "a release is undone", fenced(restored(b, a, later)), "")
	wantViolation(t, "an old holder after a new one", fenced(restored(later, b)), "token 2 is accepted after 101")
}

func TestSettled(t *testing.T) {
	const job, pushed, deleted, acked = `doc:jobs:1={"payload":"p"}`, `pushed={"payload":"p"}`, "doc:jobs:1", `acked={"payload":"p"}`
	for name, tt := range map[string]struct {
		changes []string
		want    string
	}{
		"acknowledged":         {[]string{job, pushed, job, deleted, acked}, ""},
		"waiting":              {[]string{job, pushed}, ""},
		"lost":                 {[]string{job, pushed, deleted}, "0 times"},
		"twice":                {[]string{job, pushed, deleted, acked, acked}, "2 times"},
		"back after its ack":   {[]string{job, pushed, deleted, acked, job}, "2 times"},
		"with another payload": {[]string{job, pushed, deleted, `acked={"payload":"q"}`}, "nobody pushed job q"},
	} {
		wantViolation(t, name, settled(updates(t, 1, tt.changes...)), tt.want)
	}
}

func TestFirstItems(t *testing.T) {
	stream := updates(t, 1, "a=3", "b=1", "c=2")
	for order, want := range map[string]string{"b c": "", "c b": "in the order", "b a": "in the order", "b": "in the order"} {
		r := &Read{First: 2, Order: strings.Fields(order), Saw: Store{"b": {Value: "1"}, "c": {Value: "2"}}}
		wantViolation(t, order, asOfOffset([]Op{{Outcome: Done, Offset: 3, Read: r}}, stream), want)
	}
}
