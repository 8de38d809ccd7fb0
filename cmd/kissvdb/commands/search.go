package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/filter"
)

// Ranking holds the flags that configure a search for text.
type Ranking struct {
	Language string   `placeholder:"LANGUAGE" help:"Find other forms of the words, and ignore stop words: english, spanish and others."`
	In       []string `placeholder:"FIELD[=WEIGHT]" help:"Fields to search, such as title=3,body. Without it, all."`
	Prefix   bool     `help:"The last word may be unfinished."`
	Match    string   `placeholder:"any|all" help:"Which of the words must match. Without it, any."`
	Syntax   string   `placeholder:"plain" help:"With plain, quotes, minus signs and stars in the text have no meaning."`
}

// weighted matches a field name with a weight, written as title=3 or, as in other search engines, title^3
// or title:3.
var weighted = regexp.MustCompile(`^(.*)(=.*|[:^][\d.]+)$`)

// weights parses the --in flag into a map from field name to weight.
func (r *Ranking) weights() (map[string]float64, error) {
	if r.In == nil {
		return nil, nil
	}
	weights := map[string]float64{}
	for _, given := range r.In {
		field, weight := given, 1.0
		if match := weighted.FindStringSubmatch(given); match != nil {
			field = match[1]
			// On error, ParseFloat returns 0 or infinity, and the check below rejects both.
			weight, _ = strconv.ParseFloat(match[2][1:], 64)
		}
		if valid := weight > 0 && !math.IsInf(weight, 0); !valid {
			return nil, usage.Invalidf("--in", "the weight in %q is not a number above zero", given)
		}
		weights[field] = weight
	}
	return weights, nil
}

// SearchDocuments prints the documents that are most relevant to a text.
type SearchDocuments struct {
	Collection string   `arg:"" help:"Name of the collection."`
	Text       []string `arg:"" optional:"" help:"A question or some words. With -, the standard input. Without it, all documents match."`
	Ranking
	Filter string     `placeholder:"JSON" help:"Only search documents that match."`
	Sort   SortFields `placeholder:"FIELD,..." help:"Fields to sort by, as in doc find; '-$$score' is the relevance."`
	Fields []string   `placeholder:"FIELD" help:"Fields to print."`
	Facets []string   `placeholder:"FIELD" help:"Fields whose values are counted over all matches."`
	Limit  int64      `min:"1" max:"1000000" default:"20" help:"How many documents to print."`
	Offset int64      `min:"0" max:"10000" default:"0" help:"How many of the best to skip."`
	Reading
}

// Help returns the long text of --help.
func (*SearchDocuments) Help() string {
	return `Any word may match. "A phrase" must occur, -word must not, and wor* finds words that begin so. ` +
		"Protect double quotes and * from the shell. Examples:\n\n" +
		"  kissvdb doc search notes how do I renew a passport --language english\n" +
		`  kissvdb doc search shop '"desk lamp" brig*' -halogen --in name=3,about --facets brand`
}

// Run searches the collection and prints the hits.
func (c *SearchDocuments) Run(ctx context.Context, s *Session) error {
	text, err := s.read("<text>", strings.Join(c.Text, " "))
	if err != nil {
		return err
	}
	search := client.TextSearch{
		Text: string(text), Language: c.Language, Prefix: c.Prefix, Match: client.Match(c.Match),
		Syntax: client.Syntax(c.Syntax), Sort: c.Sort, Fields: c.Fields, Facets: c.Facets,
		Limit: int(c.Limit), Offset: int(c.Offset), Highlight: true,
	}
	if search.In, err = c.weights(); err != nil {
		return err
	}
	if search.Filter, err = s.filter("--filter", c.Filter); err != nil {
		return err
	}
	found, err := s.Documents(c.Collection).Search(ctx, search)
	if err != nil {
		return err
	}
	// Warn if the node has truncated the result to its MAX_DOC_FIND setting.
	if n := len(found.Hits); n < min(search.Limit, found.Count-search.Offset) {
		fmt.Fprintf(s.Stderr, "warning: the node returns at most %s (MAX_DOC_FIND); --offset %d continues\n",
			results.Count(n, "hit"), search.Offset+n)
	}
	if err := c.print(s.Out, &found); err != nil {
		return err
	}
	if found.Count > 0 || !s.explainNoMatch(ctx, c.Collection, search.Filter) {
		s.noteUnknownFields(ctx, c.Collection, "--in", unmatched(search.In, found.Hits))
	}
	return nil
}

