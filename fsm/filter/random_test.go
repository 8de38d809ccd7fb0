package filter

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// generator generates random filters and documents from few names and values, so that
// they often match.
type generator struct{ *rand.Rand }

func newGenerator(seed uint64) generator { return generator{rand.New(rand.NewPCG(seed, 1))} }

func (m generator) pick(of ...string) string { return of[m.IntN(len(of))] }

func (m generator) space() string { return m.pick("", "", "", "", " ", "\n\t") }

// name returns a random member name, and one of the ways to write it in JSON.
func (m generator) name() (name, written string) {
	name = m.pick("a", "a", "b", "b", "c", "a.b", "b.a", "a.b.c", "", "é")
	if m.IntN(8) == 0 && strings.HasPrefix(name, "a") {
		return name, `"\u0061` + name[1:] + `"`
	}
	return name, `"` + name + `"`
}

func (m generator) path() string {
	return m.pick("a", "a", "b", "c", "a.b", "a.b", "a.b.c", "b.a", "a.a", "b.c.a", "", "a.", ".", "x", "é")
}

func (m generator) scalar() string {
	return m.pick(
		"null", "true", "false",
		"0", "-0", "0.0", "1", "1.0", "10e-1", "0.1E+1", "-1", "-10e-1", "2", "1.5", "15e-1", "10", "1e1", "0.5", "-0.5",
		"9007199254740992", "9007199254740993", "9007199254740993.0", "1e400", "10e399", "1e-400", "1e99999999999999999999", "10e99999999999999999998", "-1e99999999999999999999",
		`""`, `"a"`, `"a"`, `"\u0061"`, `"b"`, `"ab"`, `"\"\\"`, `"\u0022\u005c"`, `"/\n"`, `"\/\u000a"`, `"é"`, `"\u00e9"`, `"😀"`, `"\ud83d\ude00"`, `"1"`, `"abcdefgh"`, `"abcdefghi"`, `"abcdefghj"`, `"abcdefgi"`, `"A, b? c"`, `"Ab É"`, `"AB, \u0061!"`, "1e401", "-1e-400", "1.0000000000000000001", "1.0000000000000000002",
	)
}

func (m generator) value(depth int) string {
	switch n := m.IntN(10); {
	case depth > 0 && n < 3:
		return m.object(depth)
	case depth > 0 && n < 6:
		elements := make([]string, m.IntN(4))
		for i := range elements {
			elements[i] = m.space() + m.value(depth-1) + m.space()
		}
		return "[" + m.space() + strings.Join(elements, ",") + "]"
	}
	return m.scalar()
}

func (m generator) object(depth int) string {
	members, seen := []string{}, map[string]bool{}
	for range m.IntN(5) {
		name, written := m.name()
		if !seen[name] {
			seen[name] = true
			members = append(members, m.space()+written+m.space()+":"+m.space()+m.value(depth-1)+m.space())
		}
	}
	return "{" + m.space() + strings.Join(members, ",") + "}"
}

func (m generator) doc() string {
	switch m.IntN(12) {
	case 0:
		return ""
	case 1:
		return m.value(2)
	}
	return m.space() + m.object(3) + m.space()
}

