// Package embeddingtest has a stand-in for a provider of embeddings, which can fail as real providers do.
package embeddingtest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

// Probe is the text by which nodes recognize a model.
const Probe = "KissVDB recognizes a model by the vector of this sentence."

// freshProbe begins the texts by which nodes find out whether a provider works.
const freshProbe = "KissVDB checks the provider"

// Faults says how a Provider misbehaves. The zero value is a healthy provider.
type Faults struct {
	Status int         // the status with which all requests fail
	Every  int         // limits Status to one request in so many
	Header http.Header // headers of all failures, such as Retry-After or Location
	Key    string      // the bearer without which requests get 401

	Delay  time.Duration // the time before each answer
	Hang   bool          // whether requests wait until the faults change
	HangOn string        // limits Hang to the requests that contain this text
	// PerByte is the time that each byte of a request takes. Such requests are handled one at a time.
	PerByte time.Duration
	// Load is the time that the model needs to load. As in Ollama, the loading begins anew if the caller hangs up.
	Load time.Duration

	Model       string // limits all faults to the requests for this model
	CachedProbe bool   // whether a request for nothing but Probe is exempt from all faults

	Poison    string // a text for which every request that contains it is refused
	MaxInputs int    // the number of inputs above which a request is refused
	MaxBytes  int    // the length of an input above which a request is refused
	Refusal   int    // the status of these three refusals; zero means 400

	OtherModel bool   // whether another model answers under the requested name
	ZeroVector bool   // whether all vectors are zero
	Short      bool   // whether the last vector of each answer is missing
	Body       string // a body that replaces each successful answer
}

// Provider serves OpenAI's protocol for embeddings at every path that ends in /embeddings. Like some real providers,
// it answers out of order, omits the index 0, and refuses empty inputs and unknown members. It is safe for
// concurrent use.
type Provider struct {
	dimensions int
	working    chan struct{} // has an element while a request takes Faults.PerByte

	mu                         sync.Mutex
	faults                     Faults
	changed                    chan struct{} // closed when the faults change
	loaded                     bool          // whether a request has waited for Faults.Load
	requests, passages, probes int
}

// New returns a healthy Provider whose vectors have the given dimension, unless a request asks for another.
func New(dimensions int) *Provider {
	return &Provider{dimensions: dimensions, working: make(chan struct{}, 1), changed: make(chan struct{})}
}

// Fail replaces the provider's faults.
func (p *Provider) Fail(f Faults) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.faults, p.changed, p.loaded = f, make(chan struct{}), false
}

// Requests returns the number of well-formed requests, including those that have failed.
func (p *Provider) Requests() int { return p.read(&p.requests) }

// Passages returns the number of passages and questions that were embedded.
func (p *Provider) Passages() int { return p.read(&p.passages) }

// Probes returns how often Probe was embedded.
func (p *Provider) Probes() int { return p.read(&p.probes) }

func (p *Provider) read(counter *int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *counter
}

type request struct {
	Model      string   `json:"model"`
	Input      []string `json:"input"`
	Dimensions int      `json:"dimensions"`
}

type embedding struct {
	Index  int       `json:"index,omitempty"`
	Vector []float32 `json:"embedding"`
}

// ServeHTTP implements http.Handler.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || !strings.HasSuffix(r.URL.Path, "/embeddings") {
		refuse(w, http.StatusNotFound, "no such route")
		return
	}
	var req request
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&req); err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	f := p.receive(r.Context(), &req)
	if status, message := f.judge(&req, r.Header.Get("Authorization")); status != http.StatusOK {
		maps.Copy(w.Header(), f.Header)
		refuse(w, status, message)
		return
	}
	if f.Body != "" {
		fmt.Fprint(w, f.Body)
		return
	}
	p.count(req.Input)
	send(w, http.StatusOK, map[string]any{"object": "list", "model": req.Model, "data": p.embed(&req, &f)})
}

