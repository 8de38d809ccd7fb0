package speed

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

var (
	textPeers = flag.String("textpeers", "", "the program e2e/benchmarks/textpeers, which the benchmarks of text search need")
	cranfield = flag.String("cranfield", "", "the directory of the Cranfield collection")
)

// texts is a collection to search in.
type texts struct {
	count int
	text  func(i int) string
	// language selects the stemmer. If it is empty, words are matched whole.
	language string
}

// A ranker runs a text search for each question. It returns the indexes of the 10 best matching texts for
// each question, and the time that the searches took.
type ranker func(b *testing.B, questions []string) (rankings [][]int, took time.Duration)

// generatedTexts returns a generated collection whose size is ten times the -keys flag.
func generatedTexts(g *corpus.Generator) texts { return texts{count: 10 * *keys, text: g.Text} }

// BenchmarkTextCache builds the indexes of the other search engines for BenchmarkText, unless they exist.
func BenchmarkTextCache(b *testing.B) {
	t := generatedTexts(corpus.NewGenerator())
	t.peer(b, "xapian", textCache(b))
	t.peer(b, "fts5", textCache(b))
}

// textCache returns the directory in which the indexes of the other search engines are kept between runs.
func textCache(b *testing.B) string {
	dir, err := os.UserCacheDir()
	if err != nil {
		b.Fatal(err)
	}
	return filepath.Join(dir, "kissvdb-benchmarks")
}

