package embedding

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

type faults = embeddingtest.Faults

const (
	dimensions = 32
	poison     = " with poison, which also makes it longer than the probe"
)

// simulatedProvider serves handler inside a synctest bubble, and returns the configuration that leads to it.
func simulatedProvider(t *testing.T, handler http.Handler) Config {
	host := new(simnet.Network).NewHost()
	listener, err := host.Listen("tcp", "127.0.0.1:80")
	if err != nil {
		t.Fatal(err)
	}
	go http.Serve(listener, handler)
	t.Cleanup(host.Kill)
	return Config{URL: "http://127.0.0.1/v1/", Dial: host.Dial, MaxDim: dimensions}
}

// simulatedEmbedder returns an embedder of the trial lane whose provider is handler. It works inside a synctest bubble.
func simulatedEmbedder(t *testing.T, handler http.Handler) *embedder {
	x := &index{
		Setting: Setting{Model: "m", PassagePrefix: "passage: ", QuestionPrefix: "query: "},
		probe:   embeddingtest.Vector("m", probeText, dimensions),
	}
	p := newProvider(t.Context(), simulatedProvider(t, handler))
	return newEmbedder(p, x, trialLane, newSlots(), new(pause))
}

// embedFor tries for the given time to embed 100 passages, of which three are longer and poisoned. It checks the vectors.
func embedFor(t *testing.T, e *embedder, d time.Duration) (embedded int, refused []string) {
	var passages []passage
	for i := range 100 {
		text := fmt.Sprint("text ", i)
		if i%40 == 7 {
			text += poison
		}
		passages = append(passages, passage{id: text, text: text})
	}
	h := newProviderResults()
	for end := time.Now().Add(d); time.Now().Before(end) && len(passages) > 0; {
		_ = e.embed(t.Context(), passages, h)
		passages = slices.DeleteFunc(passages, func(p passage) bool { return !h.lacks(p) })
	}
	for text, vector := range h.vectors {
		if !slices.Equal(vector, embeddingtest.Vector("m", "passage: "+text, dimensions)) {
			t.Errorf("%q has a wrong vector", text)
		}
	}
	return len(h.vectors), slices.Sorted(maps.Keys(h.refusals))
}

func TestEmbedderAgainstFaults(t *testing.T) {
	poisoned := []string{"text 47" + poison, "text 7" + poison, "text 87" + poison}
	for _, c := range []struct {
		faults      faults
		embedded    int
		refused     []string
		maxRequests int
	}{
		{faults{}, 100, nil, 4},
		{faults{Poison: "poison"}, 97, poisoned, 80},
		{faults{MaxBytes: 60, Refusal: 413}, 97, poisoned, 80},
		{faults{Poison: "poison", Refusal: 403}, 97, poisoned, 80},
		{faults{Poison: "poison", Refusal: 500}, 97, poisoned, 120},
		{faults{Poison: "poison", Status: 429, Every: 3}, 97, poisoned, 120},
		{faults{MaxInputs: 10}, 100, nil, 30},
		{faults{MaxInputs: 1}, 100, nil, 410},
		{faults{MaxInputs: 5, Refusal: 429}, 100, nil, 50},
		{faults{Status: 429, Every: 2}, 100, nil, 8},
		{faults{Status: 500, Every: 2}, 100, nil, 500},
		{faults{Status: 400, Every: 3}, 100, nil, 500},
		{faults{Status: 400}, 0, nil, 140},
		{faults{Status: 400, CachedProbe: true}, 0, nil, 140},
		{faults{Status: 403, CachedProbe: true}, 0, nil, 140},
		{faults{Status: 500, CachedProbe: true}, 0, nil, 140},
		{faults{Status: 401}, 0, nil, 70},
		{faults{Status: 500}, 0, nil, 140},
		{faults{Status: 429, Header: http.Header{"Retry-After": {"60"}}}, 0, nil, 6},
		{faults{Hang: true}, 0, nil, 18},
		{faults{OtherModel: true}, 0, nil, 70},
		{faults{ZeroVector: true}, 0, nil, 140},
		{faults{Short: true}, 0, nil, 140},
		{faults{Body: "<html>"}, 0, nil, 140},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := embeddingtest.New(dimensions)
			p.Fail(c.faults)
			defer p.Fail(faults{})
			embedded, refused := embedFor(t, simulatedEmbedder(t, p), 5*time.Minute)
			if embedded != c.embedded || !slices.Equal(refused, c.refused) || p.Requests() > c.maxRequests {
				t.Errorf("%+v: %d are embedded and %q refused after %d requests", c.faults, embedded, refused, p.Requests())
			}
		})
	}
}