func (m generator) filter(depth int) string {
	members, seen := []string{}, map[string]bool{}
	for range m.pickInt(0, 1, 1, 1, 2, 2, 3) {
		name := m.path()
		if depth > 0 {
			name = m.pick(name, name, name, name, "$and", "$or", "$not", "$text")
		}
		if seen[name] {
			continue
		}
		seen[name] = true
		members = append(members, fmt.Sprintf("%q:%s%s", name, m.space(), m.filterMember(name, depth)))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (m generator) filterMember(name string, depth int) string {
	switch {
	case name == "$not":
		return m.filter(depth - 1)
	case name == "$text":
		return m.text()
	case strings.HasPrefix(name, "$"):
		return m.list(func() string { return m.filter(depth - 1) })
	case m.IntN(3) == 0:
		return m.value(2)
	}
	return m.operators(2)
}

func (m generator) list(element func() string) string {
	all := make([]string, 1+m.IntN(3))
	for i := range all {
		all[i] = element()
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func (m generator) operators(depth int) string {
	members, seen := []string{}, map[string]bool{}
	for range m.pickInt(1, 1, 1, 2, 3) {
		name := m.pick("$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", "$exists", "$contains", "$contains", "$elemMatch", "$text")
		if depth > 0 {
			name = m.pick(name, name, name, "$not", "$and", "$or")
		}
		if !seen[name] {
			seen[name] = true
			members = append(members, fmt.Sprintf("%q:%s", name, m.operand(name, depth)))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (m generator) operand(name string, depth int) string {
	switch name {
	case "$in", "$nin":
		return m.list(func() string { return m.value(1) })
	case "$exists":
		return m.pick("true", "false")
	case "$text":
		return m.text()
	case "$elemMatch":
		if m.IntN(2) == 0 {
			return m.filter(max(depth-1, 0))
		}
		return m.operators(max(depth-1, 0))
	case "$not":
		return m.operators(depth - 1)
	case "$and", "$or":
		return m.list(func() string { return m.operators(depth - 1) })
	case "$eq", "$ne":
		return m.value(2)
	}
	return m.value(m.pickInt(0, 0, 1))
}

func (m generator) text() string {
	return m.pick(`"a"`, `"A"`, `"b a"`, `"é"`, `"E, ab"`, `"a*"`, `"c ab*"`, `"1"`, `"a.c"`)
}

func (m generator) pickInt(of ...int) int { return of[m.IntN(len(of))] }

// TestTwins checks on random filters and documents that Filter.Match agrees with the naive reference
// implementation, and that Index.Rows agrees with Filter.Match as more and more rows are added.
func TestTwins(t *testing.T) {
	t.Parallel()
	rounds := 150
	if testing.Short() {
		rounds = 40
	}
	matched, compared := 0, 0
	for seed := range rounds {
		m := newGenerator(uint64(seed))
		docs, decoded := make([]string, 200), make([]any, 200)
		for i := range docs {
			docs[i] = m.doc()
			decoded[i] = decode(t, docs[i])
		}
		index, rows := &Index{Cache: cache.New()}, Bitmap(nil)
		memos := make([]Memo, len(docs))
		for n := uint32(0); n <= 200; n += uint32(1 + m.IntN(40)) {
			// A tight limit causes columns to be evicted, refused or left incomplete.
			if seed%2 == 1 {
				index.Cache.SetLimit(index.Bytes() + int64(m.IntN(6000)) - 500)
			}
			filter := m.filter(3)
			f, naive := mustParse(t, filter), decode(t, filter)
			rows = index.Rows(rows, f, n, func(row uint32) (_, _ string) { return "", docs[row] })
			if len(rows) != int(n+63)/64 || rows.Count() != Bitmap.count(rows, n) {
				t.Fatalf("%d rows in %d words", n, len(rows))
			}
			for i := range n {
				want := naiveFilter(naive, decoded[i])
				if f.Match("", docs[i]) != want || rows.Contains(i) != want {
					t.Fatalf("%s on %s: naive says %v, Match %v, Rows %v", filter, docs[i], want, f.Match("", docs[i]), rows.Contains(i))
				}
				if got := memos[i].Match(f, "", docs[i]); got != want {
					t.Fatalf("%s on %s: naive says %v, but a memo says %v", filter, docs[i], want, got)
				}
				if values := memos[i].Find(f); values != nil && values.Match(f) != want {
					t.Fatalf("%s on %s: naive says %v, but the values in the memo do not", filter, docs[i], want)
				}
				compared++
				if want {
					matched++
				}
			}
		}
	}
	if matched < compared/10 || matched > compared*9/10 {
		t.Errorf("%d of %d matched: the test proves little", matched, compared)
	}
}

// count counts the rows below n.
func (b Bitmap) count(n uint32) int {
	rows := 0
	for row := range n {
		if b.Contains(row) {
			rows++
		}
	}
	return rows
}

// TestForms checks that two values have the same canonical form if and only if they are equal, and that a
// canonical form equals its original value.
func TestForms(t *testing.T) {
	t.Parallel()
	m := newGenerator(7)
	for range 10000 {
		a, b := m.value(2), m.value(2)
		if m.IntN(4) == 0 {
			b = canonical(a)
		}
		want := naiveEqual(decode(t, a), decode(t, b))
		if got := canonical(a) == canonical(b); got != want {
			t.Fatalf("%s and %s: forms %s and %s", a, b, canonical(a), canonical(b))
		}
		if !naiveEqual(decode(t, a), decode(t, canonical(a))) {
			t.Fatalf("%s: form %s", a, canonical(a))
		}
	}
}
