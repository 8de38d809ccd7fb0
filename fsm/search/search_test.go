package search

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// row is a version of a document.
type row struct {
	id, doc string
	dead    bool
}

// collection is a test collection: rows divided into segments, with their indexes.
type collection struct {
	rows        []row
	segmentRows int
	cache       *cache.Cache
	indexes     []*filter.Index
	vocabulary  Vocabulary
}

// newCollection returns a collection of documents whose ids are their numbers.
func newCollection(docs ...string) *collection {
	c := &collection{segmentRows: 4096}
	for i, doc := range docs {
		c.rows = append(c.rows, row{id: strconv.Itoa(i), doc: doc})
	}
	return c
}

func quoted(texts ...string) (docs []string) {
	for _, s := range texts {
		doc, _ := json.Marshal(s)
		docs = append(docs, string(doc))
	}
	return docs
}

// answer is the result of a search.
type answer struct {
	ids    []string
	scores []float64
	hits   []Hit
	count  int
	search *Search
}

func (c *collection) search(t testing.TB, q *Query, f *filter.Filter, k int) (a answer) {
	t.Helper()
	var segments []Segment
	for rows := range slices.Chunk(c.rows, c.segmentRows) {
		if len(c.indexes) == len(segments) {
			c.indexes = append(c.indexes, &filter.Index{Cache: c.cache})
		}
		s := Segment{Index: c.indexes[len(segments)], Rows: uint32(len(rows)), Live: filter.FullBitmap(nil, uint32(len(rows)))}
		s.Source = func(i uint32) (id, doc string) { return rows[i].id, rows[i].doc }
		for i := range rows {
			if rows[i].dead {
				s.Live.Unset(uint32(i))
			}
		}
		s.Matches = s.Index.Rows(nil, f, s.Rows, s.Source)
		s.Matches.And(s.Live)
		segments = append(segments, s)
	}
	var err error
	if a.search, err = Run(t.Context(), q, segments, &c.vocabulary); err != nil {
		t.Fatal(err)
	}
	if a.hits, err = a.search.Best(t.Context(), k); err != nil {
		t.Fatal(err)
	}
	for _, h := range a.hits {
		id, _ := segments[h.Segment].Source(h.Row)
		a.ids, a.scores = append(a.ids, id), append(a.scores, h.Score)
	}
	for _, s := range segments {
		a.count += s.Matches.Count()
	}
	return a
}

func mustParse(t testing.TB, input, language string, weights map[string]float64) *Query {
	t.Helper()
	return parseWith(t, input, Options{Language: language, Weights: weights})
}

func parseWith(t testing.TB, input string, options Options) *Query {
	t.Helper()
	q, err := Parse(input, options)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// TestQueries runs queries on small sets of texts. Each expected result lists the indexes of the matching
// texts, best first.
func TestQueries(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		language string
		texts    []string
		queries  map[string]string
	}{
		{"", []string{"error E4711 in the pump", "an error in the valve", "what does the manual mean", "well-known e-mail error"}, map[string]string{
			"error E4711": "0 1 3", "error -pump": "1 3", "error -e-mail": "0 1", "error -mail-e": "0 1 3", "error - pump": "0 1 3",
			"error --pump": "0 1 3", "well-known": "3", `"error in"`: "1", `“error in” pump`: "1", `error -"in the"`: "3", `"in error"`: "",
			`"error in`: "1 0 3", `27" valve 24" pump`: "0 1", `"the v*"`: "1", `error -p*`: "1 3", "m*": "2 3", "m *": "", "E4712": "",
			"erorr": "0 1 3", "pumps": "0", "pimp": "", `"erorr"`: "", "error -valvo": "0 1 3", `"pump" valve`: "0",
		}},
		// A letter and a digit of Unicode 16 are separators, also next to the operators.
		{"", []string{"red pump", "red valve"}, map[string]string{
			"red -\ua7ccpump": "0 1", "pu\ua7cc*": "", "\U00010d40\"pump red\"": "",
		}},
		{"", []string{"replication", "replicatoin", "duplication", "implications"}, map[string]string{
			"replication": "0", "replicaton": "0 1", "reppllication": "0", "duplicatoin": "2 1", "dupliation": "2",
		}},
		{"", []string{"cart wheel", "car wheel", "carton wheel"}, map[string]string{"car*": "1 0 2", "car": "1"}},
		{"english", []string{"the dog runs", "the dogs running", "to be or not to be", "a dying sky", "skies die"}, map[string]string{
			"running": "1 0", "dog": "0 1", "what is the dog": "0 1", "to be": "2", "the -dog": "", `"dog"`: "0", `"the dogs"`: "1",
			"dies": "4 3", "runs -dogs": "", `runs -"dogs"`: "0", "runnign": "1",
		}},
		{"spanish", []string{"la información", "las informaciones", "un té", "te hablábamos"}, map[string]string{
			"información": "0 1", "informacion": "0 1", "informaciones": "1 0", "hablar": "3", "el té": "2 3", "te hablan": "3", //nolint:misspell // Spanish
		}},
		{"french", []string{"les chevaux", "elles sont mangées", "la première"}, map[string]string{"cheval": "0", "mangee": "1", "premiers": "2"}},
		{"german", []string{"die Häuser", "große Straßen"}, map[string]string{"das Haus": "0", "strasse": "1"}},
		{"russian", []string{"новые книги"}, map[string]string{"книгами": "0"}},
		{"turkish", []string{"kitapları", "gözlerimiz"}, map[string]string{"kitap": "0", "göz": "1"}},
		{"", []string{"東京都の天気", "京都の東京", "CO₂ levels¹ rise"}, map[string]string{
			"東京都": "1 0", `"東京都"`: "0", "天気 -東京都": "", "京都 -東京都": "1", `"co2 levels"`: "2", `"co 2 levels"`: "2", `"co levels"`: "",
		}},
	} {
		docs := newCollection(quoted(c.texts...)...)
		for input, want := range c.queries {
			a := docs.search(t, mustParse(t, input, c.language, nil), nil, 10)
			if got := strings.Join(a.ids, " "); got != want || a.count != len(a.ids) {
				t.Errorf("%s finds %q of %d, want %q", input, got, a.count, want)
			}
		}
	}
}

