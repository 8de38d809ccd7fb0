package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// AskDocuments prints the passages that best match a question.
type AskDocuments struct {
	Collection  string   `arg:"" help:"Name of the collection."`
	Text        []string `arg:"" help:"The question. With -, the standard input."`
	Language    string   `placeholder:"LANGUAGE" help:"Find other forms of the words, and ignore stop words: spanish and others, or none. Without it, english if the question can be embedded."`
	TextWeight  *float64 `placeholder:"WEIGHT" help:"Share of the words in the score, from 0 (meaning alone) to 1. Without it, 0.5."`
	Filter      string   `placeholder:"JSON" help:"Only search documents that match. It may use $$id and the --filter-fields of embed set."`
	Fields      []string `placeholder:"FIELD" help:"Fields of the documents to print too."`
	Limit       int64    `min:"1" max:"100" default:"5" help:"How many passages to print."`
	PerDocument int64    `min:"1" max:"100" default:"1" help:"How many of them may come from one document."`
	Reading
}

// Help returns the long text of --help.
func (*AskDocuments) Help() string {
	return "Ranks passages by meaning and by words. The collection needs a setting from kissvdb embed set. Example:\n\n" +
		`  kissvdb doc ask articles 'How do I clean the pump?' --per-document 3`
}

// Run asks the question and prints the hits.
func (c *AskDocuments) Run(ctx context.Context, s *Session) error {
	if err := checkTextWeight(c.TextWeight); err != nil {
		return err
	}
	text, err := s.read("<text>", strings.Join(c.Text, " "))
	if err != nil {
		return err
	}
	filter, err := s.filter("--filter", c.Filter)
	if err != nil {
		return err
	}
	answer, err := s.Documents(c.Collection).Ask(ctx, client.Question{
		Text: string(text), Filter: filter, Limit: int(c.Limit), PerDocument: int(c.PerDocument), Fields: c.Fields,
		Language: c.Language, TextWeight: c.TextWeight,
	})
	if err != nil {
		return err
	}
	if !answer.Semantic {
		fmt.Fprintln(s.Stderr, "warning: the question could not be embedded, so the passages are ranked by words alone")
	}
	if len(answer.Hits) == 0 && !s.explainNoMatch(ctx, c.Collection, filter) {
		s.noteUnembedded(ctx, c.Collection)
	}
	return c.print(s.Out, answer)
}

// print prints the hits. Among the formats with columns, only the table has the similarity, because scripts rely on
// the column positions of the others.
func (c *AskDocuments) print(out *results.Printer, answer client.Answer) error {
	switch {
	case out.Format == results.JSON:
		return out.Line(answer)
	case out.Format == "" && out.Tabular():
		return printPassages(out, answer.Hits)
	}
	columns := []string{"ID", "SCORE", "FIELD", "PASSAGE"}
	if c.Fields != nil {
		columns = append(columns, "DOCUMENT")
	}
	const similarityColumn = 2
	if out.Tabular() {
		columns = slices.Insert(columns, similarityColumn, "SIMILARITY")
	}
	rows := out.Rows(columns...)
	for _, hit := range answer.Hits {
		cells := []string{hit.ID, formatScore(&hit.Score, 3), hit.Field, hit.Passage, string(hit.Doc)}
		if out.Tabular() {
			cells = slices.Insert(cells, similarityColumn, formatScore(hit.Similarity, 3))
		}
		if err := rows.Add(hit, cells[:len(columns)]...); err != nil {
			return err
		}
	}
	return rows.Close()
}

// printPassages prints each hit as a paragraph, because a table on a terminal would cut off most of its passage.
func printPassages(out *results.Printer, hits []client.PassageHit) error {
	for _, hit := range hits {
		facts := fmt.Sprintf("%s, score %.3f", hit.Field, hit.Score)
		if hit.Similarity != nil {
			facts += ", similarity " + formatScore(hit.Similarity, 3)
		}
		heading := fmt.Sprintf("%s (%s) %s", hit.ID, facts, string(hit.Doc))
		passage := strings.Join(strings.Fields(hit.Passage), " ")
		_, err := fmt.Fprintf(out.Out, "%s\n  %s\n\n", results.Printable(heading), results.Printable(passage))
		if err != nil {
			return err
		}
	}
	return nil
}

// noteUnembedded prints a note if the embedding of collection is incomplete, or has produced no passage.
func (s *Session) noteUnembedded(ctx context.Context, collection string) {
	// Errors are ignored, because a token with rules may ask questions, but may not read the status.
	if status, err := s.Documents(collection).Embedding(ctx); err == nil && (!status.Ready || status.Passages == 0) {
		fmt.Fprintf(s.Stderr, "note: %s\n", describeStatus(collection, status))
	}
}
