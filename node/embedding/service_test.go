package embedding

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// TestHitsAreTrueWithoutAWorker also checks that true hits are found behind more false ones than a search ranks at first.
func TestHitsAreTrueWithoutAWorker(t *testing.T) {
	f := newFixture(t, nil)
	f.put("deleted", "a", paragraphs("price", 300)...)
	f.put("moved", "a", "The price is 5")
	f.put("edited", "a", "The price is 10", "Something else")
	f.ready()
	f.Close()
	f.delete("deleted")
	f.put("moved", "b", "The price is 5")
	f.put("edited", "a", "The price is 100", "Something else")
	f.expect(f.ask("a", "price", 5), "edited: Something else")
	if s := f.status(0); s.Ready || s.Queued != 3 {
		t.Errorf("the status is %+v", s)
	}
}

// TestOtherTenantsDoNotAffectScores has other tenants make a stop word look rare.
func TestOtherTenantsDoNotAffectScores(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", "If the pump rattles", "Guests park outside")
	where, _ := filter.Parse([]byte(`{"tenant":"a"}`))
	scores := func() (all []float64) {
		f.ready()
		answer, err := f.Ask(f.ctx, "c", &Question{Text: "what if", Filter: where, Limit: 2, PerDocument: 2}, node.Read{})
		f.must(nil, err)
		for _, hit := range answer.Hits {
			all = append(all, hit.Score)
		}
		return all
	}
	alone := scores()
	f.put("2", "b", paragraphs("films", 200)...)
	if got := scores(); len(alone) != 2 || !slices.Equal(got, alone) {
		t.Errorf("the scores are %v, but were %v without the other tenant", got, alone)
	}
}

// TestMeaningAloneIgnoresTheWords lets one document fill the first ranking by meaning. The second hit must be the next
// nearest passage, and not one that only has a rare word of the question in another form.
func TestMeaningAloneIgnoresTheWords(t *testing.T) {
	f := newFixture(t, nil)
	f.put("long", "a", paragraphs("pumps", firstDepth+20)...)
	f.put("near", "a", "about x y z")
	f.put("far", "a", "rattled")
	f.ready()
	q := &Question{Text: "All about pumps rattling", TextWeight: new(0.0), Limit: 2, PerDocument: 1}
	answer, err := f.Ask(f.ctx, "c", q, node.Read{})
	f.must(nil, err)
	if len(answer.Hits) != 2 || answer.Hits[1].Passage != "about x y z" {
		t.Errorf("the hits are %+v", answer.Hits)
	}
}

// TestUndoneChangeIsNotReady covers a builder that has seen a delete, but has not yet removed the passage.
func TestUndoneChangeIsNotReady(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", "Rinse the filter")
	f.ready()
	f.Close()
	f.put("1", "a", "Rinse the filter")
	if !f.status(0).Ready {
		t.Error("a write that changes no passage has to wait")
	}
	f.delete("1")
	f.put("1", "a", "Rinse the filter")
	if f.status(0).Ready {
		t.Error("the status is ready before the builder has passed the delete")
	}
	f.restart()
	f.ready()
}

func TestOutageDelaysOnlyNewPassages(t *testing.T) {
	f := newFixture(t, nil)
	f.put("deleted", "a", "Oil the axle")
	f.put("moved", "a", "Rinse the filter", "Something else")
	f.ready()
	f.fake.Fail(faults{Status: 500})
	f.put("new", "b", "Change the filter")
	f.put("moved", "b", "Rinse the filter", "Something else")
	f.delete("deleted")
	f.await(func(s *Status) bool { return s.Passages == 2 && s.Queued == 1 && strings.Contains(s.Error, "500") })
	f.expect(f.ask("b", "filter", 5), "moved: Rinse the filter")
	f.expect(f.ask("b", "?", 5))
	f.fake.Fail(faults{})
	if s := f.ready(); s.Passages != 3 || s.Failed != 0 || s.Error != "" || f.fake.Passages() != 4 {
		t.Errorf("the status is %+v after %d passages were embedded", s, f.fake.Passages())
	}
}

