package filter

import (
	"math"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

func anyOf(n int, condition string) string {
	return `{"$or":[` + strings.Repeat(condition+",", n-1) + condition + `]}`
}

func arrayOf(bytes int, element string) string {
	return `{"a":[` + strings.Repeat(element+",", bytes/(len(element)+1)) + element + `]}`
}

func parsed(t testing.TB, text string) *Filter {
	t.Helper()
	f, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestWorkIsBounded(t *testing.T) {
	t.Parallel()
	g := newGenerator(35)
	for range 20_000 {
		text, doc := g.filter(3), g.doc()
		f, err := Parse([]byte(text))
		if err != nil {
			continue
		}
		matches, work := f.MatchWithin("", doc, math.MaxInt64)
		if matches != f.Match("", doc) || work > f.Work(len(doc)+2) {
			t.Fatalf("%s on %s: %t after %d steps, of at most %d", text, doc, matches, work, f.Work(len(doc)+2))
		}
		if _, abandoned := f.MatchWithin("", doc, work-1); abandoned < work {
			t.Fatalf("%s on %s: %d steps pass a limit of %d", text, doc, work, work-1)
		}
	}
}

// TestWorkNeverChanges pins the work counts, because the outcome of entries in existing logs depends on
// them.
func TestWorkNeverChanges(t *testing.T) {
	t.Parallel()
	const doc = `{"n":12.5,"s":"a\nb c","t":"plain text of some length","a":[1,{"b":2}],"o":{"x":1}}`
	for filter, want := range map[string]int64{
		`{}`:                               231,
		`{"n":{"$gt":1,"$lt":20}}`:         308,
		`{"s":"x"}`:                        278,
		`{"t":{"$in":["x"]}}`:              247,
		`{"o":{"$ne":{"x":2}},"$id":"a"}`:  443,
		`{"a":{"$contains":3}}`:            378,
		`{"a":{"$elemMatch":{"b":3}}}`:     448,
		`{"$text":"plain"}`:                2238,
		`{"z":{"$exists":true},"n":"one"}`: 334,
	} {
		if _, work := parsed(t, filter).MatchWithin("a", doc, math.MaxInt64); work != want {
			t.Errorf("%s: %d steps, want %d", filter, work, want)
		}
	}
}

func TestLimitOfWork(t *testing.T) {
	t.Parallel()
	numbers, heavy := arrayOf(800_000, "1"), anyOf(100, `{"a":{"$contains":"x"}}`)
	for _, c := range []struct {
		filter, doc string
		refused     bool
	}{
		{heavy, numbers, true},
		{heavy, arrayOf(100_000, "1"), false},
		// The first condition is false, as an access rule might be, so the expensive condition is never
		// evaluated.
		{`{"$and":[{"owner":"ann"},` + heavy + `]}`, numbers, false},
		{anyOf(1000, `{"a":"x"}`), `{"a":"` + strings.Repeat("y", 1<<20) + `"}`, false},
		{`{"a":{"$elemMatch":` + anyOf(100, `{"b":2}`) + `}}`, numbers, true},
	} {
		_, err := parsed(t, c.filter).Check("big", c.doc)
		if fault.Is(err, fault.InvalidArgument) != c.refused || c.refused && !strings.Contains(err.Error(), "250 million") {
			t.Errorf("%.60s on %d bytes: %v", c.filter, len(c.doc), err)
		}
	}
}

// BenchmarkWork reports how long a step of work takes, which should be about a nanosecond or less.
func BenchmarkWork(b *testing.B) {
	for name, c := range map[string][2]string{
		"small":    {`{"age":{"$gt":90}}`, `{"name":"Person 1","email":"person1@example.com","age":31}`},
		"contains": {`{"a":{"$contains":2}}`, arrayOf(1<<16, "1")},
		"floats":   {`{"a":{"$contains":2}}`, arrayOf(1<<16, "1.0")},
		"objects":  {`{"a":{"$contains":{"b":2}}}`, arrayOf(1<<16, `{"b":1,"a":1}`)},
		"elements": {`{"a":{"$elemMatch":{"b":2}}}`, arrayOf(1<<16, `{"b":1}`)},
		"text":     {`{"$text":"x"}`, `{"a":"` + strings.Repeat("é a ", 1<<14) + `"}`},
		"members":  {`{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1}`, `{` + strings.Repeat(`"xy":1,`, 1<<13) + `"z":1}`},
		"exponent": {`{"a":{"$gt":1}}`, `{"a":1e` + strings.Repeat("9", 1<<20) + `}`},
	} {
		b.Run(name, func(b *testing.B) {
			f := parsed(b, c[0])
			var work int64
			for b.Loop() {
				_, work = f.MatchWithin("", c[1], math.MaxInt64)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(work), "ns/step")
		})
	}
}
