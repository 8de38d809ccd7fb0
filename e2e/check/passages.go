package check

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	// Articles is the collection of documents that is embedded.
	Articles = "articles"
	// Poison is a word for which the provider always refuses a passage.
	Poison = "poison"
	// PassageDimensions is the dimension of the provider's vectors.
	PassageDimensions = 8

	articlePrefix  = "doc:" + Articles + ":"
	reservedPrefix = "_kissvdb."
	settingPrefix  = reservedPrefix + "embed:"
)

// Models are the models with which Articles is embedded.
var Models = []string{"small", "large"}

// Article is a document of Articles. Its paragraphs have such a length that each becomes one passage.
type Article struct {
	Tenant     string   `json:"tenant"`
	Title      string   `json:"title"`
	Paragraphs []string `json:"body"`
}

// passages returns the passages of a, for a setting with or without a title field.
func (a *Article) passages(id string, titled bool) (passages []passage) {
	p := passage{ID: id}
	p.Filter.Tenant = a.Tenant
	if titled && a.Title != "" && len(a.Paragraphs) == 0 {
		p.Text = a.Title
		return []passage{p}
	}
	if titled {
		p.Title = a.Title
	}
	for _, p.Text = range a.Paragraphs {
		passages = append(passages, p)
	}
	return passages
}

// Answer is the response to a question.
type Answer struct {
	Question string
	Tenant   string // the tenant to which a filter or a rule has limited the question, if any
	Hits     []Hit
}

// Hit is a passage in an Answer.
type Hit struct {
	ID, Passage string
	Revision    uint64
	Similarity  *float64 // nil if the question had no vector
}

// ofEmbedding reports whether the named item is an article, or is derived from articles.
func ofEmbedding(name string) bool {
	return strings.HasPrefix(name, articlePrefix) || strings.HasPrefix(strings.TrimPrefix(name, vectorPrefix), reservedPrefix)
}

func (s Store) article(id string) (a Article) {
	json.Unmarshal([]byte(s[articlePrefix+id].Value), &a) // A missing article has no paragraphs.
	return a
}

// diff describes a hit that is false in store, or returns "" if there is none.
func (a *Answer) diff(store Store) string {
	for _, hit := range a.Hits {
		article, item := store.article(hit.ID), store[articlePrefix+hit.ID]
		visible := a.Tenant == "" || a.Tenant == article.Tenant
		passages := slices.Concat(article.passages(hit.ID, false), article.passages(hit.ID, true))
		isHit := func(p passage) bool { return p.Text == hit.Passage && a.explains(&p, hit.Similarity) }
		if !visible || hit.Revision != item.Revision || !slices.ContainsFunc(passages, isHit) {
			return fmt.Sprintf("the answer for the tenant %q has %+v, but the article is %+v", a.Tenant, hit, item)
		}
	}
	return ""
}

// explains reports whether one of the models gives p and the question that similarity. This reveals a hit that was
// found by an outdated title.
func (a *Answer) explains(p *passage, similarity *float64) bool {
	if similarity == nil {
		return true
	}
	for _, model := range Models {
		// For up to a minute, a node does not notice that its questions get the vectors of another model.
		for _, asked := range []string{model, embeddingtest.Retrained(model)} {
			var product float64
			question := embeddingtest.Vector(asked, a.Question, PassageDimensions)
			for i, value := range p.vector(model) {
				product += float64(value) * float64(question[i])
			}
			if math.Abs(product-*similarity) < 1e-5 {
				return true
			}
		}
	}
	return false
}

// library follows the articles and their passages through the stream.
type library struct {
	store   Store
	changed map[string]uint64 // the offset of each article's last change
	models  map[string]string // the model of each collection of passages
	active  string            // the collection that answers questions
	titled  bool              // whether the setting of that collection has a title field
}

// Passages checks the vectors that the stream has for articles, and every status that was ready.
func Passages(ops []Op, stream []Event) []*Result {
	vectors := &Result{Name: "passages have the vectors of their model"}
	ready := &Result{Name: "once ready, the passages equal those of a fresh build"}
	claims := slices.DeleteFunc(slices.Clone(ops), func(op Op) bool { return op.Read == nil || !op.Read.Ready })
	slices.SortFunc(claims, func(a, b Op) int { return cmp.Compare(a.Offset, b.Offset) })
	l := library{store: Store{}, changed: map[string]uint64{}, models: map[string]string{}}
	for i := range stream {
		e := &stream[i]
		l.apply(e)
		if model, ok := l.models[e.Data.Collection]; ok && e.Data.Vector != nil {
			vectors.Checked++
			if p := parsePassage(string(e.Data.Meta)); !slices.Equal(e.Data.Vector, p.vector(model)) {
				vectors.violated("offset %d: %s lacks the vector of %s", e.Offset, e.Data.Meta, model)
			}
		}
		for ; len(claims) > 0 && claims[0].Offset <= e.Offset; claims = claims[1:] {
			ready.Checked++
			if has, want := l.passages(claims[0].Read.AtLeast); !maps.Equal(has, want) {
				ready.violated("%v: the passages are %v, want %v", &claims[0], has, want)
			}
		}
	}
	return []*Result{vectors, ready}
}

func (l *library) apply(e *Event) {
	name := l.store.Apply(e)
	if id, ok := strings.CutPrefix(name, articlePrefix); ok {
		l.changed[id] = e.Offset
	}
	if hash, ok := strings.CutPrefix(name, settingPrefix); ok {
		var source struct {
			Active, Next struct {
				Number  uint64
				Setting struct {
					Model      string
					TitleField string `json:"title_field"`
				}
			}
		}
		json.Unmarshal(e.Data.Value, &source)
		l.active = fmt.Sprint(reservedPrefix, hash, ".", source.Active.Number)
		l.titled = source.Active.Setting.TitleField != ""
		l.models[l.active] = source.Active.Setting.Model
		l.models[fmt.Sprint(reservedPrefix, hash, ".", source.Next.Number)] = source.Next.Setting.Model
	}
}

type passage struct {
	ID, Title, Text string
	Filter          struct{ Tenant string }
}

func (p *passage) vector(model string) []float32 {
	return embeddingtest.Vector(model, p.Title+" "+p.Text, PassageDimensions)
}

func parsePassage(meta string) (p passage) {
	json.Unmarshal([]byte(meta), &p)
	return p
}

// passages counts the passages that the active collection has and should have, for the articles that have not changed
// after the given offset.
func (l *library) passages(offset uint64) (has, want map[passage]int) {
	has, want = map[passage]int{}, map[passage]int{}
	prefix := VectorName(l.active, "")
	for name, item := range l.store {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		if p := parsePassage(item.Value); l.changed[p.ID] <= offset {
			has[p]++
		}
	}
	for id, changed := range l.changed {
		article := l.store.article(id)
		for _, p := range article.passages(id, l.titled) {
			if changed <= offset && !strings.Contains(p.Text, Poison) {
				want[p] = 1
			}
		}
	}
	return has, want
}
