package speed

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	askModel      = "model"
	askDimensions = 384
	// pageParagraphs is the number of paragraphs of each document. Each becomes one passage.
	pageParagraphs = 10
)

// askBench is a cluster of three nodes with a provider of embeddings, and documents with -keys paragraphs.
type askBench struct {
	*harness.Processes
	db          *client.Client
	pages       client.Documents
	texts       *corpus.Generator
	provider    *embeddingtest.Provider
	providerURL string
}

// BenchmarkAsk measures the embedding of documents and the questions to them. For comparison, clients upload the
// same passages with their vectors to another cluster. With -release, it also measures the last release.
func BenchmarkAsk(b *testing.B) {
	b.Run("uploads", func(b *testing.B) {
		a := startAskBench(b, harness.Program(b))
		a.besideBystanders(b, a.upload)
	})
	b.Run("embedded", func(b *testing.B) {
		a := startAskBench(b, harness.Program(b))
		b.Run("build", func(b *testing.B) { a.besideBystanders(b, a.embed) })
		b.Run("question", a.question)
		b.Run("write", a.write)
		b.Run("edit", a.edit)
	})
	b.Run("release", func(b *testing.B) {
		a := startAskBench(b, release.BuildLast(b).Program())
		b.Run("build", func(b *testing.B) { a.besideBystanders(b, a.embed) })
		b.Run("question", a.question)
	})
}

