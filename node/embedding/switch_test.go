package embedding

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

func (f *fixture) isHeld() bool {
	next := f.status(0).Next
	return next != nil && next.Held
}

func (f *fixture) putJSON(id, doc string) {
	f.must(f.node.State.Put(f.ctx, nodetest.Put("doc:c:"+id, doc), nil))
}

func TestSlipsAreHeld(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Setting)
		faults faults
		says   string // empty if the switch completes
	}{
		"misspelled field":          {func(s *Setting) { s.Fields = []string{"bdoy"} }, faults{}, `["bdoy"]`},
		"misspelled field, a title": {func(s *Setting) { s.Fields, s.TitleField = []string{"bdoy"}, "tenant" }, faults{}, `["bdoy"]`},
		"low limit":                 {func(s *Setting) { s.MaxPassages = 1 }, faults{}, "max_passages"},
		"all refused":               {func(*Setting) {}, faults{Poison: "about", Model: "next"}, "refused 5 of the 5"},
		"most refused":              {func(*Setting) {}, faults{Poison: "pumps", Model: "next"}, "refused 3 of the 5"},
		"some refused":              {func(*Setting) {}, faults{Poison: "fans", Model: "next"}, ""},
		"one passage of each":       {func(*Setting) {}, faults{Poison: " 0", Model: "next"}, ""},
		"the text becomes a title":  {func(s *Setting) { s.Fields, s.TitleField = []string{"text"}, "body" }, faults{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				for i, topic := range []string{"pumps", "pumps", "pumps", "fans", "fans"} {
					f.put(fmt.Sprint(i), "a", paragraphs(topic, 3)...)
				}
				f.within(time.Second, "the first build", f.isReady)
				next := testSetting("next")
				c.change(&next)
				f.fake.Fail(c.faults)
				f.set(next)
				if c.says == "" {
					f.within(5*time.Second, "the switch", f.isReady)
					return
				}
				f.within(5*time.Second, "the hold", f.isHeld)
				f.expectSilence()
				s := f.status(0)
				if s.Ready || s.Passages != 15 || !s.Next.Held || !strings.Contains(s.Next.Error, c.says) ||
					!strings.Contains(s.Next.Error, "embed drop") {
					t.Errorf("the status is %s", encode(s))
				}

				// Canceling needs no provider, and leaves the source, and one index with its report and manifests.
				f.fake.Fail(faults{Status: 500})
				f.set(testSetting("m"))
				f.within(2*time.Second, "the cleanup", func() bool { return f.isReady() && len(f.reserved()) == 3+5 })
			})
		})
	}
}

func TestTitleAloneEndsNoHold(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		setting := testSetting("m")
		setting.TitleField = "title"
		f.set(setting)
		f.putJSON("empty", `{"title":"To do","body":""}`)
		f.putJSON("refused", `{"title":"Poison"}`)
		f.within(time.Second, "the first switch", f.isReady)
		f.fake.Fail(faults{Poison: "Poison"})
		setting.Model = "other"
		f.set(setting)
		f.within(time.Second, "a switch of nothing but titles", f.isReady)

		f.putJSON("note", `{"title":"Pumps","body":"Rinse the filter"}`)
		f.within(time.Second, "the note", f.isReady)
		setting.Fields = []string{"bdoy"}
		f.set(setting)
		f.within(time.Second, "the hold", f.isHeld)
	})
}

func TestHoldEndsWithItsCause(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.put("1", "a", "Rinse the filter")
		f.within(time.Second, "the first build", f.isReady)
		renamed := testSetting("m")
		renamed.Fields = []string{"text"}
		f.set(renamed)
		f.within(time.Second, "the hold", f.isHeld)
		f.expectSilence()
		f.put("2", "a", "Oil the axle")
		f.within(2*time.Second, "the review", f.isHeld)

		f.putJSON("1", `{"body":"Rinse the filter","text":"Rinse the filter"}`)
		f.within(2*time.Second, "the switch", func() bool {
			if f.isHeld() {
				t.Fatal("a wait would fail because of a hold that is outdated")
			}
			return f.isReady()
		})

		f.fake.Fail(faults{Poison: "filter", Model: "next"})
		renamed.Model = "next"
		f.set(renamed)
		f.within(time.Second, "the second hold", f.isHeld)
		f.fake.Fail(faults{})
		f.must(f.Retry(f.ctx, "c"))
		f.within(time.Second, "the second switch", f.isReady)
	})
}