// unmatched returns the sorted names in fields for which none of the hits has a highlight.
func unmatched(fields map[string]float64, hits []client.DocumentHit) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(fields)), func(field string) bool {
		return slices.ContainsFunc(hits, func(hit client.DocumentHit) bool { return hit.Highlights[field] != nil })
	})
}

// hitJSON is the JSON output for a hit, in the same shape as the HTTP API uses.
type hitJSON struct {
	client.DocumentHit
	ExpiresAt *int64 `json:"expires_at_ms,omitempty"`
}

// searchJSON is the JSON output of a search, in the same shape as the HTTP API uses.
type searchJSON struct {
	Hits   []hitJSON                      `json:"hits,omitzero"`
	Count  int                            `json:"count"`
	Facets map[string][]client.FacetValue `json:"facets,omitempty"`
}

func (c *SearchDocuments) print(out *results.Printer, found *client.SearchResult) error {
	hits := make([]hitJSON, len(found.Hits))
	for i, hit := range found.Hits {
		hits[i] = hitJSON{hit, millis(hit.Expires)}
	}
	if out.Format == results.JSON {
		return out.Line(searchJSON{hits, found.Count, found.Facets})
	}
	err := printHits(out, hits)
	if err == nil && out.Tabular() {
		err = out.Text(fmt.Sprintf("%d of %s", len(hits), results.Count(found.Count, "match")))
	}
	switch {
	case err != nil || c.Facets == nil:
		return err
	case out.Format == results.JSONLines:
		return out.Line(searchJSON{Count: found.Count, Facets: found.Facets})
	}
	return c.printFacets(out, found.Facets)
}

// printHits prints a row for each hit. Only the table format gets a TITLE column, because scripts rely on
// the column positions of the other formats.
func printHits(out *results.Printer, hits []hitJSON) error {
	const titleColumn = 2
	columns := []string{"ID", "SCORE", "FIELD", "TEXT"}
	titled := out.Tabular() && slices.ContainsFunc(hits, func(hit hitJSON) bool { return title(hit.Doc) != "" })
	if titled {
		columns = slices.Insert(columns, titleColumn, "TITLE")
	}
	rows := out.Rows(columns...)
	for _, hit := range hits {
		field, text := snippet(&hit.DocumentHit)
		cells := []string{hit.ID, formatScore(&hit.Score, 3), field, text}
		if titled {
			cells = slices.Insert(cells, titleColumn, title(hit.Doc))
		}
		if err := rows.Add(hit, cells...); err != nil {
			return err
		}
	}
	return rows.Close()
}

func (c *SearchDocuments) printFacets(out *results.Printer, facets map[string][]client.FacetValue) error {
	if err := out.Text(""); err != nil {
		return err
	}
	rows := out.Rows("FACET", "COUNT", "VALUE")
	for _, field := range c.Facets {
		for _, v := range facets[field] {
			if err := rows.Add(nil, field, strconv.Itoa(v.Count), string(v.Value)); err != nil {
				return err
			}
		}
	}
	return rows.Close()
}

// formatMeta formats the metadata of a vector for a table.
func formatMeta(meta json.RawMessage) string {
	if string(meta) == "null" {
		return ""
	}
	return string(meta)
}

// SearchVectors prints the nearest neighbors of a vector.
type SearchVectors struct {
	Collection string `arg:"" help:"Name of the collection."`
	Vector     string `arg:"" optional:"" help:"The numbers to compare with, as a JSON array. With -, the standard input."`
	Like       string `placeholder:"ID" help:"Compare with this vector of the collection instead."`
	K          int64  `name:"k" short:"k" min:"1" max:"1048576" default:"10" help:"How many to print."`
	Filter     string `placeholder:"JSON" help:"Only search vectors whose metadata matches."`
	Text       string `placeholder:"WORDS" help:"Also search the metadata for these words, and combine both rankings."`
	Ranking
	TextWeight    *float64 `placeholder:"WEIGHT" help:"Share of the text ranking in the score, from 0 to 1. Without it, 0.5."`
	MinScore      *float64 `placeholder:"SCORE" help:"Leave out what is less similar."`
	GroupBy       string   `placeholder:"FIELD" help:"Limit the hits that have the same value in this field of the metadata."`
	GroupLimit    int64    `min:"1" max:"1048576" default:"1" help:"How many hits may have the same value."`
	Exact         bool     `help:"Compare all vectors, which is slower, instead of using the index."`
	IncludeVector bool     `help:"Also print the numbers of each vector."`
	Reading
}

