package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

const (
	// defaultPassages and maxPassages are the default and the largest number of hits that the nodes give to a question.
	defaultPassages, maxPassages = 5, 100
	// minExcerpt is the size below which a document is not shortened for the sake of other hits.
	minExcerpt = 800

	noteExcerpts = "The documents that are marked as truncated are only excerpts. Do not write them back. " + adviceGet
)

// A hit is what a search or a question has found in a document.
type hit struct {
	members result // all but the document
	doc     json.RawMessage
	matches highlights
}

func (s *Server) search(ctx context.Context, a *arguments) (result, error) {
	found, err := s.Client.Documents(a.Collection).Search(ctx, client.TextSearch{
		Text: a.Text, Language: a.Language, Filter: a.Filter, Fields: a.Fields,
		Limit: cmp.Or(a.Limit, defaultLimit), Offset: a.Offset, Highlight: true,
	})
	if err != nil {
		return nil, err
	}
	var hits []hit
	for _, h := range found.Hits {
		hits = append(hits, hit{result{"id": h.ID, "revision": h.Revision, "score": h.Score}, h.Doc, h.Highlights})
	}
	r := result{"count": found.Count}
	if next := a.Offset + len(hits); next < found.Count {
		r["next_offset"] = next
	}
	return r, cmp.Or(addHits(r, hits, a.Offset), s.noteSlips(ctx, a, r, documentsOf(hits)))
}

func (s *Server) ask(ctx context.Context, a *arguments) (result, error) {
	docs, r := s.Client.Documents(a.Collection), result{}
	question := client.Question{
		Text: a.Text, Language: a.Language, TextWeight: a.textWeight(), Filter: a.Filter, Fields: a.Fields,
		Limit: min(a.Offset+cmp.Or(a.Limit, defaultPassages), maxPassages), PerDocument: cmp.Or(a.PerDocument, maxPassages),
	}
	answer, err := docs.Ask(ctx, question)
	if isUnknownMember(err, "language") {
		r.addNote("The language was ignored, because the cluster is too old for it.")
		question.Language = ""
		answer, err = docs.Ask(ctx, question)
	}
	if isUnknownMember(err, "text_weight") {
		r.addNote("The text_weight was ignored, because the cluster is too old for it.")
		question.TextWeight = nil
		answer, err = docs.Ask(ctx, question)
	}
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrNotEnabled) {
		return nil, advise(err, cmp.Or(s.explainEmpty(ctx, a.Collection), "The tool search needs no embedding."))
	}
	if err != nil {
		return nil, err
	}
	var hits []hit
	for _, h := range answer.Hits[min(a.Offset, len(answer.Hits)):] {
		members := result{"id": h.ID, "revision": h.Revision, "score": h.Score, "field": h.Field, "passage": h.Passage}
		if h.Similarity != nil {
			members["similarity"] = *h.Similarity
		}
		hits = append(hits, hit{members: members, doc: h.Doc})
	}
	r["semantic"] = answer.Semantic
	if len(answer.Hits) == 0 {
		r.addNote("No passage was found. " + s.explainNoPassage(ctx, a, answer.Semantic))
	}
	return r, cmp.Or(addHits(r, hits, a.Offset), s.noteSlips(ctx, a, r, documentsOf(hits)))
}

// textWeight returns the weight of a question. A weight of 0 counts, unless the application has filled in every number,
// which shows in a limit of 0.
func (a *arguments) textWeight() *float64 {
	isFilledIn := a.givenAsZero("limit") || a.givenAsZero("per_document")
	if a.givenAsZero("text_weight") && !isFilledIn {
		return new(0.0)
	}
	return a.TextWeight
}

// isUnknownMember reports whether a node has refused a request because it does not know one of its members.
func isUnknownMember(err error, name string) bool {
	return err != nil && strings.Contains(err.Error(), `unknown member "`+name+`"`)
}

func (s *Server) explainNoPassage(ctx context.Context, a *arguments, semantic bool) string {
	switch count, err := s.Client.Documents(a.Collection).Count(ctx, a.Filter); {
	case err == nil && count == 0 && a.Filter != nil:
		return "No document matches the filter."
	case err == nil && count == 0:
		return "There is nothing to ask."
	case !semantic:
		return "The provider of embeddings has not answered, so only words were compared. Try other words, or ask again later."
	}
	return "The documents are not embedded yet, or have no text in the embedded fields. Call describe, or use search."
}

func documentsOf(hits []hit) (docs []json.RawMessage) {
	for _, h := range hits {
		docs = append(docs, h.doc)
	}
	return docs
}

// addHits lists the hits, of which the first has the given offset. If their documents do not all fit, it shortens the
// long ones, so that they do not displace other hits.
func addHits(r result, hits []hit, offset int) error {
	p := newPage(r, offset, unlimited, adviceGet, "hits")
	p.position = offset
	share, shortened := fairShare(hits, p.room), false
	for _, h := range hits {
		cut, err := h.attachDocument(share)
		if err != nil {
			return err
		}
		if !p.add("hits", h.members) {
			break
		}
		shortened = shortened || cut
	}
	if shortened {
		r.markCut(noteExcerpts)
	}
	return nil
}

// fairShare returns the largest size to which the documents can be limited so that all hits fit into room, but at least
// minExcerpt.
func fairShare(hits []hit, room int) int {
	const overhead = len(`,\"doc\":,\"truncated\":true`)
	var sizes []int
	for _, h := range hits {
		room -= sizeOf(h.members) + overhead
		sizes = append(sizes, sizeOf(h.doc))
	}
	slices.Sort(sizes)
	for i, size := range sizes {
		if share := room / (len(sizes) - i); size > share {
			return max(share, minExcerpt)
		}
		room -= size
	}
	return pageSize
}

// attachDocument adds at most size bytes of the document, if any, to the members. It reports whether that is only a
// part.
func (h hit) attachDocument(size int) (cut bool, err error) {
	if h.doc == nil {
		return false, nil
	}
	if sizeOf(h.doc) <= size {
		h.members["doc"] = h.doc
		return false, nil
	}
	// The brackets make the document a nested value, whose own members may be dropped.
	short, err := fit([]any{h.doc}, size, h.matches)
	if err != nil {
		return false, err
	}
	h.members["doc"], h.members["truncated"] = short[1:len(short)-1], true
	return true, nil
}
