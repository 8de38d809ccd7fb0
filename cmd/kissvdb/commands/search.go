package commands

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/kissvdb/kissvdb/api/client"
)

// formatMeta formats the metadata of a vector for a table.
func formatMeta(meta json.RawMessage) string {
	if string(meta) == "null" {
		return ""
	}
	return string(meta)
}

// SearchVectors prints the nearest neighbors of a vector.
type SearchVectors struct {
	Collection string   `arg:"" help:"Name of the collection."`
	Vector     string   `arg:"" optional:"" help:"The numbers to compare with, as a JSON array. With -, the standard input."`
	Like       string   `placeholder:"ID" help:"Compare with this vector of the collection instead."`
	K          int64    `name:"k" short:"k" min:"1" max:"1048576" default:"10" help:"How many to print."`
	Filter     string   `placeholder:"JSON" help:"Only search vectors whose metadata matches."`
	Text       string   `placeholder:"WORDS" help:"Also search the metadata for these words, and combine both rankings."`
	MinScore   *float64 `placeholder:"SCORE" help:"Leave out what is less similar."`
	Exact      bool     `help:"Compare all vectors, which is slower, instead of using the index."`
	Reading
}

// Help returns the long text of --help.
func (*SearchVectors) Help() string {
	return "Examples:\n\n  kissvdb vector search books '[0.12,0.5,-0.3]' -k 5 --filter '{\"lang\":\"es\"}'\n  kissvdb vector search books --like 17"
}

// Run searches.
func (c *SearchVectors) Run(ctx context.Context, s *Session) error {
	vectors := s.Vectors(c.Collection)
	search := client.Search{Text: c.Text, K: int(c.K), WithMeta: true, Exact: c.Exact, MinScore: c.MinScore}
	switch {
	case (c.Vector == "") == (c.Like == ""):
		return &ArgumentError{"<vector>, --like", "give one of them"}
	case c.Like != "":
		like, err := vectors.Get(ctx, c.Like)
		if err != nil {
			return err
		}
		search.Vector = like.Vector
	default:
		if err := s.vector("<vector>", c.Vector, &search.Vector); err != nil {
			return err
		}
	}
	var err error
	if search.Filter, err = s.filter("--filter", c.Filter); err != nil {
		return err
	}
	hits, err := vectors.Search(ctx, search)
	if err != nil {
		return err
	}
	rows := s.Out.Rows("ID", "SCORE", "META")
	for _, hit := range hits {
		if err := rows.Add(hit, hit.ID, strconv.FormatFloat(hit.Score, 'f', 6, 64), formatMeta(hit.Meta)); err != nil {
			return err
		}
	}
	return rows.Close()
}