func TestPlainSyntax(t *testing.T) {
	t.Parallel()
	docs := newCollection(`"error -4711"`, `"red wine"`, `"winery"`)
	for input, want := range map[string]string{
		"-4711?": "0", `"wine red"`: "1", `-"red wine"`: "1", "win* ": "", "win*red": "1", "-err": "0",
	} {
		a := docs.search(t, parseWith(t, input, Options{Plain: true, Prefix: true}), nil, 10)
		if got := strings.Join(a.ids, " "); got != want {
			t.Errorf("%q finds %q, want %q", input, got, want)
		}
	}
}

// TestTyping checks the hits for typical search box input, with Options.Prefix.
func TestTyping(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(" and so on", 30)
	docs := newCollection(
		`{"title":"Alien","plot":"a crew meets something`+long+`"}`,
		`{"title":"Invasion","plot":"alien after alien"}`,
		`{"title":"Spider-Man","plot":"a student is bitten"}`,
		`{"title":"Ghostbusters"}`,
		`{"title":"Harry Potter and the Goblet","cast":["Tom Felton","Colin Hanks"]}`,
		`{"title":"Melting Pot","cast":["Tom Hanks","A Friend of His","And Another"]}`,
		`{"title":"The Godfather","plot":"the COVID-19 years, and a sea horse`+long+`"}`,
		`{"plot":"wine of red grapes`+long+`"}`,
		`{"plot":"grapes of wine, red wine`+long+long+`"}`,
		`{"title":"Running"}`,
		`{"title":"Somewhere"}`,
	)
	for _, c := range []struct {
		input string
		all   bool
		want  string
	}{
		{"alien", false, "0 1"}, {"ali", false, "0 1"}, {"alein", false, "0 1"}, {"godfa", false, "6"},
		{"harry pot", false, "4 5"}, {"harry pot", true, "4"}, {"harry pot ", true, ""}, {"pot harry", true, ""},
		{`"godfa"`, false, ""}, {"godfa.", false, ""}, {"godfather -cov", false, "6"},
		{"tom hanks", false, "5 4"}, {"tom absent", true, ""}, {"the melting of pot", true, "5"},
		{"spiderman", false, "2"}, {"spiderma", false, "2"}, {"covid19", false, "6"}, {"seahorse", false, ""},
		{"ghost busters", true, "3"}, {"ghost bus", true, "3"}, {"ghost b", true, ""}, {`"ghost busters"`, false, ""},
		{"red grapes", false, "7 8"}, {"grapes in wine", false, "8 7"},
		{"ghostbs", false, "3"}, {"hgostb", false, "3"}, {"xgodf", false, "6"}, {"odfat", false, "6"}, {"gudfa", false, "6"},
		{"gudf", false, ""}, {"gudfe", false, ""}, {"gudfa ", false, ""}, {"somet", false, "0"}, {"somez", false, "10 0"}, {"somew", false, "10"},
		{"runs", false, "9"}, {"runs* ", false, "9"}, {"runnign* ", false, "9"},
	} {
		a := docs.search(t, parseWith(t, c.input, Options{Language: "english", Prefix: true, All: c.all}), nil, 10)
		if got := strings.Join(a.ids, " "); got != c.want || a.count != len(a.ids) {
			t.Errorf("%q, all %v, finds %q of %d, want %q", c.input, c.all, got, a.count, c.want)
		}
	}
}

