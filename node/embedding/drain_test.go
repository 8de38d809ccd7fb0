package embedding

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// newSimulatedFixture is like newFixture, but works inside a synctest bubble.
func newSimulatedFixture(t *testing.T) *fixture {
	f := &fixture{t: t, ctx: t.Context(), fake: embeddingtest.New(dimensions)}
	f.cfg = simulatedProvider(t, f.fake)
	f.cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	host := new(simnet.Network).NewHost()
	n := nodetest.Open(t, func(s *nodetest.Settings) { s.Dir, s.Listen, s.Dial = "", host.Listen, host.Dial })
	f.Service = Open(f.cfg, n)
	t.Cleanup(f.Close)
	f.set(testSetting("m"))
	return f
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
		"blocked text":   {faults{Poison: "filter", Refusal: 403}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newSimulatedFixture(t)
				f.fake.Fail(c.faults)
				defer f.fake.Fail(faults{})
				time.Sleep(handoverAfter)
				first := f.leaseRevision()

				f.put("1", "a", "Rinse the filter")
				time.Sleep(handoverAfter / 2)
				if f.leaseRevision() != first {
					t.Fatal("the node has given up the lease after a short outage")
				}
				time.Sleep(3 * batchTimeout)
				if got := f.leaseRevision() != first; got != c.handsOver {
					t.Errorf("the node has given up the lease: %t, want %t", got, c.handsOver)
				}
			})
		})
	}
}
