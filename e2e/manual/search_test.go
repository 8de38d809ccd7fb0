package manual

import (
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// section is a heading of the manual and the text up to the next one.
type section struct {
	page    string
	Heading string `json:"heading"`
	Body    string `json:"body"`
}

func sections(t *testing.T, page string) (all []section) {
	text := harness.ReadFile(t, page)
	code := fenced.FindAllStringIndex(text, -1)
	headings := slices.DeleteFunc(heading.FindAllStringSubmatchIndex(text, -1), func(h []int) bool {
		return slices.ContainsFunc(code, func(block []int) bool { return block[0] < h[0] && h[0] < block[1] })
	})
	end := len(text)
	for _, h := range slices.Backward(headings) {
		all, end = append(all, section{page, text[h[2]:h[3]], text[h[1]:end]}), h[0]
	}
	return all
}

// TestSearchManual stores the sections of the manual as documents, and searches them with a question as an
// operator would type it.
func TestSearchManual(t *testing.T) {
	t.Parallel()
	c, err := client.Open(client.Config{Endpoints: clienttest.Start(t, 1).URLs()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, page := range manualPages(t) {
		var tx client.Tx
		for _, s := range sections(t, page) {
			tx.PutDocument("manual", s.page+"#"+s.Heading, s)
		}
		if err := c.Commit(t.Context(), &tx); err != nil {
			t.Fatalf("%s: %v", page, err)
		}
	}
	for _, search := range []client.TextSearch{
		{},
		{Language: "english"},
		{Language: "english", In: map[string]float64{"heading": 3, "body": 1}},
	} {
		search.Text, search.Limit = "how do I replace a dead machine", 3
		found, err := c.Documents("manual").Search(t.Context(), search)
		if err != nil {
			t.Fatal(err)
		}
		for _, hit := range found.Hits {
			t.Logf("%.2f %s", hit.Score, hit.ID)
		}
		if want := "docs/EMERGENCIES.md#Replace a lost machine"; len(found.Hits) == 0 || found.Hits[0].ID != want {
			t.Errorf("in %v with the language %q, the first hit is not %s", search.In, search.Language, want)
		}
	}
}
