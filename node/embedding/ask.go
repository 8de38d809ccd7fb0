package embedding

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node"
)

const (
	maxQuestionBytes = 4 << 10
	maxHits          = 100
	// firstDepth is the number of passages that a question takes from each ranking at first.
	firstDepth = 100
)

// Question asks for the passages that fit a text best.
type Question struct {
	Text        string
	Language    string         // selects stems and stop words, as in search.Options; see defaultLanguage
	TextWeight  *float64       // the share of the words in the score, from 0 to 1; nil means evenWeight
	Filter      *filter.Filter // selects documents; nil selects all
	Limit       int
	PerDocument int // the maximum number of hits from one document
	// MayEmbed, if not nil, is called before the question is sent to the provider. If it returns false, the passages are
	// ranked by words alone.
	MayEmbed func() bool
}

// Answer holds the hits of a question, best first. Each of them is true at Offset.
type Answer struct {
	Hits     []Hit
	Semantic bool // false if the passages were ranked by words alone
	Offset   uint64
}

// Hit is a passage of a document.
type Hit struct {
	Document       *state.Item
	Field, Passage string
	Score          float64
	Similarity     float64 // the cosine between the passage and the question; zero unless the answer is semantic
}

func (q *Question) validate() error {
	if strings.TrimSpace(q.Text) == "" {
		return invalid("text is empty")
	}
	return cmp.Or(
		checkRange("the length of text in bytes", len(q.Text), 1, maxQuestionBytes),
		checkRange("limit", q.Limit, 1, maxHits),
		checkRange("per_document", q.PerDocument, 1, maxMaxPassages),
	)
}

// Ask answers a question from the documents of a collection that are in the scope of r. It waits for the provider
// before it begins its scan, so a gate runs twice: before the provider gets the question, and within the scan.
func (s *Service) Ask(ctx context.Context, collection string, q *Question, r node.Read) (*Answer, error) {
	if err := q.validate(); err != nil {
		return nil, err
	}
	for patience := questionTimeout; ; {
		in, err := s.beginInquiry(ctx, collection, q, r)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		waiting, cancel := context.WithTimeout(ctx, min(patience, timeLeft(ctx)*3/4))
		if q.MayEmbed == nil || q.MayEmbed() {
			err = in.setVector(s.questionVector(waiting, in.index, q.Text))
		}
		cancel()
		if err != nil {
			return nil, err
		}
		patience -= time.Since(began)
		if answer, err := s.answer(ctx, in, r); answer != nil || err != nil {
			return answer, err
		}
	}
}

// beginInquiry returns the search for q in the active index of a collection, unless the asker or the question is refused.
func (s *Service) beginInquiry(ctx context.Context, collection string, q *Question, r node.Read) (*inquiry, error) {
	if r.Meter != nil {
		defer r.Meter.EndScan() // The scan must not include the wait for the provider.
	}
	var (
		item   *state.Item
		offset uint64
	)
	scope, err := s.node.LookUp(ctx, r, func(v *fsm.View, _ int64) { item, offset = get(v, sourceKey(collection)), v.Offset })
	if err != nil {
		return nil, err
	}
	src, err := sourceOf(collection, item, offset)
	if err != nil {
		return nil, err
	}
	in, err := newInquiry(src.Active, q)
	if err != nil {
		return nil, err
	}
	return in, in.restrict(scope, r.Gate)
}

// timeLeft returns the time until the deadline of ctx, or a long time if it has none.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return time.Hour
}

// answer ranks the passages for in. It returns nil if another index has become active since in was prepared.
func (s *Service) answer(ctx context.Context, in *inquiry, r node.Read) (answer *Answer, err error) {
	if r.Meter != nil {
		defer r.Meter.EndScan()
	}
	rank := func(ctx context.Context) error {
		scope, err := s.node.ScanView(ctx, node.Read{Scope: r.Scope, Gate: r.Gate, Continues: r.Linearizable, Observed: r.Observed}, in.capture)
		if err != nil || !in.isActive() {
			return err
		}
		if err := in.restrict(scope, r.Gate); err != nil {
			return err
		}
		s.questions.Add(1)
		if !in.isSemantic() {
			s.wordsOnly.Add(1)
		}
		hits, err := in.rank(ctx)
		if err == nil {
			answer = &Answer{Hits: hits, Semantic: in.isSemantic(), Offset: in.offset}
		}
		return err
	}
	err = s.node.Scan(ctx, in.index.name, node.Read{Scope: r.Scope, Gate: r.Gate, Meter: r.Meter}, rank, &in.query)
	return answer, err
}

// inquiry is the search for a question in one index.
type inquiry struct {
	*Question
	index *index
	rule  *filter.Filter // selects the documents that the asker may read
	query vector.Query   // without a vector if the provider has made none

	// These fields hold the data at one offset.
	offset uint64
	now    int64
	keys   *state.Store
	points *vector.Reader // nil before the collection is created

	candidates map[string]*candidate
}

