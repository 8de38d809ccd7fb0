package node

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestWarnings uses a health check that passes with a warning. The warning must appear in the status of the
// cluster, and the node must stay ready.
func TestWarnings(t *testing.T) {
	t.Parallel()
	var wrong atomic.Bool
	n := open(t, func(cfg *settings) {
		cfg.Checks = func() []Check {
			c := Check{Name: "clock"}
			if wrong.Load() {
				c.Warning = "an hour ahead"
			}
			return []Check{c}
		}
	})
	seen := func() []cluster.Warning {
		t.Helper()
		if err := firstError(n.Health.Ready(t.Context())); err != nil {
			t.Error(err)
		}
		view, err := n.Members.Cluster(t.Context())
		if err != nil || len(view.Members) != 1 {
			t.Fatal(view, err)
		}
		return view.Members[0].Warnings
	}
	if got := seen(); len(got) != 0 {
		t.Errorf("warnings = %v", got)
	}
	wrong.Store(true)
	if got, want := seen(), []cluster.Warning{{Check: "clock", Message: "an hour ahead"}}; !slices.Equal(got, want) {
		t.Errorf("warnings = %v, want %v", got, want)
	}
}

// TestSlowDiskWarning checks that writes blocked on the disk raise a warning that includes the duration.
func TestSlowDiskWarning(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	n := open(t, func(cfg *settings) {
		cfg.Failpoint = func(p failpoint.Point) error {
			if p.Name == failpoint.BeforeAppend && slow.Load() {
				<-time.After(slowSync)
			}
			return nil
		}
	})
	warning := func() string {
		for _, w := range n.Health.warnings() {
			if w.Check == "log" {
				return w.Message
			}
		}
		return ""
	}
	slow.Store(true)
	for range 50 {
		if _, err := n.State.Put(timeout(t), put("k", "1"), nil); err != nil {
			t.Fatal(err)
		}
		if warning() != "" {
			break
		}
	}
	if got := warning(); !strings.Contains(got, "typically takes") {
		t.Errorf("warning %q", got)
	}
	if log := n.Log(); log.Bytes == 0 || log.Syncs.Count < minSyncs {
		t.Errorf("%+v", log)
	}
}