func TestQuestionsLearnOfAnotherModelFromTheWorker(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", "Rinse the filter")
	f.ready()
	f.expect(f.ask("a", "unrelated", 1), "1: Rinse the filter")
	f.fake.Fail(faults{OtherModel: true})
	f.put("2", "b", "Oil the axle")
	f.await(func(s *Status) bool { return s.Error != "" })
	f.expect(f.ask("a", "unrelated", 1))
	f.fake.Fail(faults{})
	f.ready()
	f.expect(f.ask("a", "unrelated", 1), "1: Rinse the filter")
}

func TestSetAsideAndRetry(t *testing.T) {
	f := newFixture(t, nil)
	f.fake.Fail(faults{Poison: "poison"})
	f.put("long", "a", "Short at first")
	f.put("refused", "a", "This is poison", "This is harmless", "More of the poison")
	f.put("wide", strings.Repeat("a", maxFilterBytes), "Never embedded")
	f.ready()
	f.put("long", "a", paragraphs("pumps", 601)...)
	if s := f.ready(); s.Passages != 1 || s.Failed != 4 || len(s.Failures) != 3 || s.Error == "" {
		t.Errorf("the status is %+v", s)
	}
	f.fake.Fail(faults{})
	f.restart()
	f.put("refused", "b", "This is poison", "This is harmless")
	f.delete("wide")
	if s := f.ready(); s.Passages != 1 || s.Failed != 2 {
		t.Errorf("after the edits, the status is %+v", s)
	}
	f.must(f.Retry(f.ctx, "c"))
	if s := f.ready(); s.Passages != 2 || s.Failed != 1 || !strings.Contains(s.Error, "max_passages") {
		t.Errorf("after the retry, the status is %+v", s)
	}
}

func TestMisspelledFieldIsReported(t *testing.T) {
	f := newFixture(t, nil)
	if s := f.ready(); s.Error != "" {
		t.Errorf("an empty collection has the status %+v", s)
	}
	f.must(f.node.State.Put(f.ctx, nodetest.Put("doc:c:1", `{"Body":"Rinse the filter"}`), nil))
	if s := f.ready(); !strings.Contains(s.Error, `["body"]`) {
		t.Errorf("the status is %+v", s)
	}

	// The warning does not wait for the worker, and a title does not count as a text.
	f.must(f.Drop(f.ctx, "c", nil))
	titled := testSetting("m")
	titled.TitleField = "Body"
	f.set(titled)
	for _, s := range []*Status{f.status(0), f.ready()} {
		if !strings.Contains(s.Error, `["body"]`) {
			t.Errorf("the status is %+v", s)
		}
	}
}

func TestDocumentsTakeTurns(t *testing.T) {
	f := newFixture(t, nil)
	f.Close()
	f.put("a long one", "a", paragraphs("pumps", 600)...)
	f.put("short", "a", "Rinse the filter")
	f.restart()
	f.ready()
	var order []string
	f.must(nil, f.view(f.ctx, func(v *fsm.View) {
		for _, meta := range v.Vectors.Readers(v.Offset, v.Time)[0].Metadata() {
			order = append(order, member(meta, "id"))
		}
	}))
	if place := slices.Index(order, "short"); len(order) != 601 || place > 100 {
		t.Errorf("the short document has the place %d of %d", place, len(order))
	}
}

func TestRefusedPassagesTakeTurns(t *testing.T) {
	f := newFixture(t, nil)
	f.Close()
	f.fake.Fail(faults{Poison: "poison", Delay: 20 * time.Millisecond})
	f.put("1", "a", paragraphs("poison", 30)...)
	f.put("2", "b", "Rinse the filter")
	f.restart()
	if s := f.await(func(s *Status) bool { return s.Passages == 1 }); s.Failed == 30 {
		t.Error("the second document has waited for all refusals of the first")
	}
}

// TestBlockedTextDoesNotStallOthers has a gateway refuse one text with a status that is never blamed on a passage.
func TestBlockedTextDoesNotStallOthers(t *testing.T) {
	f := newFixture(t, nil)
	f.fake.Fail(faults{Poison: "poison", Refusal: 404})
	f.put("1", "a", "This is harmless")
	f.put("2", "a", "This is poison")
	f.put("3", "a", "This is harmless")
	f.await(func(s *Status) bool { return s.Passages == 2 && s.Queued == 1 && s.Failed == 0 })
}