func failOn(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func startAskBench(b *testing.B, program string) *askBench {
	a := &askBench{texts: corpus.NewGenerator()}
	a.provider, a.providerURL = harness.ServeProvider(b, askDimensions)
	a.Processes = harness.NewProcesses(b, 3, "--embed-url", a.providerURL)
	for _, p := range a.Nodes() {
		p.SetProgram(program)
	}
	a.Start()
	b.Cleanup(a.KillAll)
	db, err := client.Open(client.Config{Endpoints: a.URLs()})
	failOn(b, err)
	b.Cleanup(db.Close)
	a.db, a.pages = db, db.Documents("pages")
	var puts errgroup.Group
	puts.SetLimit(32)
	for page := range *keys / pageParagraphs {
		var paragraphs []string
		for i := range pageParagraphs {
			paragraphs = append(paragraphs, a.paragraph(page*pageParagraphs+i))
		}
		puts.Go(func() error { return a.put(b, fmt.Sprint(page), strings.Join(paragraphs, "\n\n")) })
	}
	failOn(b, puts.Wait())
	return a
}

// paragraph returns a generated text of 600 bytes.
func (a *askBench) paragraph(i int) (text string) {
	const size = 600
	for part := 0; len(text) < size; part++ {
		text += a.texts.Text(i*10+part) + " "
	}
	return text[:size-1] + "."
}

func (a *askBench) put(b *testing.B, id, body string) error {
	_, err := a.pages.Put(b.Context(), id, map[string]string{"body": body})
	return err
}

// embed embeds the collection. It reports the rate of each half too, which are equal if the time is linear.
func (a *askBench) embed(b *testing.B) {
	start := time.Now()
	_, err := a.pages.SetEmbedding(b.Context(), client.Embedding{Model: askModel, Fields: []string{"body"}})
	failOn(b, err)
	middle, firstHalf := time.Now(), 0
	status, err := a.pages.WaitForEmbedding(b.Context(), func(status client.EmbeddingStatus) {
		if status.Passages <= *keys/2 {
			middle, firstHalf = time.Now(), status.Passages
		}
	})
	if err != nil || status.Passages != *keys {
		b.Fatalf("%+v: %v", status, err)
	}
	b.ReportMetric(float64(firstHalf)/middle.Sub(start).Seconds(), "first/s")
	b.ReportMetric(float64(*keys-firstHalf)/time.Since(middle).Seconds(), "second/s")
}

// upload writes the paragraphs as vectors, from four clients.
func (a *askBench) upload(b *testing.B) {
	const batch = 256
	vectors := a.db.Session(0).Vectors("uploaded")
	failOn(b, vectors.Create(b.Context(), askDimensions, client.Cosine))
	var uploads errgroup.Group
	uploads.SetLimit(4)
	for first := 0; first < *keys; first += batch {
		uploads.Go(func() error {
			var points []client.Point
			for i := first; i < min(first+batch, *keys); i++ {
				text := a.paragraph(i)
				vector := embeddingtest.Vector(askModel, text, askDimensions)
				points = append(points, client.Point{ID: fmt.Sprint(i), Vector: vector, Meta: map[string]string{"text": text}})
			}
			refused, err := vectors.UpsertBatch(b.Context(), points)
			return errors.Join(append(refused, err)...)
		})
	}
	failOn(b, uploads.Wait())
}

// besideBystanders runs a load that stores all passages. It reports the load's rate, the latency of other clients,
// and the most memory that any node has used beyond its data and caches.
func (a *askBench) besideBystanders(b *testing.B, load func(*testing.B)) {
	loading, stop := context.WithCancel(b.Context())
	var bystanders sync.WaitGroup
	defer bystanders.Wait()
	defer stop()
	repeat := func(pause time.Duration, call func() error) *samples {
		took := &samples{}
		bystanders.Go(func() {
			for ; loading.Err() == nil; time.Sleep(pause) {
				took.time(b, call)
			}
		})
		return took
	}
	leader := a.Leader()
	request := func(method, path string, body any) func() error {
		return func() error {
			_, err := leader.Do(b.Context(), method, path, body, nil)
			return err
		}
	}
	puts := repeat(10*time.Millisecond, request(http.MethodPut, "/v1/state/bystander", map[string]int{"value": 1}))
	gets := repeat(10*time.Millisecond, request(http.MethodGet, "/v1/doc/pages/0", nil))
	var heap, resident int64
	repeat(500*time.Millisecond, func() error {
		h, r, err := a.extraMemory(b)
		heap, resident = max(heap, h), max(resident, r)
		return err
	})
	start := time.Now()
	load(b)
	b.ReportMetric(float64(*keys)/time.Since(start).Seconds(), "passages/s")
	stop()
	bystanders.Wait()
	b.ReportMetric(puts.quantile(0.99), "put-ms")
	b.ReportMetric(gets.quantile(0.99), "get-ms")
	b.ReportMetric(float64(heap)/(1<<20), "heap-MiB")
	b.ReportMetric(float64(resident)/(1<<20), "resident-MiB")
}

// extraMemory returns the most bytes that any node has beyond its data and caches: in its live heap, and in its
// resident memory, which includes garbage.
func (a *askBench) extraMemory(b *testing.B) (heap, resident int64, err error) {
	var cluster struct {
		Members []struct {
			ID    string
			Parts map[string]int64 `json:"memory_parts"`
		}
	}
	_, err = a.Nodes()[0].Do(b.Context(), http.MethodGet, "/v1/cluster", nil, &cluster)
	for _, member := range cluster.Members {
		if len(member.Parts) == 0 {
			continue
		}
		p := a.Nodes()[slices.IndexFunc(a.Nodes(), func(p *harness.Process) bool { return p.ID == member.ID })]
		extra := harness.ProcCounter(p.PID(), "status", "RssAnon") << 10
		for part, size := range member.Parts {
			if part != "other" {
				extra -= size
			}
		}
		heap, resident = max(heap, member.Parts["other"]), max(resident, extra)
	}
	return heap, resident, err
}

// question compares ask with its two parts: a request to the provider, and a hybrid search among the passages.
func (a *askBench) question(b *testing.B) {
	db := a.db.At(a.Leader().URL)
	passages := a.indexedPassages(b)
	provider := harness.NewClient(a.providerURL)
	defer provider.Close()
	var asks, searches, embeddings samples
	for i := range 200 {
		asks.time(b, func() error {
			answer, err := db.Documents("pages").Ask(b.Context(), client.Question{Text: a.texts.Question(2 * i)})
			if err == nil && (!answer.Semantic || len(answer.Hits) != 5) {
				err = fmt.Errorf("the answer is %+v", answer)
			}
			return err
		})
		text := a.texts.Question(2*i + 1)
		var embedded struct {
			Data []struct{ Embedding []float32 }
		}
		embeddings.time(b, func() error {
			body := map[string]any{"model": askModel, "input": []string{text}}
			_, err := provider.Do(b.Context(), http.MethodPost, "/embeddings", body, &embedded)
			return err
		})
		searches.time(b, func() error {
			_, err := db.Vectors(passages).Search(b.Context(), client.Search{
				Vector: embedded.Data[0].Embedding, K: 5, WithMeta: true,
				Text: text, Syntax: client.SyntaxPlain, In: map[string]float64{"text": 1},
			})
			return err
		})
	}
	b.ReportMetric(asks.quantile(0.5), "ask-ms")
	b.ReportMetric(searches.quantile(0.5)+embeddings.quantile(0.5), "parts-ms")
}

// indexedPassages waits until all nodes have indexed the vectors of the passages, and returns their collection.
func (a *askBench) indexedPassages(b *testing.B) (name string) {
	for _, p := range a.Nodes() {
		for ; ; time.Sleep(100 * time.Millisecond) {
			all, err := a.db.At(p.URL).Collections(b.Context())
			failOn(b, err)
			if name = all[0].Name; all[0].Unindexed <= 1024 {
				break
			}
		}
	}
	return name
}

// write measures the time from the start of a document's write until ask returns its passage.
func (a *askBench) write(b *testing.B) {
	var took samples
	for i := range 50 {
		id := fmt.Sprint("new-", i)
		// The question has no word of the document, so only a vector can match.
		question := client.Question{Text: "0", Filter: client.Filter{"$id": id}}
		took.time(b, func() error {
			failOn(b, a.put(b, id, a.paragraph(*keys+i)))
			for ; ; time.Sleep(time.Millisecond) {
				if answer, err := a.pages.Ask(b.Context(), question); err != nil || len(answer.Hits) > 0 {
					return err
				}
			}
		})
	}
	b.ReportMetric(took.quantile(0.5), "p50-ms")
}

// edit lengthens one sentence after the other in a page of the manual, and counts the passages that are embedded again.
func (a *askBench) edit(b *testing.B) {
	page, err := os.ReadFile(harness.Path("docs/SQL.md"))
	failOn(b, err)
	sentences := strings.Split(string(page), ". ")
	store := func() float64 {
		before := a.provider.Passages()
		failOn(b, a.put(b, "manual", strings.Join(sentences, ". ")))
		_, err := a.pages.WaitForEmbedding(b.Context(), nil)
		failOn(b, err)
		return float64(a.provider.Passages() - before)
	}
	b.ReportMetric(store(), "passages")
	const edits = 30
	var embedded samples
	for i := range edits {
		sentences[i*len(sentences)/edits] += ", unless the operator has decided otherwise"
		embedded = append(embedded, store())
	}
	b.ReportMetric(embedded.quantile(0.5), "median")
	b.ReportMetric(slices.Max(embedded), "most")
}

// samples holds measurements of one kind.
type samples []float64

// time adds the duration of a call, in milliseconds.
func (s *samples) time(b *testing.B, call func() error) {
	start := time.Now()
	if err := call(); err != nil {
		b.Error(err)
	}
	*s = append(*s, time.Since(start).Seconds()*1000)
}

func (s *samples) quantile(q float64) float64 {
	slices.Sort(*s)
	return (*s)[int(q*float64(len(*s)))]
}