// TestExactAmongMany checks that an exact match is found although more than maxRead other matches have a
// higher base score.
func TestExactAmongMany(t *testing.T) {
	t.Parallel()
	docs := slices.Repeat([]string{`{"plot":"big fish, big fish and big fish"}`}, 3*maxRead)
	docs = append(docs, `{"title":"Big Fish","plot":"`+strings.Repeat("word ", 100)+`"}`)
	if a := newCollection(docs...).search(t, mustParse(t, "big fish", "", nil), nil, 1); a.ids[0] != "3000" {
		t.Errorf("the first hit is %s", a.ids[0])
	}
}

// TestPairAmongSkipped covers a row that outranks an earlier row only because of its bonus for two adjacent
// query words. The scorer, which skips rows that cannot be among the best, must not skip this row. The test
// tries many word frequencies in order to produce that case.
func TestPairAmongSkipped(t *testing.T) {
	t.Parallel()
	for frequent := range 60 {
		texts := slices.Repeat([]string{strings.Repeat("rare ", 80)}, 2)
		texts = append(texts, slices.Repeat([]string{"wine not red"}, frequent)...)
		texts = append(texts, slices.Repeat([]string{strings.Repeat("other ", 80)}, 100-frequent)...)
		c := newCollection(quoted(append(texts, strings.Repeat("red wine ", 40))...)...)
		c.segmentRows = 10
		q := mustParse(t, "red wine rare", "", nil)
		if first, all := c.search(t, q, nil, 1), c.search(t, q, nil, 200); first.ids[0] != all.ids[0] {
			t.Errorf("with %d: the best hit is %s, the first of all %s", frequent, first.ids[0], all.ids[0])
		}
	}
}

func TestPathsThroughArrays(t *testing.T) {
	t.Parallel()
	const doc = `{"book":{"authors":[{"name":"Ann Lee","tags":["x","y"]},7,{"name":"Bo","tags":["x"],"city":"Lee"}]}}`
	docs := slices.Repeat([]string{`{"book":{"authors":{"name":"Lee"}}}`}, 100)
	q := mustParse(t, "lee", "", map[string]float64{"book.authors.name": 1})
	a := newCollection(append(docs, doc, `{"book":{"authors":[{"city":"Lee"}]}}`)...).search(t, q, nil, 1)
	names, _ := a.search.Facet(t.Context(), "book.authors.name")
	tags, _ := a.search.Facet(t.Context(), "book.authors.tags")
	const want = `101 [{"Lee" 100} {"Ann Lee" 1} {"Bo" 1}] [{"x" 1} {"y" 1}] map[book.authors.0.name:[[4 7]]]`
	if got := fmt.Sprint(a.count, names, tags, a.search.Highlights("", doc)); got != want {
		t.Errorf("got %s", got)
	}
}

func TestFields(t *testing.T) {
	t.Parallel()
	c := newCollection(`{"title":"go","body":"raft log"}`, `{"title":"raft","body":"go log"}`, `{"tags":["raft","log"]}`)
	for _, test := range []struct {
		input   string
		weights map[string]float64
		want    string
	}{
		{"raft", map[string]float64{"title": 3, "body": 1}, "1 0"},
		{"raft", map[string]float64{"title": 1, "body": 1e300}, "0 1"},
		{"raft", map[string]float64{"tags": 1e-300}, "2"},
		{"1", map[string]float64{"$id": 1}, "1"},
		{"log -go", map[string]float64{"body": 1}, "0"},
		{`"raft log"`, nil, "0"}, // A phrase cannot span two strings.
		{"title", nil, ""},
	} {
		if got := strings.Join(c.search(t, mustParse(t, test.input, "", test.weights), nil, 10).ids, " "); got != test.want {
			t.Errorf("%s in %v finds %q, want %q", test.input, test.weights, got, test.want)
		}
	}
}

// TestGoldenScores pins the bits of scores, which must be equal on all processors.
func TestGoldenScores(t *testing.T) {
	t.Parallel()
	c := newCollection(`{"t":"dogs run","b":"a dog and a cat"}`, `{"t":"cats","b":"running dogs, barking dogs"}`, `{"b":"catalog"}`)
	a := c.search(t, mustParse(t, "dog cat* barkign", "english", map[string]float64{"t": 2.7, "b": 0.3}), nil, 10)
	if got := fmt.Sprint(a.ids, a.scores); got != "[0 1 2] [0.7324322653585114 0.6195930089161266 0.050649840384721756]" {
		t.Errorf("the hits are %s", got)
	}
	for x := 1.0; x < 1e12; x *= 1.37 {
		if math.Abs(log(x)-math.Log(x)) > 1e-14 {
			t.Errorf("log(%v) = %v", x, log(x))
		}
	}
}