func TestStatusSaysWhyQuestionsHaveNoVector(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", "Rinse the filter")
	f.ready()
	f.fake.Fail(faults{Key: "another"})
	f.expect(f.ask("a", "filter", 1), "1: Rinse the filter")
	f.await(func(s *Status) bool { return s.Ready && strings.Contains(s.Error, "401") })
	f.fake.Fail(faults{})
	f.put("2", "a", "Oil the axle")
	if s := f.ready(); s.Error != "" {
		t.Errorf("after a batch, the status is %+v", s)
	}
}

func TestReadyBesideEndlessEdits(t *testing.T) {
	f := newFixture(t, nil)
	f.fake.Fail(faults{Delay: 50 * time.Millisecond})
	f.put("1", "a", "The first version")
	target := f.node.Offset()
	for i := 0; !f.status(target).Ready; i++ {
		f.put("1", "a", fmt.Sprint("The version ", i))
	}
}

func TestSwitch(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", paragraphs("pumps", 3)...)
	f.ready()
	wider := testSetting("m")
	wider.FilterFields = []string{"tenant", "year"}
	f.set(wider)
	if s := f.ready(); len(s.FilterFields) != 2 || s.Passages != 3 || f.fake.Passages() != 3 {
		t.Errorf("the status is %+v after %d passages were embedded", s, f.fake.Passages())
	}

	f.fake.Fail(faults{Poison: "about", Refusal: 503})
	f.set(testSetting("canceled"))
	f.await(func(s *Status) bool { return !s.Ready && s.Model == "m" && s.Next.Error != "" })
	f.set(wider)
	f.ready()

	f.fake.Fail(faults{})
	for f.set(testSetting("other")); !f.status(0).Ready; {
		f.expect(f.ask("a", "pumps 1", 1), "1: All about pumps 1")
	}
	// The lease, the source, and one index with its report and a manifest remain.
	testenv.Until(t, func() bool { return len(f.reserved()) == 5 })
}

func TestFullMemory(t *testing.T) {
	f := newSmallFixture(t)
	f.put("old", "a", "Oil the axle")
	f.ready()
	f.fake.Fail(faults{Hang: true})
	f.put("new", "a", "Rinse the filter")
	f.fillMemory()
	f.fake.Fail(faults{})
	f.delete("old")
	f.await(func(s *Status) bool { return !s.Ready && s.Passages == 0 && strings.Contains(s.Error, "no room") })
	f.must(f.node.State.Delete(f.ctx, *deleteKey("large"), nil))
	if s := f.ready(); s.Passages != 1 || f.fake.Passages() != 2 {
		t.Errorf("the status is %+v after %d passages were embedded", s, f.fake.Passages())
	}
}

func TestWritesAreFenced(t *testing.T) {
	f := newFixture(t, nil)
	f.ready()
	f.Close()
	f.must(f.node.State.Delete(f.ctx, *deleteKey(leaseKey), nil))
	src := f.active().source
	former, err := acquire(f.ctx, f.node, 0, src)
	f.must(nil, err)
	current, err := acquire(f.ctx, f.node, former.revision, src)
	f.must(nil, err)
	f.must(nil, current.write(src, putKey("k", 1)))
	if err := former.write(src, putKey("k", 2)); !fault.Is(err, fault.RevisionMismatch) {
		t.Errorf("a write under a former lease: %v", err)
	}
	f.must(f.Retry(f.ctx, "c"))
	if err := current.write(src, putKey("k", 3)); !fault.Is(err, fault.RevisionMismatch) {
		t.Errorf("a write for a former source: %v", err)
	}
}

func TestTamperingIsRepaired(t *testing.T) {
	f := newFixture(t, nil)
	f.put("1", "a", "Rinse the filter")
	f.ready()
	f.must(f.node.Vectors.Drop(f.ctx, record.VectorDrop{Collection: []byte(f.active().name)}, nil))
	f.ready()
	f.expect(f.ask("a", "filter", 5), "1: Rinse the filter")

	f.must(f.node.Vectors.Create(f.ctx, record.VectorCreate{Collection: []byte("mine"), Dim: 1, Metric: record.Dot}, nil))
	src := f.active().source
	src.Collection = "mine"
	f.must(f.node.State.Put(f.ctx, *putKey(sourceKey("c"), src), nil))
	if _, err := f.Status(f.ctx, "c", 0, node.Read{}); !fault.Is(err, fault.WrongType) {
		t.Errorf("a source that names another collection: %v", err)
	}
	f.set(testSetting("m"))
	f.ready()
	f.must(f.node.State.Delete(f.ctx, *deleteKey(sourceKey("c")), nil))
	testenv.Until(t, func() bool { return slices.Equal(f.reserved(), []string{"mine"}) })
}