// receive counts and delays a request, and returns the faults that apply to it.
func (p *Provider) receive(ctx context.Context, req *request) Faults {
	p.mu.Lock()
	p.requests++
	f, changed, loaded := p.faults, p.changed, p.loaded
	if f.Every > 0 && p.requests%f.Every != 0 {
		f.Status = 0
	}
	p.mu.Unlock()
	if f.Model != "" && f.Model != req.Model || f.CachedProbe && slices.Equal(req.Input, []string{Probe}) {
		return Faults{}
	}
	wait := func(d time.Duration) (elapsed bool) {
		select {
		case <-time.After(d):
			return true
		case <-changed:
		case <-ctx.Done():
		}
		return false
	}
	texts := strings.Join(req.Input, "")
	if f.Hang && strings.Contains(texts, f.HangOn) {
		wait(math.MaxInt64)
	}
	if f.Load > 0 && !loaded && wait(f.Load) {
		p.mu.Lock()
		p.loaded = true
		p.mu.Unlock()
	}
	if f.PerByte > 0 {
		p.working <- struct{}{}
		wait(time.Duration(len(texts)) * f.PerByte)
		<-p.working
	}
	wait(f.Delay)
	return f
}

func (f *Faults) judge(req *request, authorization string) (status int, message string) {
	refusal := cmp.Or(f.Refusal, http.StatusBadRequest)
	switch {
	case f.Key != "" && authorization != "Bearer "+f.Key:
		return http.StatusUnauthorized, "incorrect key: " + authorization
	case f.Status != 0:
		return f.Status, "the provider is out of order"
	case len(req.Input) == 0 || slices.Contains(req.Input, ""):
		return http.StatusBadRequest, "an input is empty"
	case f.MaxInputs > 0 && len(req.Input) > f.MaxInputs:
		return refusal, "too many inputs"
	}
	for _, text := range req.Input {
		if f.Poison != "" && strings.Contains(text, f.Poison) {
			return refusal, "an input is not acceptable"
		}
		if f.MaxBytes > 0 && len(text) > f.MaxBytes {
			return refusal, "an input is too long"
		}
	}
	return http.StatusOK, ""
}

func (p *Provider) count(inputs []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, text := range inputs {
		if text == Probe {
			p.probes++
		} else if !strings.HasPrefix(text, freshProbe) {
			p.passages++
		}
	}
}

func (p *Provider) embed(req *request, f *Faults) (data []embedding) {
	model := req.Model
	if f.OtherModel {
		model = Retrained(model)
	}
	for i, text := range slices.Backward(req.Input) {
		vector := Vector(model, text, cmp.Or(req.Dimensions, p.dimensions))
		if f.ZeroVector {
			clear(vector)
		}
		data = append(data, embedding{i, vector})
	}
	if f.Short {
		return data[1:]
	}
	return data
}

func refuse(w http.ResponseWriter, status int, message string) {
	send(w, status, map[string]any{"error": map[string]string{"message": message}})
}

func send(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The caller may have left.
}

// Retrained returns the model that answers in place of the given model under Faults.OtherModel.
func Retrained(model string) string { return model + ", retrained" }

// Vector returns the unit vector that a Provider gives to a text. Texts with common words have similar vectors, and
// the vectors of different models are unrelated.
func Vector(model, text string, dimensions int) []float32 {
	const componentsPerWord = 4
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
	if len(words) == 0 {
		words = []string{text}
	}
	vector, seed := make([]float32, dimensions), hash(model)
	for _, word := range words {
		source := rand.NewPCG(seed, hash(word))
		for range componentsPerWord {
			bits := source.Uint64()
			vector[(bits>>32)%uint64(dimensions)] += float32(int32(bits))
		}
	}
	var squares float64
	for _, x := range vector {
		squares += float64(x) * float64(x)
	}
	norm := float32(math.Sqrt(squares))
	for i := range vector {
		vector[i] /= norm
	}
	return vector
}

func hash(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64()
}
