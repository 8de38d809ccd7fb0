package embedding

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// simulate runs test with a fixture inside a synctest bubble, where sleeping takes no time.
func simulate(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, ctx: t.Context(), fake: embeddingtest.New(dimensions)}
		f.cfg = simulatedProvider(t, f.fake)
		f.cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
		host := new(simnet.Network).NewHost()
		n := nodetest.Open(t, func(s *nodetest.Settings) { s.Dir, s.Listen, s.Dial = "", host.Listen, host.Dial })
		f.Service = Open(f.cfg, n)
		t.Cleanup(func() { f.Close() })
		defer f.fake.Fail(faults{})
		f.set(testSetting("m"))
		test(t, f)
	})
}

// within waits in simulated time for a fact, and fails if that takes longer than limit.
func (f *fixture) within(limit time.Duration, what string, fact func() bool) {
	f.t.Helper()
	for began := time.Now(); !fact(); time.Sleep(max(limit/100, 50*time.Millisecond)) {
		if time.Since(began) > limit {
			f.t.Fatalf("after %v, still waiting for %s; the status is %s", limit, what, encode(f.status(0)))
		}
	}
}

func (f *fixture) isReady() bool { return f.status(0).Ready }

// isIndexed reports whether the active index has all passages of a document.
func (f *fixture) isIndexed(id string) bool {
	d, err := f.compare(f.ctx, f.active(), id, &providerResults{})
	f.must(nil, err)
	return d.isEmpty()
}

// leaseRevision returns the revision of the lease, or zero if no node holds it.
func (f *fixture) leaseRevision() uint64 {
	c, err := f.readControl(f.ctx)
	f.must(nil, err)
	if c.lease == nil {
		return 0
	}
	return c.lease.Revision
}

func TestHandover(t *testing.T) {
	for name, c := range map[string]struct {
		faults    faults
		handsOver bool
	}{
		"wrong key":      {faults{Key: "another"}, true},
		"missing model":  {faults{Status: 404}, true},
		"another model":  {faults{OtherModel: true}, true},
		"broken gateway": {faults{Status: 502}, true},
		"no answer":      {faults{Hang: true}, true},
		"rate limit":     {faults{Status: 429}, false},
		"blocked text":   {faults{Poison: "filter", Refusal: 404}, false},
		"cached probe":   {faults{Status: 502, CachedProbe: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				f.fake.Fail(c.faults)
				time.Sleep(handoverAfter)
				f.put("1", "a", "Rinse the filter")
				time.Sleep(time.Second)
				first := f.leaseRevision()

				time.Sleep(handoverAfter / 2)
				if first == 0 || f.leaseRevision() != first {
					t.Fatal("the node has given up the lease after a short outage")
				}
				time.Sleep(3 * requestTimeout)
				if got := f.leaseRevision() != first; got != c.handsOver {
					t.Errorf("the node has given up the lease: %t, want %t", got, c.handsOver)
				}
			})
		})
	}
}

// TestEditsOvertakeABacklog has a provider that embeds about 50 notes a second.
func TestEditsOvertakeABacklog(t *testing.T) {
	const notes = 1000
	for name, c := range map[string]struct {
		tenant, id string
		reimport   bool // whether the backlog consists of edits too
		at         int  // the number of notes that precede the edit
	}{
		"another tenant's edit after an import":          {"b", "own", false, notes},
		"another tenant's new document during an import": {"b", "new", false, notes / 2},
		"another tenant's edit during a mass edit":       {"b", "own", true, notes / 2},
		"the importer's edit during the import":          {"a", "own", false, notes / 2},
		"the importer's edit after a mass edit":          {"a", "own", true, notes},
		"the importer's edit of a queued note":           {"a", "400", false, notes / 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				write := func(version string, from, to int) {
					for i := from; i < to; i++ {
						f.put(fmt.Sprint(i), "a", fmt.Sprint(version, " of note ", i))
					}
				}
				f.put("own", c.tenant, "Rinse the filter")
				if c.reimport {
					write("Draft", 0, notes)
				}
				f.within(time.Minute, "the first build", f.isReady)
				f.fake.Fail(faults{PerByte: time.Millisecond})
				write("Final", 0, c.at)
				time.Sleep(10 * time.Millisecond)
				f.put(c.id, c.tenant, "Oil the axle")
				write("Final", c.at, notes)
				f.within(2*time.Second, "the edit", func() bool { return f.isIndexed(c.id) })
				if queued := f.status(0).Queued; queued < notes/2 {
					t.Errorf("only %d notes were waiting", queued)
				}
			})
		})
	}
}

func TestEditOvertakesItsOwnBulkImport(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.fake.Fail(faults{PerByte: time.Millisecond})
		for batch := range 10 {
			if batch == 5 {
				f.put("own", "a", "Oil the axle")
			}
			var puts []node.Operation
			for i := range 100 {
				puts = append(puts, putKey(fmt.Sprint("doc:c:", batch, "-", i), map[string]string{"tenant": "a", "body": "Rinse it"}))
			}
			f.must(f.node.Transact(f.ctx, puts, nil))
			time.Sleep(10 * time.Millisecond)
		}
		f.within(2*time.Second, "the edit", func() bool { return f.isIndexed("own") })
	})
}