func TestRandomFailuresSetNothingAside(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			p, random := embeddingtest.New(dimensions), rand.New(rand.NewPCG(seed, 0))
			e := simulatedEmbedder(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				p.Fail(faults{Status: 500 * random.IntN(2)})
				p.ServeHTTP(w, r)
			}))
			if embedded, refused := embedFor(t, e, time.Hour); embedded != 100 {
				t.Errorf("seed %d: %d are embedded, and %q refused", seed, embedded, refused)
			}
		})
	}
}

func TestQuestionsCheckTheModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := embeddingtest.New(dimensions)
		e := simulatedEmbedder(t, p)
		s := &Service{provider: e.provider}
		want := embeddingtest.Vector("m", "query: why", dimensions)
		for i, step := range []struct {
			pause    time.Duration
			faults   faults
			semantic bool
			probes   int
		}{
			{0, faults{Delay: 1900 * time.Millisecond}, true, 1},
			{50 * time.Second, faults{}, true, 1},
			{0, faults{Delay: 2100 * time.Millisecond}, false, 1},
			{time.Minute, faults{OtherModel: true}, false, 2},
			{time.Minute, faults{Status: 500}, false, 2},
			{0, faults{}, true, 3},
			{time.Minute, faults{Status: 500}, false, 3},
			{0, faults{OtherModel: true}, false, 4},
			{time.Minute, faults{MaxInputs: 1}, true, 5},
		} {
			time.Sleep(step.pause)
			p.Fail(step.faults)
			ctx, cancel := context.WithTimeout(t.Context(), questionTimeout)
			var asking sync.WaitGroup
			for range 5 {
				asking.Go(func() {
					if got, _ := s.embedQuestion(ctx, e.index, "why"); step.semantic != (got != nil) || got != nil && !slices.Equal(got, want) {
						t.Errorf("step %d: the vector is %v", i, got)
					}
				})
			}
			asking.Wait()
			cancel()
			if p.Probes() != step.probes {
				t.Errorf("step %d: %d probes, want %d", i, p.Probes(), step.probes)
			}
		}
	})
}

func TestQuestionsWakeAnIdleProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := embeddingtest.New(dimensions)
		p.Fail(faults{Load: 7 * time.Second})
		e := simulatedEmbedder(t, p)
		s := &Service{provider: e.provider}
		var semantic []bool
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), questionTimeout)
			vector, _ := s.embedQuestion(ctx, e.index, "why")
			cancel()
			semantic = append(semantic, vector != nil)
			time.Sleep(2 * time.Second)
		}
		if want := []bool{false, false, true}; !slices.Equal(semantic, want) {
			t.Errorf("the questions have vectors: %v, want %v", semantic, want)
		}
	})
}