func TestEditedSettingIsRefused(t *testing.T) {
	f := newFixture(t, nil)
	x := f.active()
	x.Setting.FilterFields = []string{"year"}
	f.must(f.node.State.Put(f.ctx, *x.source.put(), nil))
	if _, err := f.Status(f.ctx, "c", 0, node.Read{}); !fault.Is(err, fault.WrongType) {
		t.Errorf("the error is %v", err)
	}
	f.set(x.Setting)
	f.ready()
}

func TestSetNeedsVersion08(t *testing.T) {
	t.Parallel()
	for version, refused := range map[string]bool{"0.7.0": true, "0.10.0": false} {
		s := Open(Config{}, nodetest.Open(t, func(s *nodetest.Settings) { s.Version = version }))
		if err := s.checkVersions(t.Context()); fault.Is(err, fault.Overloaded) != refused {
			t.Errorf("version %s: %v", version, err)
		}
	}
}

// TestRandomChangesAcrossGaps compares the passages with the documents on a node that retains only a few events, while
// the worker stops, the provider fails and the model is switched. The simulation in e2e/chaos adds the faults of a
// cluster, but retains all events.
func TestRandomChangesAcrossGaps(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFixture(t, func(s *nodetest.Settings) { s.Dir, s.PeerAddress, s.Events.BufferSize = "", "", 16 })
			r := rand.New(rand.NewPCG(seed, 0))
			docs := map[string][]string{} // the passages of each document, in the form "tenant id: passage"
			for range 4 {
				f.set(testSetting(fmt.Sprint("m", r.IntN(2))))
				f.fake.Fail([]faults{{}, {Status: 500, Every: 3}, {MaxInputs: 3}, {Short: true}}[r.IntN(4)])
				stop := r.IntN(60)
				for i := range 60 {
					if i == stop {
						f.Close()
					}
					f.changeAtRandom(r, docs)
				}
				f.fake.Fail(faults{})
				f.restart()
				f.ready()
				f.expect(f.storedPassages(), allOf(docs)...)
			}
			nodetest.PutKeys(t, f.node, 40)
			if !f.status(0).Ready {
				t.Error("a gap without changes has ended the readiness")
			}
		})
	}
}

func allOf(docs map[string][]string) []string {
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(docs))...)))
}

// changeAtRandom writes or deletes a document, and checks the answer to a question.
func (f *fixture) changeAtRandom(r *rand.Rand, docs map[string][]string) {
	id, tenant := fmt.Sprint(r.IntN(20)), fmt.Sprint("t", r.IntN(2))
	texts := slices.DeleteFunc(paragraphs("pumps", r.IntN(6)), func(string) bool { return r.IntN(3) == 0 })
	docs[id] = nil
	for _, text := range texts {
		docs[id] = append(docs[id], tenant+" "+id+": "+text)
	}
	if len(texts) == 0 {
		f.delete(id)
	} else {
		f.put(id, tenant, texts...)
	}
	all := allOf(docs)
	for _, hit := range f.ask("t0", "pumps", maxHits) {
		if !slices.Contains(all, "t0 "+hit) {
			f.t.Fatalf("the hit %q is false", hit)
		}
	}
}

// storedPassages returns the points of the active index, and checks their vectors.
func (f *fixture) storedPassages() (all []string) {
	x := f.active()
	page, _, err := f.node.Vectors.Find(f.ctx, x.name, &vector.FindQuery{Limit: 1000, WithVectors: true}, node.Read{})
	f.must(nil, err)
	for _, p := range page.Points {
		text := member(p.Meta, "text")
		if !slices.Equal(p.Vector, embeddingtest.Vector(x.Setting.Model, text, dimensions)) {
			f.t.Errorf("%s has a wrong vector", p.Meta)
		}
		all = append(all, member(p.Meta, "filter.tenant")+" "+member(p.Meta, "id")+": "+text)
	}
	slices.Sort(all)
	return all
}
