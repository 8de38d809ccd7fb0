package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestNumber(t *testing.T) {
	for x, want := range map[float64]string{
		0: "0", 0.01234: "0.012", 0.996: "1.0", 2.14: "2.1", 9.96: "10", 84.04: "84.0", 999.6: "1,000", 20849: "20,800", 1234567: "1,230,000",
	} {
		if got := number(x); got != want {
			t.Errorf("number(%v) = %s, want %s", x, got, want)
		}
	}
}

func TestRender(t *testing.T) {
	const out = `goos: linux
BenchmarkBuild/glove100/workers=1-%[1]d 1 8500000000 ns/op 140 B/node
BenchmarkSearch/glove100/ef=64-%[1]d 1 9000 QPS 0.94 recall@10
BenchmarkSearch/glove100/ef=96-%[1]d 1 7000 QPS 0.96 recall@10
BenchmarkSearch/glove100/ef=96-%[1]d 1 5000 QPS 0.96 recall@10
BenchmarkSearch/glove100/ef=96-%[1]d 1 6000 QPS 0.96 recall@10
BenchmarkSearch/glove100/ef=300-%[1]d 1 2000 QPS 0.99 recall@10
BenchmarkHnswlibSearch/ef=300 1 1000 QPS 0.995 recall@10
`
	r := results{}
	r.parse(fmt.Sprintf(out, runtime.GOMAXPROCS(0)))
	if _, err := render("hnswlib", r); err == nil || !strings.Contains(err.Error(), "HnswlibBuild") {
		t.Errorf("with a missing result: %v", err)
	}
	r.parse("BenchmarkHnswlibBuild 1 21300000000 ns/op\n")
	const want = `| | KissVDB | hnswlib |
|---|---|---|
| searches at a recall of 0.95 | 6,000/s | 1,000/s |
| searches at a recall of 0.99 | 2,000/s | 1,000/s |
| building the index | 8.5 s | 21.3 s |
`
	if got, err := render("hnswlib", r); got != want || err != nil {
		t.Errorf("got\n%s%v", got, err)
	}
}

func TestSpread(t *testing.T) {
	r := results{}
	r.parse("BenchmarkLive 1 1200 ms\nBenchmarkLive 1 8 ms\nBenchmarkLive 1 40 ms\n")
	if got, err := r.Spread("Live", "ms"); got != "40.0 (8.0 to 1,200)" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestBeside(t *testing.T) {
	a, b := results{{"", "ms"}: {10, 30, 90}}, results{{"", "ms"}: {20}}
	if got, err := a.Beside(b, "ms"); got != "30.0 (10.0 to 90.0) | 20.0 (20.0 to 20.0) | 1.50" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := a.Beside(results{}, "ms"); err == nil {
		t.Error("a missing result is no error")
	}
}

// TestPages checks that the pages have one placeholder for each table, and say so if the command does not measure a table.
func TestPages(t *testing.T) {
	var text string
	for _, page := range pages() {
		content, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		_, sections, _ := strings.Cut(string(content), "\n## ") // The summary above them is written by hand.
		text += sections
	}
	for _, table := range append(plan("", inputs{}, fullSize), table{name: "machine"}) {
		var ok bool
		if text, ok = replaceTable(text, table.name, "replaced\n"); !ok {
			t.Fatalf("no page has a place for the table %s", table.name)
		}
	}
	for section := range strings.SplitSeq(text, "\n#") {
		prose := strings.ToLower(strings.Join(strings.Fields(section), " "))
		if strings.Contains(section, "|---|") && !strings.Contains(prose, "no command of this repository reproduces") {
			t.Errorf("the command does not measure the table of this section:\n%s", section)
		}
	}
}

func TestOnlyNeededProgramsAreBuilt(t *testing.T) {
	all := plan("/bin", inputs{}, fullSize)
	for _, one := range all {
		var built []string
		for _, c := range builds("/bin", []table{one}) {
			built = append(built, c.args[len(c.args)-1])
		}
		for _, c := range one.commands {
			if !slices.Contains(built, c.args[0]) {
				t.Errorf("%s runs %s, but builds %v", one.name, c.args[0], built)
			}
		}
		if one.name == "network" && !slices.Equal(built, []string{"/bin/kissvdb", "/bin/peers"}) {
			t.Errorf("network builds %v", built)
		}
	}
}

func TestFollowerThatNeverCatchesUp(t *testing.T) {
	r := results{}
	r.parse("BenchmarkCatchUp 1 +Inf s\n")
	seconds, _ := r.Median("CatchUp", "s")
	if got, err := render("caught up", seconds); got != "over 30 s\n" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestBystanderCellShowsEveryOutcome(t *testing.T) {
	for figures, want := range map[string]string{
		"100 calls 12 p99-ms 0 failed 0 unanswered":    "12.0\n",
		"100 calls 12 p99-ms 1 failed 0 unanswered":    "12.0 (1 failed)\n",
		"100 calls 9000 p99-ms 0 failed 80 unanswered": "at least 9,000\n",
		"0 calls 0 p99-ms 0 failed 0 unanswered":       "n/a\n",
	} {
		r := results{}
		r.parse("BenchmarkCell 1 " + figures)
		cell, _ := r.Sub("Cell")
		if got, err := render("bystander", cell); got != want || err != nil {
			t.Errorf("%s: got %q, %v", figures, got, err)
		}
	}
}

func TestBusyMachineIsRefused(t *testing.T) {
	for idleShare, refused := range map[float64]bool{0.95: false, 0.5: true} {
		total := 0.0
		times := func() (float64, float64, error) {
			total += 100
			return total * idleShare, total, nil
		}
		if err := checkIdle(times, 0); (err != nil) != refused {
			t.Errorf("%v idle: %v", idleShare, err)
		}
	}
}
