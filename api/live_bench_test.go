package api

import (
	"bufio"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// live is a server for the benchmarks of live views.
type live struct {
	b      *testing.B
	url    string
	client *http.Client
	taking sync.WaitGroup
}

func newLive(b *testing.B) *live {
	f := newFixtureOn(b, openNode(b, 100_000), func(c *Config) { c.APIKey = "" })
	l := &live{b: b, url: "http://" + f.addr, client: f.client}
	b.Cleanup(func() {
		f.server.Drain()
		l.taking.Wait()
	})
	return l
}

func (l *live) put(path, body string) {
	req, err := http.NewRequestWithContext(l.b.Context(), "PUT", l.url+path, strings.NewReader(body))
	if err != nil {
		l.b.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := l.client.Do(req)
	if err != nil {
		l.b.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != 200 {
		l.b.Fatal(res.Status)
	}
}

// follow opens a live view of the documents that match filter, and returns once the snapshot has arrived.
// It passes each line of the stream to the callback, until the callback returns false or the stream ends.
func (l *live) follow(filter string, take func(line []byte) bool) {
	res, err := l.client.Get(l.url + "/v1/stream?snapshot=1&collection=c&filter=" + url.QueryEscape(filter))
	if err != nil {
		l.b.Fatal(err)
	}
	open := make(chan struct{})
	l.taking.Go(func() {
		defer res.Body.Close()
		ready := sync.OnceFunc(func() { close(open) })
		defer ready()
		for in := bufio.NewReaderSize(res.Body, 64<<10); ; {
			line, err := in.ReadSlice('\n')
			if err != nil || !take(line) {
				return
			}
			if strings.HasPrefix(string(line), "event: caught_up") {
				ready()
			}
		}
	})
	<-open
}

// BenchmarkWritesBesideViews measures document writes that match none of the open live views.
func BenchmarkWritesBesideViews(b *testing.B) {
	for _, views := range []int{0, 1000} {
		b.Run(strconv.Itoa(views), func(b *testing.B) {
			l := newLive(b)
			for i := range views {
				l.follow(fmt.Sprintf(`{"owner":"user %d"}`, i), func([]byte) bool { return true })
			}
			b.SetParallelism(16)
			b.ResetTimer()
			b.RunParallel(func(pb *testing.PB) {
				for i := 0; pb.Next(); i++ {
					l.put("/v1/doc/c/"+strconv.Itoa(i%1000), `{"owner":"nobody","text":"some words"}`)
				}
			})
			b.StopTimer()
		})
	}
}

// BenchmarkViews writes 200 documents per second, and reports how long they take to reach 500 live views.
func BenchmarkViews(b *testing.B) {
	l := newLive(b)
	const marker = `"t":`
	var mu sync.Mutex
	var took []time.Duration
	for i := range 500 {
		l.follow(fmt.Sprintf(`{"state":"open","n":{"$gte":%d}}`, -i), func(line []byte) bool {
			now := time.Now()
			if _, rest, ok := strings.Cut(string(line), marker); ok {
				text, _, _ := strings.Cut(rest, "}")
				sent, err := strconv.ParseInt(text, 10, 64)
				if err != nil {
					b.Error(err)
				}
				mu.Lock()
				took = append(took, now.Sub(time.Unix(0, sent)))
				mu.Unlock()
			}
			return true
		})
	}
	tick := time.NewTicker(time.Second / 200)
	defer tick.Stop()
	n := 0
	for b.Loop() {
		<-tick.C
		n++
		l.put("/v1/doc/c/"+strconv.Itoa(n%100), fmt.Sprintf(`{"state":"open","n":%d,"t":%d}`, n, time.Now().UnixNano()))
	}
	testenv.Until(b, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(took) == 500*n
	})
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "ms-p50")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "ms-p99")
}

// BenchmarkViewSnapshot reads a snapshot of 100,000 documents.
func BenchmarkViewSnapshot(b *testing.B) {
	l := newLive(b)
	var body strings.Builder
	for i := range 100_000 {
		if i%200 > 0 {
			body.WriteByte(',')
		}
		fmt.Fprintf(&body, `{"key":"doc:c:%06d","value":{"title":"document %d","state":"open","text":"%0100d"}}`, i, i, i)
		if i%200 == 199 {
			res, err := l.client.Post(l.url+"/v1/state/batch_put", "application/json", strings.NewReader(`{"operations":[`+body.String()+`]}`))
			if err != nil || res.StatusCode != 200 {
				b.Fatal(res, err)
			}
			res.Body.Close()
			body.Reset()
		}
	}
	for b.Loop() {
		n := 0
		l.follow(`{"state":"open"}`, func(line []byte) bool {
			if strings.HasPrefix(string(line), "data: ") {
				n++
			}
			return !strings.HasPrefix(string(line), "id: ")
		})
		if n != 100_001 {
			b.Fatal(n)
		}
	}
}