func TestSwitchWaitsForDocumentsWrittenMeanwhile(t *testing.T) {
	for name, c := range map[string]struct {
		delay, interval time.Duration // before the first of the documents, and between them
		outage          bool
	}{
		"in the first round":  {},
		"in the second round": {delay: 4 * time.Second},
		"for 15 seconds":      {delay: 4 * time.Second, interval: time.Second / 2},
		"before an outage":    {delay: 4 * time.Second, outage: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				f.put("old", "a", paragraphs("fans", 15)...)
				f.within(time.Second, "the first build", f.isReady)
				slow := faults{PerByte: 5 * time.Millisecond, Model: "slow"}
				f.fake.Fail(slow)
				f.set(testSetting("slow"))
				time.Sleep(200 * time.Millisecond)
				f.put("early", "a", paragraphs("valves", 50)...)
				time.Sleep(c.delay)
				if f.status(0).Next == nil {
					t.Fatal("the switch has ended before the documents are written")
				}
				for i := range 30 {
					f.put(fmt.Sprint(i), "a", paragraphs("pumps", 10)...)
					time.Sleep(c.interval)
				}
				if c.outage {
					time.Sleep(12 * time.Second)
					f.fake.Fail(faults{Status: 429, Model: "slow"})
					for i := range 60 {
						f.putJSON("counter", fmt.Sprintf(`{"n":%d}`, i))
						time.Sleep(time.Second)
					}
					f.fake.Fail(slow)
				}
				f.within(time.Minute, "the switch", func() bool { return f.status(0).Next == nil })
				if s := f.status(0); s.Passages != 365 || !s.Ready {
					t.Errorf("at the switch, the status is %s", encode(s))
				}
			})
		})
	}
}

// TestSwitchWaitsForADistantProvider has requests that take longer than a period, beside a trickle of writes.
func TestSwitchWaitsForADistantProvider(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.put("old", "a", paragraphs("fans", 15)...)
		f.within(time.Second, "the first build", f.isReady)
		f.fake.Fail(faults{Delay: 5 * time.Second, Model: "slow"})
		f.set(testSetting("slow"))
		time.Sleep(200 * time.Millisecond)
		f.put("early", "a", paragraphs("valves", 150)...)
		time.Sleep(20 * time.Second)
		f.put("late", "a", paragraphs("pumps", 600)...)
		for i := 0; i < 200 && f.status(0).Next != nil; i++ {
			f.put("trickle", "a", fmt.Sprint("The version ", i))
			time.Sleep(2 * time.Second)
		}
		if s := f.status(0); s.Next != nil || s.Passages < 765 {
			t.Errorf("the status is %s", encode(s))
		}
	})
}

func TestSwitchEndsUnderSteadyWrites(t *testing.T) {
	for name, perByte := range map[string]time.Duration{"a provider that keeps up": 2, "a provider that falls behind": 10} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fixture) {
				f.put("old", "a", paragraphs("fans", 15)...)
				f.fake.Fail(faults{PerByte: perByte * time.Millisecond, Delay: time.Second / 2, Model: "slow"})
				f.set(testSetting("slow"))
				for i := 0; f.status(0).Next != nil; i++ {
					if i == 600 {
						t.Fatalf("after a minute, the status is %s", encode(f.status(0)))
					}
					f.put(fmt.Sprint(i), "a", fmt.Sprint("The note number ", i))
					time.Sleep(100 * time.Millisecond)
				}
			})
		})
	}
}

// newSmallFixture returns a fixture with 10 MiB of memory, of which the data may take about 6.4.
func newSmallFixture(t *testing.T) *fixture {
	return newFixture(t, func(s *nodetest.Settings) { s.Memory = func() (_, _ uint64) { return 0, 10 << 20 } })
}

func (f *fixture) putFiller(key string, bytes int64) error {
	_, err := f.node.State.Put(f.ctx, nodetest.Put(key, strings.Repeat("1", int(bytes))), nil)
	return err
}

// fillMemory returns once the node refuses writes.
func (f *fixture) fillMemory() {
	f.must(nil, f.putFiller("large", 7<<20))
	testenv.Until(f.t, func() bool { return fault.Is(f.putFiller("small", 1), fault.InsufficientStorage) })
}

func TestSwitchSparesMemory(t *testing.T) {
	f := newSmallFixture(t)
	f.put("1", "a", paragraphs("pumps", 500)...)
	f.ready()
	f.fake.Fail(faults{Poison: "about", Refusal: 503, Model: "next"})
	f.set(testSetting("next"))
	f.await(func(s *Status) bool { return s.Next.Error != "" })
	f.must(nil, f.putFiller("other data", 5400<<10))
	f.await(func(s *Status) bool { return s.Next.Error == pausedMessage })
	f.fake.Fail(faults{})
	f.put("2", "a", "Rinse the filter")
	if s := f.await(func(s *Status) bool { return s.Passages == 501 && s.Next.Queued == 2 }); s.Next.Passages > 0 {
		t.Errorf("the status is %s", encode(s))
	}

	f.fillMemory()
	f.set(testSetting("m"))
	testenv.Until(t, func() bool { return len(f.node.Vectors.Infos()) == 1 })
}

func TestFullNodeTakesTheLease(t *testing.T) {
	f := newSmallFixture(t)
	f.put("1", "a", "Rinse the filter")
	f.ready()
	f.Close()
	f.fillMemory()
	f.delete("1")
	deleted := f.node.Offset()
	f.restart()
	f.await(func(s *Status) bool { return s.Passages == 0 })
	testenv.Until(t, func() bool { // Without the report, the node would never give up the lease.
		last, _ := f.readReport(f.ctx, f.active())
		return last.Done >= deleted
	})
}
