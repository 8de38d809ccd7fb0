package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
)

// warnings returns the warnings and errors of LocalChecks. If there has been no leader for a while, it adds
// the reason.
func (h *Health) warnings() (found []cluster.Warning) {
	checks := h.LocalChecks()
	if h.replica.Leaderless() {
		checks = append(checks, h.checkLeader(h.replica.Status()))
	}
	for _, c := range checks {
		if c.Err != nil {
			found = append(found, cluster.Warning{Check: c.Name, Message: c.Err.Error()})
		} else if c.Warning != "" {
			found = append(found, cluster.Warning{Check: c.Name, Message: c.Warning})
		}
	}
	return found
}

// warningInterval is how often logWarnings runs the health checks.
const warningInterval = 5 * time.Second

// logWarnings logs each warning when it begins and when it ends.
func (h *Health) logWarnings(ctx context.Context) {
	logged := map[string]bool{}
	for ok := true; ok; ok = task.Sleep(ctx, warningInterval) {
		found := map[string]bool{}
		for _, w := range h.warnings() {
			found[w.Check] = true
			if !logged[w.Check] {
				h.log.Warn("warning", "check", w.Check, "message", w.Message)
			}
		}
		for check := range logged {
			if !found[check] {
				h.log.Info("warning ended", "check", check)
			}
		}
		logged = found
	}
}
