package search

import (
	"os"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/corpus"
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
	for language, floor := range map[string]float64{"english": 0.378, "": 0.345} {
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
