package filter

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

var updateCases = []struct{ doc, set, unset, add, want string }{
	{`{"a":1.50,"b":2}`, `{"b":null,"c":{"d":null}}`, "", "", `{"a":1.50,"b":null,"c":{"d":null}}`},
	{`{"a":{"b":1,"c":2}}`, `{"a.b":[3],"x.y.z":"\n"}`, "a.c q.r", "", `{"a":{"b":[3]},"x":{"y":{"z":"\n"}}}`},
	{`{"a.b":1,"a":{"b":2}}`, `{"a.b":3}`, "", "", `{"a.b":3,"a":{"b":2}}`},
	{`{"\u0061":1,"s":"x"}`, `{"a":2,"\"":3}`, "s.t", "", `{"\u0061":2,"s":"x","\"":3}`},
	{`{"a":1,"b":2}`, "", "a b", "", `{}`},
	{`{}`, `{"t":{"$now":-1},"u":[{"at":{"$now":5}},"$now",{},[]]}`, "", "", `{"t":999,"u":[{"at":1005},"$now",{},[]]}`},
	{`{}`, `{"p":{"$literal":{"$now":1,"x":{"$literal":2}}}}`, "", "", `{"p":{"$now":1,"x":{"$literal":2}}}`},
	{`{"n":0.1,"m":1e3,"z":0e999999999}`, "", "", `{"n":0.2,"m":-1,"z":1,"o.p":2.50}`, `{"n":0.3,"m":999,"z":1,"o":{"p":2.5}}`},
	{`{"n":9223372036854775806}`, "", "", `{"n":1}`, `{"n":9223372036854775807}`},
	{`{"n":9223372036854775807}`, "", "", `{"n":1}`, "out_of_range"},
	{`{"n":4611686018427387903,"m":-4611686018427387904,"z":-0}`, "", "", `{"n":4611686018427387903,"m":-4611686018427387904,"z":-0}`, `{"n":9223372036854775806,"m":-9223372036854775808,"z":0}`},
	{`{"n":1e-999999999}`, "", "", `{"n":1}`, "out_of_range"},
	{`{"n":1e}`, "", "", `{"n":1}`, "out_of_range"},
	{`{"n":"1"}`, "", "", `{"n":1}`, "wrong_type"},
	{`{"n":null}`, "", "", `{"n":1}`, "wrong_type"},
	{`{"tags":["a"]}`, `{"tags.0":"b"}`, "", "", "wrong_type"},
	{`{"cards":[{"cvv":1}]}`, "", "cards.0.cvv", "", "wrong_type"},
	{`{"a":{"cards":[{"cvv":1}]}}`, "", "a.cards.cvv", "", "wrong_type"},
	{`7`, `{"a":1}`, "", "", "wrong_type"},
	{`{}`, "{}", "", "", "invalid_argument: the update changes nothing"},
	{`{}`, `{"a":1}`, "", `{"a":1}`, `invalid_argument: the update changes "a" twice`},
	{`{}`, `{"a":{},"a-b":1}`, "a.b", "", `invalid_argument: the update changes "a.b" twice`},
	{`{}`, `{"a..b":1}`, "", "", `invalid_argument: "a..b" is not the path`},
	{`{}`, `{"$id":"x"}`, "", "", `invalid_argument: "$id" is not the path`},
	{`{}`, "", "", `{"a":"1"}`, "invalid_argument: add at"},
	{`{}`, `{"a":{"$inc":1}}`, "", "", "invalid_argument: unknown operator $inc"},
	{`{}`, `{"a":{"$now":"1"}}`, "", "", "invalid_argument: $now takes"},
	{`{}`, `{"a":{"$now":1,"b":2}}`, "", "", "invalid_argument: $now must be the only"},
	{`{}`, `{"` + strings.Repeat("a.", 127) + `a":[]}`, "", "", `invalid_argument: "a.a.`},
}

func applyUpdate(doc, set, unset, add string) (string, error) {
	u, err := ParseUpdate(&record.DocUpdate{Filter: []byte(`{"a":1}`), Set: []byte(set), Unset: strings.Fields(unset), Add: []byte(add)}, record.Format, 1000)
	if err != nil {
		return "", err
	}
	updated, refused := u.Apply(doc)
	if refused != nil {
		return "", refused
	}
	return string(updated), nil
}

func TestUpdate(t *testing.T) {
	for _, c := range updateCases {
		got, err := applyUpdate(c.doc, c.set, c.unset, c.add)
		if err == nil && got != c.want || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%+v: %s %v", c, got, err)
		}
	}
}

func TestUnsetInArrayOfOlderFormat(t *testing.T) {
	u, err := ParseUpdate(&record.DocUpdate{Filter: []byte(`{"a":1}`), Unset: []string{"a.b"}}, record.FormatUnsetInArrays-1, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got, refused := u.Apply(`{"a":[{"b":1}]}`); string(got) != `{"a":[{"b":1}]}` {
		t.Errorf("%s, %v", got, refused)
	}
}

// FuzzUpdate checks that the result of an update is valid JSON within the nesting limit.
func FuzzUpdate(f *testing.F) {
	for _, c := range updateCases {
		f.Add(c.doc, c.set, c.unset, c.add)
	}
	f.Fuzz(func(t *testing.T, doc, set, unset, add string) {
		isObject := func(text string) bool { return text == "" || text[0] == '{' && json.Valid([]byte(text)) }
		got, err := applyUpdate(doc, set, unset, add)
		if err == nil && isObject(doc) && doc != "" && isObject(set) && isObject(add) &&
			(!json.Valid([]byte(got)) || nesting(got) > max(nesting(doc), MaxNesting)) {
			t.Errorf("result %s", got)
		}
	})
}
