package corpus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// An Item is a document or a question of a Judged collection.
type Item struct{ ID, Text string }

// Judged is a collection of documents and questions with binary relevance judgments.
type Judged struct {
	Documents, Questions []Item

	// relevant maps the id of each question to the ids of its relevant documents.
	relevant map[string]map[string]bool
}

// ReadJudged reads a collection from three files in dir. Each line of docs.jsonl and queries.jsonl is an
// object with "id" and "text". The file qrels.tsv has a header, followed by lines with a question id, a
// document id, and a grade, which is 0 if the document is not relevant.
func ReadJudged(dir string) (*Judged, error) {
	documents, err1 := readItems(filepath.Join(dir, "docs.jsonl"))
	questions, err2 := readItems(filepath.Join(dir, "queries.jsonl"))
	judgments, err3 := os.ReadFile(filepath.Join(dir, "qrels.tsv"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	j := &Judged{Documents: documents, Questions: questions, relevant: map[string]map[string]bool{}}
	_, rows, _ := strings.Cut(string(judgments), "\n")
	for row := range strings.Lines(rows) {
		var question, document string
		var grade int
		if _, err := fmt.Sscan(row, &question, &document, &grade); err != nil {
			return nil, fmt.Errorf("qrels.tsv: %q: %w", row, err)
		}
		if grade > 0 {
			if j.relevant[question] == nil {
				j.relevant[question] = map[string]bool{}
			}
			j.relevant[question][document] = true
		}
	}
	return j, nil
}

func readItems(path string) (items []Item, _ error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(content) {
		var item Item
		if err := json.Unmarshal(line, &item); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, len(items)+1, err)
		}
		items = append(items, item)
	}
	return items, nil
}

// NDCG returns the mean nDCG@10 of all questions. rankings[i] has the ids of the documents that
// were found for Questions[i], best first.
func (j *Judged) NDCG(rankings [][]string) float64 {
	var sum float64
	for i, question := range j.Questions {
		relevant := j.relevant[question.ID]
		var gain, ideal float64
		for rank := range 10 {
			discount := 1 / math.Log2(float64(rank+2))
			if rank < len(rankings[i]) && relevant[rankings[i][rank]] {
				gain += discount
			}
			if rank < len(relevant) {
				ideal += discount
			}
		}
		if ideal > 0 {
			sum += gain / ideal
		}
	}
	return sum / float64(len(j.Questions))
}