// longPassages returns n paragraphs, each of which makes one passage of longSetting.
func longPassages(topic string, n int) (all []string) {
	for _, text := range paragraphs(topic, n) {
		all = append(all, text+strings.Repeat(" pump", 190))
	}
	return all
}

func longSetting(model string) Setting {
	return Setting{Model: model, Fields: []string{"body"}, PassageBytes: 1000, MaxPassages: 100}
}

// TestWaitsEndBesideAHotDocument rewrites a document in less time than the provider needs for it.
func TestWaitsEndBesideAHotDocument(t *testing.T) {
	for _, model := range []string{"m", "next"} {
		t.Run(model, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				f.put("calm", "a", "Oil the axle")
				f.set(longSetting("m"))
				f.within(time.Second, "the first switch", f.isReady)
				f.fake.Fail(faults{PerByte: 300 * time.Microsecond, Model: model})
				f.put("hot", "a", longPassages("version", 6)...)
				f.set(longSetting(model))
				for target, version := f.node.Offset(), 0; !f.status(target).Ready; version++ {
					if version == 60 {
						t.Fatalf("after a minute, the status is %s", encode(f.status(0)))
					}
					f.put("hot", "a", longPassages(fmt.Sprint("version ", version), 6)...)
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestReplacedPassagesAreNoProgress(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.within(time.Second, "the first build", f.isReady)
		f.fake.Fail(faults{Status: 503})
		f.put("1", "a", paragraphs("pumps", 100)...)
		target := f.node.Offset()
		time.Sleep(2 * time.Second)
		f.put("1", "a", paragraphs("fans", 100)...)
		time.Sleep(15 * time.Second)
		f.fake.Fail(faults{PerByte: time.Millisecond})
		f.within(15*time.Second, "the first write", func() bool { return f.status(target).Ready })
		if !f.isIndexed("1") {
			t.Errorf("the first write is ready, but the status is %s", encode(f.status(0)))
		}
	})
}

func TestSlowRequestsAreNotRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		faults faults
		takes  time.Duration
	}{
		"slow":    {faults{PerByte: 20 * time.Millisecond}, 21 * time.Second},
		"distant": {faults{Delay: 5 * time.Second}, 5 * time.Second},
		"idle":    {faults{Load: 10 * time.Second}, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				f.set(longSetting("m"))
				f.expectSilence()
				f.fake.Fail(c.faults)
				f.put("1", "a", longPassages("fans", 1)...)
				f.within(c.takes+time.Second, "the passage", f.isReady)
				if sent := f.fake.Passages(); sent != 1 {
					t.Errorf("the passage was embedded %d times", sent)
				}
			})
		})
	}
}

func TestHangingTextDelaysOthersBriefly(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.Close()
		f.fake.Fail(faults{Hang: true, HangOn: "poison"})
		for i := range 50 {
			f.put(fmt.Sprint(i), "a", fmt.Sprint("The note ", i))
		}
		f.put("0", "a", "This is poison")
		f.restart()
		f.within(5*minPatience, "the other notes", func() bool { return f.status(0).Passages == 49 })
		f.put("edit", "a", "Rinse the filter")
		f.within(time.Second, "an edit during the trial", func() bool { return f.isIndexed("edit") })
		f.within(5*requestTimeout, "the end of the trial", func() bool { return f.status(0).Failed == 1 })
	})
}

// TestBatchesFitTheProvider embeds 120 passages of about 1,000 bytes in each collection.
func TestBatchesFitTheProvider(t *testing.T) {
	for name, c := range map[string]struct {
		faults      faults
		collections int
		limit       time.Duration // about a third more than the provider needs
	}{
		"slow":                  {faults{PerByte: 300 * time.Microsecond}, 1, 50 * time.Second},
		"slow and shared":       {faults{PerByte: 200 * time.Microsecond}, 3, 100 * time.Second},
		"distant":               {faults{Delay: 1500 * time.Millisecond}, 1, 14 * time.Second},
		"just below batch time": {faults{Delay: 700 * time.Millisecond}, 1, 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				collections := []string{"d", "e", "f"}[:c.collections]
				for _, name := range collections {
					f.must(f.Set(f.ctx, name, longSetting("m")))
				}
				f.fake.Fail(c.faults)
				for i := range 120 {
					for _, name := range collections {
						doc := map[string]string{"body": fmt.Sprint(i, strings.Repeat(" pump", 195))}
						f.must(f.node.State.Put(f.ctx, *putKey(fmt.Sprint("doc:", name, ":", i), doc), nil))
					}
				}
				f.within(c.limit, "the passages", func() bool {
					answer, err := f.Ask(f.ctx, "d", &Question{Text: "pump", Limit: 1, PerDocument: 1}, node.Read{})
					if f.must(nil, err); !answer.Semantic {
						t.Fatal("a question has lost its vector")
					}
					status, err := f.Status(f.ctx, "d", 0, node.Read{})
					f.must(nil, err)
					return status.Ready
				})
			})
		})
	}
}
