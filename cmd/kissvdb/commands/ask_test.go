package commands

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

func TestPassagesOnTerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := printPassages(&results.Printer{Out: &out, Width: 80}, []client.PassageHit{
		{ID: "pumps", Field: "body", Score: 0.5, Passage: "Rinse\nthe filter."},
		{ID: "doors", Field: "body", Score: 0.25, Passage: "Close it.", Doc: json.RawMessage(`{"floor":1}`)},
	})
	const want = "pumps (body, score 0.500) \n  Rinse the filter.\n\n" +
		"doors (body, score 0.250) {\"floor\":1}\n  Close it.\n\n"
	if out.String() != want || err != nil {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}
