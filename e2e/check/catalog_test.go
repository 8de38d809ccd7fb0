package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	anns    = `{"v":"1","owner":"ann","g":1,"n":5,"words":["oak"]}`
	bobs    = `{"v":"2","owner":"bob","g":1,"n":7,"words":["tea"]}`
	marked  = `{"v":"2","owner":"bob","g":2,"n":8,"words":["tea"],"mark":"u"}`
	annsNew = `{"v":"3","owner":"ann","g":1,"n":6,"words":["oak"]}`

	first, second = CatalogPrefix + "a", CatalogPrefix + "b"
)

// catalogHistory returns a valid history: two puts, an update, and a put by a token with an access rule.
// Each of them is followed by requests that change nothing.
func catalogHistory(t *testing.T) ([]Op, []Event) {
	var lines []string
	for i, put := range [][2]string{{first, anns}, {second, bobs}, {second, marked}, {first, annsNew}} {
		const format = `{"offset":%d,"type":"state_updated","data":{"key":%q,"revision":%d,"value":%s}}`
		lines = append(lines, fmt.Sprintf(format, i+1, put[0], i/2+1, put[1]))
	}
	highest := Filter{Group: 1, Sort: -1, Limit: 1}
	return []Op{
		{Outcome: Done, Offset: 1, Writes: []Write{{Name: first, Value: anns}}},
		{Outcome: Done, Offset: 2, Writes: []Write{{Name: second, Value: bobs}}},
		{Outcome: Done, Offset: 2, Read: &Read{
			Filter: &highest, Count: new(2), Order: []string{second}, Saw: Store{second: {Value: bobs, Revision: 1}},
		}},
		{Outcome: Done, Offset: 3, Update: &Update{
			Filter: highest, Mark: "u", NewGroup: 2, AddRank: 1, Changed: []Change{{second, Item{Value: marked, Revision: 2}}},
		}},
		{Outcome: Done, Offset: 3, Update: &Update{Filter: Filter{Owner: "ann", Word: "tea"}, Mark: "none"}},
		{Outcome: Refused, Offset: 3, Update: &Update{Filter: Filter{MinRank: 6}, Mark: "few", Expect: new(2)}},
		{Outcome: Done, Offset: 4, Writes: []Write{{Name: first, Value: annsNew, Owner: "ann"}}},
		{Outcome: Refused, Offset: 4, Writes: []Write{{Name: second, Value: `{"v":"4"}`, Owner: "ann"}}},
	}, events(t, strings.Join(lines, "\n"))
}

func TestCatalog(t *testing.T) {
	for name, test := range map[string]struct {
		change func(ops []Op)
		says   string
	}{
		"valid":                 {func([]Op) {}, ""},
		"unknown update":        {func(ops []Op) { ops[3].Outcome, ops[3].Offset, ops[3].Update.Changed = Unknown, 0, nil }, ""},
		"wrong count":           {func(ops []Op) { ops[2].Read.Count = new(1) }, "were counted"},
		"wrong page":            {func(ops []Op) { ops[2].Read.Filter.Sort = 1 }, "the first products"},
		"not the first match":   {func(ops []Op) { ops[3].Update.Sort = 1 }, "it selects"},
		"beyond the rule":       {func(ops []Op) { ops[3].Update.Owner = "ann" }, "it selects"},
		"wrong value":           {func(ops []Op) { ops[3].Update.AddRank = 2 }, "it should write"},
		"wrong response":        {func(ops []Op) { ops[3].Update.Changed = nil }, "after offset 2"},
		"refused and happened":  {func(ops []Op) { ops[3].Outcome = Never }, "happened 1 times"},
		"without a request":     {func(ops []Op) { ops[3] = Op{Outcome: Never} }, "nobody sent"},
		"missed match":          {func(ops []Op) { ops[4].Update.Owner = "" }, "it selects"},
		"expectation ignored":   {func(ops []Op) { ops[3].Update.Expect = new(2) }, "and expects 2"},
		"expectation met":       {func(ops []Op) { ops[5].Update.Expect = new(1) }, "its condition held"},
		"rule ignored":          {func(ops []Op) { ops[6].Writes[0].Owner = "bob" }, "bob has replaced"},
		"rule refuses too much": {func(ops []Op) { ops[7].Writes[0].Owner = "bob" }, "its condition held"},
	} {
		ops, stream := catalogHistory(t)
		test.change(ops)
		var said string
		for _, v := range slices.Concat(Check(time.UnixMilli(0), ops, stream), Products(ops, stream)) {
			said += strings.Join(v.Examples, "\n")
		}
		if !strings.Contains(said, test.says) || test.says == "" && said != "" {
			t.Errorf("%s: want %q, got %q", name, test.says, said)
		}
	}
}
