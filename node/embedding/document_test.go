package embedding

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

func TestTitlesPrecedePassages(t *testing.T) {
	long := "a" + strings.Repeat("ж", 150)
	for _, c := range []struct {
		fields, doc string
		want        []string // the field and the input of each passage
	}{
		{"body", `{"title":" Pumps ","body":"Rinse it."}`, []string{"body Pumps\n\nRinse it."}},
		{"title body", `{"title":"Pumps","body":"Rinse it."}`, []string{"body Pumps\n\nRinse it."}},
		{"body", `{"title":7,"body":"Rinse it."}`, []string{"body Rinse it."}},
		{"body", `{"title":"Pumps","body":" "}`, []string{"title Pumps"}},
		{"title body", `{"title":"Pumps"}`, []string{"title Pumps"}},
		{"body", `{"title":"` + long + `","body":"Rinse it."}`, []string{"body " + long[:199] + "\n\nRinse it."}},
		{"body", `{"title":"` + long + `"}`, []string{"title " + long}},
		{"body", `{}`, nil},
	} {
		setting := Setting{Fields: strings.Fields(c.fields), TitleField: "title", PassageBytes: 1000}
		var got []string
		for p := range setting.passagesOf(c.doc) {
			got = append(got, p.field+" "+p.withTitle())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s of %s: got %q, want %q", c.fields, c.doc, got, c.want)
		}
	}
}

// TestStoredNamesNeverChange has the values of version 0.8. If they changed, every index would be embedded again.
func TestStoredNamesNeverChange(t *testing.T) {
	x := &index{Number: 1, Setting: testSetting("m"), Probe: []byte("1234")}
	d := x.parse("1", state.Derived("doc:c:1", `{"title":"Pumps","body":"Rinse the filter"}`))
	got := []string{x.checksum(), d.passages[0].id, string(d.metadata(d.passages[0]))}
	want := []string{"5yLEj_csksv_wccFWnBYOg", "0n-LY_riWx96f6GdPl2YrQ", `{"id":"1","filter":{},"field":"body","text":"Rinse the filter"}`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChangedTitleHidesPassages(t *testing.T) {
	f := newFixture(t, nil)
	setting := testSetting("m")
	setting.TitleField = "title"
	f.set(setting)
	put := func(title string) {
		f.must(f.node.State.Put(f.ctx, nodetest.Put("doc:c:1", `{"tenant":"a","title":"`+title+`","body":"Rinse it"}`), nil))
	}
	put("Secret")
	f.ready()
	answer, err := f.Ask(f.ctx, "c", &Question{Text: "pumps secret", Limit: 1, PerDocument: 1}, node.Read{})
	f.must(nil, err)
	want := dot(embeddingtest.Vector("m", "pumps secret", dimensions), embeddingtest.Vector("m", "Secret Rinse it", dimensions))
	if hit := answer.Hits[0]; hit.Passage != "Rinse it" || math.Abs(hit.Similarity-want) > 1e-6 {
		t.Errorf("the hit is %+v, want the similarity %f", hit, want)
	}

	f.fake.Fail(faults{Status: 500})
	f.expect(f.ask("a", "secret", 1), "1: Rinse it")
	f.Close()
	put("Pumps")
	f.expect(f.ask("a", "secret", 1))
}
