package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/node/host"
)

// Warning is something that an operator should look at although the node still works:
// the warning of a check, or the error of a check of this machine.
type Warning struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// warnings returns the warnings of LocalChecks, and why there has been no leader for a while.
func (h *Health) warnings() (found []Warning) {
	checks := h.LocalChecks()
	if h.replica.Leaderless() {
		checks = append(checks, h.checkLeader(h.replica.Status()))
	}
	for _, c := range checks {
		if c.Err != nil {
			found = append(found, Warning{c.Name, c.Err.Error()})
		} else if c.Warning != "" {
			found = append(found, Warning{c.Name, c.Warning})
		}
	}
	return found
}

// warningInterval is how often warnings are checked for the log.
const warningInterval = 5 * time.Second

// logWarnings logs each warning when it begins and when it ends.
func (h *Health) logWarnings(ctx context.Context) {
	logged := map[string]bool{}
	for ok := true; ok; ok = host.Sleep(ctx, warningInterval) {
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
