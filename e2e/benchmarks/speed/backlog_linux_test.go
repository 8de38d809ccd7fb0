package speed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	backlogNotes = 5000
	// timePerText is how long the provider of BenchmarkBacklog works on each text.
	timePerText = 10 * time.Millisecond
)

// BenchmarkBacklog measures the time from the edit of a note until ask returns its new text, while a slow provider
// works off an import. The edit is by the importing tenant or by another one. One edit is made in the middle of the
// import's writes, and ten are made after them.
func BenchmarkBacklog(b *testing.B) {
	for _, editor := range []string{"importer", "other"} {
		b.Run(editor, func(b *testing.B) {
			n := startNotes(b)
			n.timeEdit(b, editor, 0)

			failOn(b, n.load(b, 0, backlogNotes/2))
			var rest errgroup.Group
			rest.Go(func() error { return n.load(b, backlogNotes/2, backlogNotes) })
			b.ReportMetric(n.timeEdit(b, editor, 1).Seconds(), "during-s")
			failOn(b, rest.Wait())

			var slowest time.Duration
			for i := range 10 {
				slowest = max(slowest, n.timeEdit(b, editor, 2+i))
			}
			b.ReportMetric(slowest.Seconds(), "after-s")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// notes is a collection with a setting, in a cluster of three nodes with a slow provider.
type notes struct{ client.Documents }

func startNotes(b *testing.B) notes {
	provider := httptest.NewServer(slowProvider())
	b.Cleanup(provider.Close)
	c := harness.StartProcesses(b, 3, "--embed-url", provider.URL)
	b.Cleanup(c.KillAll)
	db, err := client.Open(client.Config{Endpoints: c.URLs()})
	failOn(b, err)
	b.Cleanup(db.Close)
	n := notes{db.Documents("notes")}
	setting := client.Embedding{Model: askModel, Fields: []string{"text"}, FilterFields: []string{"tenant"}}
	_, err = n.SetEmbedding(b.Context(), setting)
	failOn(b, err)
	return n
}

// slowProvider returns a provider that serves one request at a time, and takes timePerText for each of its texts.
func slowProvider() http.HandlerFunc {
	provider := embeddingtest.New(askDimensions)
	var busy sync.Mutex
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var request struct{ Input []string }
		_ = json.Unmarshal(body, &request) // The provider refuses an invalid request.
		busy.Lock()
		time.Sleep(time.Duration(len(request.Input)) * timePerText)
		busy.Unlock()
		r.Body = io.NopCloser(bytes.NewReader(body))
		provider.ServeHTTP(w, r)
	}
}

func (n notes) write(b *testing.B, tenant string, number int, text string) error {
	_, err := n.Put(b.Context(), noteID(tenant, number), map[string]string{"tenant": tenant, "text": text})
	return err
}

func noteID(tenant string, number int) string { return fmt.Sprintf("%s/%d", tenant, number) }

// load writes the importer's notes from start up to end.
func (n notes) load(b *testing.B, start, end int) error {
	var puts errgroup.Group
	puts.SetLimit(32)
	for i := start; i < end; i++ {
		puts.Go(func() error { return n.write(b, "importer", i, fmt.Sprintf("This is the imported note %d.", i)) })
	}
	return puts.Wait()
}

// timeEdit writes a version of the tenant's own note, and returns the time until ask has found it.
func (n notes) timeEdit(b *testing.B, tenant string, version int) time.Duration {
	// The importer's own note sorts among the imported ones, so that neither order of ids favors it.
	const number = backlogNotes
	text := fmt.Sprintf("The meeting has moved to room %d.", version)
	question := client.Question{Text: "Where is the meeting?", Filter: client.Filter{"$id": noteID(tenant, number)}}
	start := time.Now()
	failOn(b, n.write(b, tenant, number, text))
	// Each question occupies the provider too, so they are not asked more often than this.
	for tick := time.Tick(5 * timePerText); ; <-tick {
		answer, err := n.Ask(b.Context(), question)
		failOn(b, err)
		if len(answer.Hits) > 0 && answer.Hits[0].Passage == text {
			return time.Since(start)
		}
	}
}
