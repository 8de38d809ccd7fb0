package filter

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"
	"testing"
)

// naiveMember is a member of an object, as it is written.
type naiveMember struct{ name, written, value string }

func naiveMembers(t testing.TB, object string) (members []naiveMember) {
	t.Helper()
	d := jsontext.NewDecoder(strings.NewReader(object))
	if _, err := d.ReadToken(); err != nil {
		t.Fatal(err)
	}
	for d.PeekKind() != '}' {
		written, err := d.ReadValue()
		if err != nil {
			t.Fatal(err)
		}
		m := naiveMember{written: string(written)}
		if err := json.Unmarshal(written, &m.name); err != nil {
			t.Fatal(err)
		}
		value, err := d.ReadValue()
		if err != nil {
			t.Fatal(err)
		}
		m.value = string(value)
		members = append(members, m)
	}
	return members
}

func naiveObject(members []naiveMember) string {
	var all []string
	for _, m := range members {
		all = append(all, m.written+":"+m.value)
	}
	return "{" + strings.Join(all, ",") + "}"
}

// naiveMerge is the algorithm of RFC 7396, on lists of members.
func naiveMerge(t testing.TB, doc, patch string) string {
	t.Helper()
	if !strings.HasPrefix(patch, "{") {
		return patch
	}
	if !strings.HasPrefix(doc, "{") {
		doc = "{}"
	}
	members := naiveMembers(t, doc)
	for _, change := range naiveMembers(t, patch) {
		at := slices.IndexFunc(members, func(m naiveMember) bool { return m.name == change.name })
		switch {
		case change.value == "null" && at >= 0:
			members = slices.Delete(members, at, at+1)
		case change.value == "null":
		case at >= 0:
			members[at].value = naiveMerge(t, members[at].value, change.value)
		default:
			change.value = naiveMerge(t, "", change.value)
			members = append(members, change)
		}
	}
	return naiveObject(members)
}

// naiveFields is the reference implementation of Fields. It keeps the members whose dotted path is in
// paths, and does not descend into members whose name contains a dot.
func naiveFields(t testing.TB, doc string, paths []string) string {
	t.Helper()
	if !strings.HasPrefix(doc, "{") {
		return "{}"
	}
	var kept []naiveMember
	for _, m := range naiveMembers(t, doc) {
		var inner []string
		for _, path := range paths {
			if rest, ok := strings.CutPrefix(path, m.name+"."); ok && !strings.Contains(m.name, ".") {
				inner = append(inner, rest)
			}
		}
		if !slices.Contains(paths, m.name) {
			if m.value = naiveFields(t, m.value, inner); m.value == "{}" {
				continue
			}
		}
		kept = append(kept, m)
	}
	return naiveObject(kept)
}

// compact returns a random document without insignificant white space.
func (m generator) compact(t testing.TB) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.Compact(&b, []byte(m.value(3))); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestMergeAndFieldsTwins compares Merge and Fields with their naive implementations, byte for byte, on
// random input.
func TestMergeAndFieldsTwins(t *testing.T) {
	t.Parallel()
	m := newGenerator(11)
	changed, parts := 0, 0
	for range 20_000 {
		doc, patch := m.compact(t), m.compact(t)
		want := naiveMerge(t, doc, patch)
		if got := string(Merge(nil, doc, patch)); got != want {
			t.Fatalf("%s changed by %s is\n%s, want\n%s", doc, patch, got, want)
		}
		if want != doc && want != patch {
			changed++
		}
		paths := []string{m.path(), m.path(), m.path()}[:1+m.IntN(3)]
		fields, err := ParseFields(paths)
		if err != nil {
			t.Fatal(err)
		}
		want = naiveFields(t, doc, paths)
		if got := string(fields.Append(nil, doc)); got != want {
			t.Fatalf("%q of %s is %s, want %s", paths, doc, got, want)
		}
		if want != "{}" {
			parts++
		}
	}
	if changed < 1000 || parts < 1000 {
		t.Errorf("%d changes and %d parts: the test proves little", changed, parts)
	}
}

// TestMergeKeepsBytes checks the exact output of Merge on examples, including the more complex examples
// from the appendix of RFC 7396.
func TestMergeKeepsBytes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ doc, patch, want string }{
		{`{"b":1.0,"a":"\u00e9","c":1e2}`, `{"a":null,"d":{"x":null,"y":2.50}}`, `{"b":1.0,"c":1e2,"d":{"y":2.50}}`},
		{`{"a":{"b":"c","d":1.00}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d","d":1.00}}`},
		{`{"a":[{"b":"c"}]}`, `{"a":[1,null]}`, `{"a":[1,null]}`},
		{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
		{`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`},
		{`{"a":"foo"}`, `null`, `null`},
		{`{"\u0061":1}`, `{"a":2}`, `{"\u0061":2}`},
		{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
	} {
		if got := string(Merge(nil, c.doc, c.patch)); got != c.want {
			t.Errorf("%s changed by %s is %s, want %s", c.doc, c.patch, got, c.want)
		}
	}
}