// BenchmarkText measures ranked search among generated texts.
func BenchmarkText(b *testing.B) {
	const perRun = 300 // the number of questions per run
	g := corpus.NewGenerator()
	t := generatedTexts(g)
	reference := map[string][]int{} // the first engine's rankings, by question
	// measure runs a sub-benchmark. Each run uses new questions, so that no results are cached.
	measure := func(name string, rank ranker, n int) {
		first := 0
		b.Run(name, func(b *testing.B) {
			questions := make([]string, n)
			for i := range questions {
				questions[i] = g.Question(first + i)
			}
			first += perRun
			rankings, took := rank(b, questions)
			common := 0
			for i, question := range questions {
				if reference[question] == nil {
					reference[question] = rankings[i]
				}
				for _, hit := range rankings[i] {
					if slices.Contains(reference[question], hit) {
						common++
					}
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(n)/took.Seconds(), "QPS")
			b.ReportMetric(float64(common)/float64(10*n), "agreement")
		})
	}
	measure("xapian", t.peer(b, "xapian", textCache(b)), perRun)
	measure("fts5", t.peer(b, "fts5", textCache(b)), 10)

	p := t.node(b)
	awaitSnapshot(p)
	t.awaitAnswer(p, g.Question(-1))
	measure("kissvdb", t.ranker(p), perRun)
	b.Run("index", func(b *testing.B) {
		size := 0
		for i := range t.count {
			size += len(t.text(i))
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(harness.MetricValue(b, p, `kissvdb_cache_bytes{cache="indexes"}`)/float64(size), "B/B")
	})
	b.Run("restart", func(b *testing.B) { t.restart(b, p, g.Question(-1)) })
}

// restart kills and restarts the node, and measures the time until it answers its first search. Meanwhile a
// client overwrites the stored texts, and the highest latency of these writes is reported too.
func (t texts) restart(b *testing.B, p *harness.Process, question string) {
	p.Kill()
	ctx, stop := context.WithCancel(b.Context())
	var (
		writer  sync.WaitGroup
		longest time.Duration
	)
	defer writer.Wait()
	defer stop()
	b.ResetTimer()
	p.Start()
	writer.Go(func() {
		put := func(i int) error {
			_, err := p.Do(b.Context(), http.MethodPut, "/v1/doc/texts/"+textID(i), map[string]string{"text": t.text(i)}, nil)
			return err
		}
		if harness.Poll(ctx, func() error { return put(0) }) != nil {
			// The measurement ended before the first write succeeded.
			return
		}
		for i := 1; ctx.Err() == nil; i++ {
			start := time.Now()
			if err := put(i % t.count); err != nil {
				b.Error(err)
				return
			}
			longest = max(longest, time.Since(start))
		}
	})
	t.awaitAnswer(p, question)
	b.StopTimer()
	stop()
	writer.Wait()
	b.ReportMetric(longest.Seconds()*1000, "max-ms")
}

// BenchmarkRanking reports how well each engine ranks the Cranfield collection.
func BenchmarkRanking(b *testing.B) {
	if *cranfield == "" {
		b.Skip("-cranfield is not set")
	}
	judged, err := corpus.ReadJudged(*cranfield)
	if err != nil {
		b.Fatal(err)
	}
	var questions []string
	for _, q := range judged.Questions {
		questions = append(questions, q.Text)
	}
	t := texts{count: len(judged.Documents), text: func(i int) string { return judged.Documents[i].Text }}
	measure := func(name string, rank ranker) {
		b.Run(t.forms()+"/"+name, func(b *testing.B) {
			rankings, _ := rank(b, questions)
			ids := make([][]string, len(rankings))
			for i, ranking := range rankings {
				for _, hit := range ranking {
					ids[i] = append(ids[i], judged.Documents[hit].ID)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(judged.NDCG(ids), "nDCG@10")
		})
	}
	p := t.node(b)
	for _, t.language = range []string{"", "english"} {
		measure("xapian", t.peer(b, "xapian", b.TempDir()))
		measure("fts5", t.peer(b, "fts5", b.TempDir()))
		measure("kissvdb", t.ranker(p))
	}
}

// textID returns the id of text i. The ids sort in numerical order, so that all engines break ties alike.
func textID(i int) string { return fmt.Sprintf("%08d", i) }

// node starts a node and imports the texts.
func (t texts) node(b *testing.B) *harness.Process {
	p := startForBenchmark(b, 1).Nodes()[0]
	d := &backupData{t: b, dir: b.TempDir(), node: p}
	d.load("doc/texts", "texts.jsonl", func(w io.Writer) {
		for i := range t.count {
			fmt.Fprintf(w, `{"_id":%q,"text":%q}`+"\n", textID(i), t.text(i))
		}
	})
	return p
}

// search returns the numbers of the 10 best texts on a node.
func (t texts) search(p *harness.Process, question string) (ranking []int, _ error) {
	request := map[string]any{"text": question, "limit": 10}
	if t.language != "" {
		request["language"] = t.language
	}
	var response struct {
		Hits []struct{ ID string }
	}
	if _, err := p.Do(p.T().Context(), http.MethodPost, "/v1/doc/texts/search", request, &response); err != nil {
		return nil, err
	}
	for _, hit := range response.Hits {
		i, err := strconv.Atoi(hit.ID)
		if err != nil {
			return nil, err
		}
		ranking = append(ranking, i)
	}
	return ranking, nil
}

func (t texts) awaitAnswer(p *harness.Process, question string) {
	p.Await("answer", func() error {
		ranking, err := t.search(p, question)
		if err == nil && len(ranking) < 10 {
			return harness.ErrNotYet
		}
		return err
	})
}

// ranker returns a ranker that sends the questions to p one at a time. If the node uses more than one core,
// its CPU time is reported instead of the elapsed time.
func (t texts) ranker(p *harness.Process) ranker {
	return func(b *testing.B, questions []string) (rankings [][]int, _ time.Duration) {
		start, used := time.Now(), cpuTime(p)
		for _, question := range questions {
			ranking, err := t.search(p, question)
			if err != nil {
				b.Fatal(err)
			}
			rankings = append(rankings, ranking)
		}
		return rankings, max(time.Since(start), cpuTime(p)-used)
	}
}

func (t texts) forms() string {
	if t.language == "" {
		return "whole"
	}
	return t.language
}

// peer returns a ranker for one of the search engines in e2e/benchmarks/textpeers. It builds the engine's index in dir
// if the index does not exist yet.
func (t texts) peer(b *testing.B, engine, dir string) ranker {
	if *textPeers == "" {
		b.Skip("-textpeers is not set")
	}
	index := filepath.Join(dir, fmt.Sprintf("%s-%s-%d-%08x", engine, t.forms(), t.count, crc32.ChecksumIEEE([]byte(t.text(0)))))
	if _, err := os.Stat(index); err != nil {
		if err := t.buildIndex(b.Context(), engine, index); err != nil {
			b.Fatal(err)
		}
	}
	return func(b *testing.B, questions []string) (rankings [][]int, took time.Duration) {
		out, err := t.runPeer(b.Context(), engine, "search", index, strings.NewReader(strings.Join(questions, "\n")))
		if err != nil {
			b.Fatal(err)
		}
		for line := range strings.Lines(out) {
			var numbers []int
			for field := range strings.FieldsSeq(line) {
				n, err := strconv.Atoi(field)
				if err != nil {
					b.Fatal(err)
				}
				numbers = append(numbers, n)
			}
			took += time.Duration(numbers[0])
			rankings = append(rankings, numbers[1:])
		}
		return rankings, took
	}
}

// buildIndex builds the index of another search engine. It works in a temporary directory, and moves the
// index to the given path only when the build is complete.
func (t texts) buildIndex(ctx context.Context, engine, index string) error {
	draft := index + ".draft"
	if err := errors.Join(os.RemoveAll(draft), os.MkdirAll(draft, 0o755)); err != nil {
		return err
	}
	defer os.RemoveAll(draft)
	var lines bytes.Buffer
	for i := range t.count {
		lines.WriteString(t.text(i) + "\n")
	}
	if _, err := t.runPeer(ctx, engine, "index", filepath.Join(draft, "index"), &lines); err != nil {
		return err
	}
	return os.Rename(filepath.Join(draft, "index"), index)
}

func (t texts) runPeer(ctx context.Context, engine, action, index string, input io.Reader) (string, error) {
	cmd := exec.CommandContext(ctx, *textPeers, engine, t.forms(), action, index)
	cmd.Stdin, cmd.Stderr = input, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return string(out), nil
}