func TestHighlights(t *testing.T) {
	t.Parallel()
	const doc = `{"title":"😀 Mañana \"runs\"","a":{"list":[7,"to run in the rain",{"x":"東京都"}]},"run":"in","none":"the sun"}`
	for input, want := range map[string]string{
		"manana running": "map[a.list.1:[[3 6]] title:[[2 8] [10 14]]]",
		`"in the" rai*`:  "map[a.list.1:[[7 13] [14 18]]]",
		"東京都 manama":     "map[a.list.2.x:[[0 3]] title:[[2 8]]]",
		"therain":        "map[a.list.1:[[10 18]]]",
		"-moon":          "map[]",
	} {
		a := newCollection(doc).search(t, mustParse(t, input, "english", nil), nil, 1)
		if got := fmt.Sprint(a.search.Highlights("0", doc)); got != want {
			t.Errorf("%s highlights %s, want %s", input, got, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	var many strings.Builder
	for i := range maxWords + 1 {
		fmt.Fprint(&many, i, " ")
	}
	for _, c := range []struct {
		input, language string
		weights         map[string]float64
	}{
		{many.String(), "", nil}, {"a", "en", nil}, {"a", "", map[string]float64{}}, {"a", "", map[string]float64{"": 1}},
		{"a", "", map[string]float64{"$": 1}}, {"a", "", map[string]float64{"a": 0}}, {"a", "", map[string]float64{"a": math.Inf(1)}},
	} {
		if _, err := Parse(c.input, Options{Language: c.language, Weights: c.weights}); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("%.20s in %q and %v: %v", c.input, c.language, c.weights, err)
		}
	}
	mustParse(t, `"`+strings.Repeat("㍿", maxTextBytes/3-1)+`"`, "", nil) // Each ㍿ expands to four words.
	mustParse(t, strings.Repeat("again ", 100_000), "", nil)
}

// TestUncachedLimit searches while the cache has no room, so that each search builds a temporary index. A
// prefix that matches all words must fail with fault.Overloaded, and a narrower prefix must succeed.
func TestUncachedLimit(t *testing.T) {
	t.Parallel()
	segment := Segment{Index: &filter.Index{Cache: cache.New()}, Rows: 200, Live: filter.FullBitmap(nil, 200), Matches: filter.FullBitmap(nil, 200)}
	segment.Index.Cache.SetLimit(0)
	segment.Source = func(row uint32) (id, doc string) {
		return "", fmt.Sprintf(`"a%d%s"`, row, strings.Repeat("0", 64<<10))
	}
	if _, err := Run(t.Context(), mustParse(t, "a*", "", nil), []Segment{segment}, new(Vocabulary)); !fault.Is(err, fault.Overloaded) {
		t.Errorf("a search for everything: %v", err)
	}
	if _, err := Run(t.Context(), mustParse(t, "a17*", "", nil), []Segment{segment}, new(Vocabulary)); err != nil || segment.Matches.Count() != 11 {
		t.Errorf("%d matches: %v", segment.Matches.Count(), err)
	}
}

// FuzzSearch checks that any short text is a valid query in any language, that a search without a cache has
// the same result, and that highlights lie within the text of the hit.
func FuzzSearch(f *testing.F) {
	f.Add(`"ا* ا* ا* ا*" -x* runnnig`, "ا\u200cا ا\u200cا ا\u200cا running", uint8(3))
	f.Add(`-"a b" “東京” 3" CO₂*`, "東京 co2", uint8(0))
	f.Add("spiderman ghost bus", "Spider-Man ghostbusters", uint8(32))
	f.Fuzz(func(t *testing.T, input, content string, language uint8) {
		if len(input) > maxTextBytes || !utf8.ValidString(input) || !utf8.ValidString(content) {
			return
		}
		options := Options{Language: languages[int(language)%len(languages)].name, Prefix: language&32 != 0, All: language&64 != 0, Plain: language&128 != 0}
		q, docs := parseWith(t, input, options), quoted(content, input)
		a, uncached := newCollection(docs...).search(t, q, nil, 2), newCollection(docs...)
		uncached.cache = cache.New()
		uncached.cache.SetLimit(0)
		if b := uncached.search(t, q, nil, 2); a.count != b.count || !slices.Equal(a.scores, b.scores) {
			t.Fatalf("%+q in %+q: %+v with a cache, %+v without", input, content, a, b)
		}
		ranges := a.search.Highlights("0", docs[0])[""]
		if slices.Contains(a.ids, "0") && (len(ranges) == 0 || ranges[len(ranges)-1][1] > utf8.RuneCountInString(content)) {
			t.Fatalf("%+q in %+q has the highlights %v", input, content, ranges)
		}
	})
}