// Help returns the long text of --help.
func (*SearchVectors) Help() string {
	return "Examples:\n\n" +
		"  kissvdb vector search books '[0.12,0.5,-0.3]' -k 5 --filter '{\"lang\":\"es\"}'\n" +
		"  kissvdb vector search books --like 17"
}

// Run searches the collection and prints the hits.
func (c *SearchVectors) Run(ctx context.Context, s *Session) error {
	vectors := s.Vectors(c.Collection)
	search := client.Search{
		Text: c.Text, Language: c.Language, Prefix: c.Prefix, Match: client.Match(c.Match),
		Syntax: client.Syntax(c.Syntax), TextWeight: c.TextWeight,
		K: int(c.K), Exact: c.Exact, MinScore: c.MinScore,
		WithMeta: true, WithVector: c.IncludeVector,
	}
	if err := c.checkFlags(); err != nil {
		return err
	}
	if c.GroupBy != "" {
		search.GroupBy, search.GroupLimit = c.GroupBy, int(c.GroupLimit)
	}
	if c.Like != "" {
		like, err := vectors.Get(ctx, c.Like)
		if err != nil {
			return err
		}
		search.Vector = like.Vector
	} else if err := s.vector("<vector>", c.Vector, &search.Vector); err != nil {
		return err
	}
	var err error
	if search.In, err = c.weights(); err != nil {
		return err
	}
	if search.Filter, err = s.filter("--filter", c.Filter); err != nil {
		return err
	}
	hits, err := vectors.Search(ctx, search)
	if err != nil {
		return err
	}
	if c.GroupBy != "" && len(hits) > 0 && !slices.ContainsFunc(hits, c.hasGroupField) {
		fmt.Fprintf(s.Stderr, "warning: --group-by: no hit has the field %s, so they all count as one group\n", c.GroupBy)
	}
	return c.print(s.Out, hits)
}

func (c *SearchVectors) hasGroupField(hit client.Hit) bool {
	_, ok := filter.Lookup(string(hit.Meta), c.GroupBy)
	return ok
}

// checkTextWeight returns an error unless the flag --text-weight is missing or from 0 to 1.
func checkTextWeight(weight *float64) error {
	if weight == nil || *weight >= 0 && *weight <= 1 {
		return nil
	}
	return usage.Invalid("--text-weight", "must be from 0 to 1")
}

func (c *SearchVectors) checkFlags() error {
	if err := checkTextWeight(c.TextWeight); err != nil {
		return err
	}
	switch {
	case (c.Vector == "") == (c.Like == ""):
		return usage.Invalid("<vector>, --like", "give one of them")
	case c.GroupLimit > 1 && c.GroupBy == "":
		return usage.Invalid("--group-limit", "needs --group-by")
	case c.Text != "":
		return nil
	case c.Language != "" || c.In != nil:
		return usage.Invalid("--language, --in", "need --text")
	case c.Prefix || c.Match != "":
		return usage.Invalid("--prefix, --match", "need --text")
	case c.Syntax != "" || c.TextWeight != nil:
		return usage.Invalid("--syntax, --text-weight", "need --text")
	}
	return nil
}

// print prints a row for each hit. Only the table format gets separate columns for the vector score and the
// text score, because scripts rely on the column positions of the other formats.
func (c *SearchVectors) print(out *results.Printer, hits []client.Hit) error {
	columns := []string{"ID", "SCORE"}
	bothScores := c.Text != "" && out.Tabular()
	if bothScores {
		columns = append(columns, "VECTOR_SCORE", "TEXT_SCORE")
	}
	columns = append(columns, "META")
	if c.IncludeVector {
		columns = append(columns, "VECTOR")
	}
	rows := out.Rows(columns...)
	for _, hit := range hits {
		cells := []string{hit.ID, formatScore(&hit.Score, 6)}
		if bothScores {
			cells = append(cells, formatScore(hit.VectorScore, 6), formatScore(hit.TextScore, 6))
		}
		cells = append(cells, formatMeta(hit.Meta), formatVector(hit.Vector))
		if err := rows.Add(hit, cells[:len(columns)]...); err != nil {
			return err
		}
	}
	return rows.Close()
}

func formatScore(score *float64, decimals int) string {
	if score == nil {
		return ""
	}
	return strconv.FormatFloat(*score, 'f', decimals, 64)
}

func formatVector(vector []float32) string {
	text, _ := json.Marshal(vector) // The numbers were decoded from JSON, so they are finite.
	return string(text)
}