func TestLongPassagesAreEmbeddedInParts(t *testing.T) {
	russian := "Zanzibar." + strings.Repeat(" Каждый узел хранит все данные.", 17)
	for name, c := range map[string]struct {
		passage passage
		faults  faults
		parts   int // zero if the passage is refused
		advises bool
	}{
		"two parts":        {passage{text: russian}, faults{MaxBytes: 600}, 2, false},
		"with a title":     {passage{text: russian, title: "Узлы"}, faults{MaxBytes: 300, Refusal: 413}, 4, false},
		"eight parts":      {passage{text: russian}, faults{MaxBytes: 160, Refusal: 500}, 8, false},
		"no spaces":        {passage{text: strings.Repeat("数据", 150)}, faults{MaxBytes: 300}, 4, false},
		"too many parts":   {passage{text: russian}, faults{MaxBytes: 100}, 0, true},
		"short passage":    {passage{text: russian[:198]}, faults{MaxBytes: 160}, 0, true},
		"poison in a part": {passage{text: russian}, faults{Poison: "Zanzibar"}, 0, true},
		"content filter":   {passage{text: russian}, faults{MaxBytes: 600, Refusal: 403}, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := embeddingtest.New(dimensions)
			p.Fail(c.faults)
			e, results := simulatedEmbedder(t, p), newProviderResults()
			if outage := e.embed(t.Context(), []passage{c.passage}, results); outage != nil {
				t.Fatalf("%s: %v", name, outage)
			}
			vector, refusal := results.vectors[""], results.refusals[""]
			if p.Passages() != c.parts || (vector != nil) != (c.parts > 0) || strings.Contains(refusal, "--passage-bytes") != c.advises {
				t.Fatalf("%s: %d parts are embedded, and the refusal is %q", name, p.Passages(), refusal)
			}
			whole := embeddingtest.Vector("m", e.input(c.passage), dimensions)
			if vector != nil && strings.Contains(c.passage.text, " ") && dot(vector, whole) < 0.9 {
				t.Errorf("%s: the mean has a product of %f with the vector of the whole", name, dot(vector, whole))
			}
		})
	}
}

// FuzzHalve checks that no character is lost or cut, and that no half is empty.
func FuzzHalve(f *testing.F) {
	for _, text := range []string{"a", "a" + strings.Repeat(" ", 40) + "b", strings.Repeat("数", 9), "one two three four five six"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if text = strings.TrimSpace(text); text == "" || !utf8.ValidString(text) {
			return
		}
		halves := halve(text)
		squeeze := func(text string) string { return strings.Join(strings.Fields(text), "") }
		if squeeze(strings.Join(halves, "")) != squeeze(text) || slices.Contains(halves, "") || !utf8.ValidString(halves[0]) {
			t.Errorf("the halves are %q", halves)
		}
	})
}

func TestAnotherDimensionIsAnotherModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := simulatedEmbedder(t, embeddingtest.New(dimensions+1))
		if _, err := e.request(t.Context(), requestTimeout, "text"); !errors.Is(err, errOtherModel) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for headers, want := range map[[2]string]time.Duration{
		{"", ""}: 0, {"250", "3"}: 250 * time.Millisecond, {"", "3"}: 3 * time.Second,
		{"", "Tue, 01 Jan 2030 00:01:00 GMT"}: time.Minute, {"", "1e99"}: maxRetryAfter, {"NaN", ""}: 0, {"", "-1"}: 0,
	} {
		if got := retryAfter(http.Header{"Retry-After-Ms": {headers[0]}, "Retry-After": {headers[1]}}, now); got != want {
			t.Errorf("%q: %v, want %v", headers, got, want)
		}
	}
}

// FuzzDecodeVectors checks that every accepted answer has two vectors that can be stored in one collection.
func FuzzDecodeVectors(f *testing.F) {
	for _, second := range []string{`"index":1,"embedding":[3,4]`, `"embedding":[3,4]`, `"index":1,"embedding":[3]`, `"index":1,"embedding":[1e99,0]`} {
		f.Add([]byte(`{"data":[{"embedding":[1,2]},{` + second + `}]}`))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if message := new(provider).quote(body); !utf8.ValidString(message) || len(message) > utf8.UTFMax*maxMessage {
			t.Errorf("the message is %q", message)
		}
		vectors, err := decodeVectors(body, 2)
		if err == nil && (len(vectors[0]) != len(vectors[1]) || !record.FiniteVector(record.AppendVector(nil, slices.Concat(vectors...)))) {
			t.Errorf("the vectors are %v", vectors)
		}
	})
}

func TestQuoteHidesAnEscapedKey(t *testing.T) {
	p := &provider{key: "a/b+c"}
	if got := p.quote([]byte(`{"detail":"bad key a\/b\u002Bc"}`)); got != `{"detail":"bad key [EMBED_API_KEY]"}` {
		t.Error(got)
	}
}
