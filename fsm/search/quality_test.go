package search

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

// TestCranfield checks the quality of the ranking on the Cranfield collection, which is in the
// directory KISSVDB_TEXT_DATA.
func TestCranfield(t *testing.T) {
	t.Parallel()
	dir := os.Getenv("KISSVDB_TEXT_DATA")
	if dir == "" {
		t.Skip("KISSVDB_TEXT_DATA is not set")
	}
	judged, err := corpus.ReadJudged(dir)
	if err != nil {
		t.Fatal(err)
	}
	c := newCollection()
	for _, d := range judged.Documents {
		c.rows = append(c.rows, row{id: d.ID, doc: quoted(d.Text)[0]})
	}
	for language, floor := range map[string]float64{"english": 0.385, "": 0.349} {
		var rankings [][]string
		for _, question := range judged.Questions {
			rankings = append(rankings, c.search(t, mustParse(t, question.Text, language, nil), nil, 10).ids)
		}
		ndcg := judged.NDCG(rankings)
		if t.Logf("language %q: nDCG@10 is %.4f", language, ndcg); ndcg < floor {
			t.Errorf("language %q: that is below %v", language, floor)
		}
	}
}

// readTitled loads the gzipped JSON Lines file named by KISSVDB_TITLE_DATA. It also returns a map from each
// unique title, in lower case, to the id of its document.
func readTitled(t testing.TB) (*collection, map[string]string) {
	t.Helper()
	path := os.Getenv("KISSVDB_TITLE_DATA")
	if path == "" {
		t.Skip("KISSVDB_TITLE_DATA is not set")
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	lines, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	c, ids := newCollection(), map[string]string{}
	for line := range strings.Lines(string(lines)) {
		var doc struct{ Title string }
		if err := json.Unmarshal([]byte(line), &doc); err != nil {
			t.Fatal(err)
		}
		id, title := strconv.Itoa(len(c.rows)), strings.ToLower(doc.Title)
		c.rows = append(c.rows, row{id: id, doc: line})
		if _, repeated := ids[title]; repeated {
			id = ""
		}
		ids[title] = id
	}
	maps.DeleteFunc(ids, func(_, id string) bool { return id == "" })
	return c, ids
}

// TestTitles searches for document titles, altered in the ways that people type them, and checks that a
// minimum fraction of the searches has the right document among the first hits.
func TestTitles(t *testing.T) {
	t.Parallel()
	c, ids := readTitled(t)
	for _, test := range []struct {
		name   string
		typed  func(words []string) // changes the words of a title
		prefix bool
		first  int
		floor  float64
	}{
		{"whole", func([]string) {}, false, 1, 0.97},
		{"last word cut to four letters", func(words []string) {
			last := []rune(words[len(words)-1])
			words[len(words)-1] = string(last[:min(4, len(last))])
		}, true, 10, 0.95},
		{"a letter missing", func(words []string) {
			longest := slices.MaxFunc(words, func(x, y string) int { return len(x) - len(y) })
			if r := []rune(longest); len(r) > oneTypoLetters {
				words[slices.Index(words, longest)] = string(slices.Delete(r, len(r)/2, len(r)/2+1))
			}
		}, false, 10, 0.98},
	} {
		found := 0
		for title, id := range ids {
			words := strings.Fields(title)
			test.typed(words)
			q := parseWith(t, strings.Join(words, " "), Options{Prefix: test.prefix})
			if slices.Contains(c.search(t, q, nil, test.first).ids, id) {
				found++
			}
		}
		share := float64(found) / float64(len(ids))
		if t.Logf("%s: %.4f of %d are among the first %d", test.name, share, len(ids), test.first); share < test.floor {
			t.Errorf("%s: that is below %v", test.name, test.floor)
		}
	}
}

// TestUnfinishedTitles searches for one-word titles of nine or more letters, with the last two letters left
// out and with one typo. At least 90% of the searches must have the title among their first 10 hits.
func TestUnfinishedTitles(t *testing.T) {
	t.Parallel()
	c, ids := readTitled(t)
	for name, mistype := range map[string]func(r []rune, at int) []rune{
		"added":    func(r []rune, at int) []rune { return slices.Insert(r, at, 'e') },
		"omitted":  func(r []rune, at int) []rune { return slices.Delete(r, at, at+1) },
		"replaced": func(r []rune, at int) []rune { return slices.Replace(r, at, at+1, 'x') },
		"swapped":  func(r []rune, at int) []rune { return slices.Replace(r, at, at+2, r[at+1], r[at]) },
	} {
		found, typed := 0, 0
		for title, id := range ids {
			letters := []rune(title)
			if len(letters) < 9 || strings.ContainsFunc(title, func(r rune) bool { return !unicode.IsLetter(r) }) {
				continue
			}
			for at := range len(letters) - 3 {
				q := parseWith(t, string(mistype(slices.Clone(letters[:len(letters)-2]), at)), Options{Prefix: true})
				if typed++; slices.Contains(c.search(t, q, nil, 10).ids, id) {
					found++
				}
			}
		}
		share := float64(found) / float64(typed)
		if t.Logf("a letter %s: %.4f of %d are among the first 10", name, share, typed); share < 0.9 {
			t.Errorf("a letter %s: that is below 0.9", name)
		}
	}
}

// BenchmarkKeystrokes searches for every prefix of a sample of titles, as if they were being typed.
func BenchmarkKeystrokes(b *testing.B) {
	c, ids := readTitled(b)
	titles := slices.Sorted(maps.Keys(ids))
	c.search(b, mustParse(b, "absentword", "", nil), nil, 1)
	var times []time.Duration
	for i := 0; b.Loop(); i++ {
		title := []rune(titles[i*7919%len(titles)])
		for n := range title {
			start := time.Now()
			c.search(b, parseWith(b, string(title[:n+1]), Options{Prefix: true}), nil, 20)
			times = append(times, time.Since(start))
		}
	}
	slices.Sort(times)
	b.ReportMetric(times[len(times)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(times[len(times)*99/100].Seconds()*1000, "p99-ms")
}