// candidate is a document of which a search has found a passage.
type candidate struct {
	item     *state.Item
	passages map[string]bool // the ids of its passages, or none if the document must not be in the answer
}

func newInquiry(x *index, q *Question) (*inquiry, error) {
	if err := x.checkFilter("the filter", q.Filter); err != nil {
		return nil, err
	}
	words, err := parseWords(q.Text, q.Language)
	if err != nil {
		return nil, err
	}
	query := vector.Query{K: firstDepth, Text: words, Filter: q.Filter.Renamed(metadataPath)}
	return &inquiry{Question: q, index: x, query: query, candidates: map[string]*candidate{}}, nil
}

// restrict limits in to the documents in scope. gate is the origin of the scope, or nil if that is a token.
func (in *inquiry) restrict(scope *filter.Scope, gate node.Gate) error {
	in.rule = scope.Of(record.Documents, in.index.source.Collection)
	if gate != nil {
		return in.index.checkFilter("the filter of the gate", in.rule)
	}
	return in.index.checkFilter("a rule of the token", in.rule)
}

// checkFilter returns an error if f tests something that the passages of x lack.
func (x *index) checkFilter(what string, f *filter.Filter) error {
	for _, path := range f.Paths() {
		if path == filter.IDPath || slices.Contains(x.Setting.FilterFields, path) {
			continue
		}
		if path == filter.WholeDocument {
			path = "$text"
		}
		return invalid("%s uses %.256q, but a question can only be narrowed by $id and the filter_fields %s",
			what, path, encode(x.Setting.FilterFields))
	}
	return nil
}

// metadataPath returns the path at which a passage's metadata has the value that its document has at path.
func metadataPath(path string) string {
	if path == filter.IDPath {
		return "id"
	}
	return "filter." + path
}

func (in *inquiry) isSemantic() bool { return in.query.Vector != nil }

func (in *inquiry) capture(v *fsm.View, now int64) {
	in.offset, in.now, in.keys = v.Offset, now, v.State.Copy()
	in.points, _ = v.Vectors.Reader(in.index.name, v.Offset, now)
}

// isActive reports whether the captured data has the same active index.
func (in *inquiry) isActive() bool {
	item, ok := in.keys.Get(sourceKey(in.index.source.Collection), 0)
	if !ok || item.Revision == in.index.source.revision {
		return ok
	}
	src, err := decodeSource(item)
	return err == nil && src.Active.name == in.index.name
}

// rank returns the hits. It widens the search until enough of the passages that it finds may be used.
func (in *inquiry) rank(ctx context.Context) ([]Hit, error) {
	if in.points == nil {
		return nil, nil
	}
	rule := in.rule.Renamed(metadataPath)
	points := in.points.Within(&filter.Scope{Filter: func(record.Model, string) *filter.Filter { return rule }})
	for query := in.query; ; query.K *= 4 {
		found, err := points.Candidates(ctx, &query)
		if err != nil {
			return nil, err
		}
		hits, err := in.pick(ctx, combine(found, query.K, in.textWeight()))
		if err != nil || len(hits) == in.Limit || max(len(found.Nearest), len(found.Relevant)) < query.K {
			return hits, err
		}
	}
}

// pick returns the first of the found passages that are true, within the limits of the question.
func (in *inquiry) pick(ctx context.Context, found []scoredPassage) (hits []Hit, err error) {
	taken := map[string]int{}
	for _, h := range found {
		if err := ctx.Err(); err != nil || len(hits) == in.Limit {
			return hits, err
		}
		id := member(h.Meta, "id")
		if in.candidates[id] == nil {
			in.candidates[id] = in.examine(id)
		}
		if c := in.candidates[id]; c.passages[h.ID] && taken[id] < in.PerDocument {
			taken[id]++
			hits = append(hits, Hit{c.item, member(h.Meta, "field"), member(h.Meta, "text"), h.score, h.Similarity})
		}
	}
	return hits, nil
}

// examine looks up a document. It splits the document only if it has changed since its manifest was written.
func (in *inquiry) examine(id string) *candidate {
	item, ok := in.keys.Get(in.index.documentPrefix()+id, in.now)
	if !ok || !in.rule.Match(id, item.Value()) || !in.Filter.Match(id, item.Value()) {
		return &candidate{}
	}
	m, ok := in.keys.Get(in.index.manifestKey(id), in.now)
	if !ok || member(m.Value(), "version") != versionOf(item) {
		return &candidate{item, in.index.parse(id, item).ids}
	}
	c := &candidate{item, map[string]bool{}}
	for _, passage := range filter.StringsAt(m.Value(), "passages") {
		c.passages[passage] = true
	}
	return c
}
