package node

import (
	"context"
	"errors"
	"time"
)

// Warning is something that an operator should look at although the node still works:
// the warning of a check, or the error of a check of this machine.
type Warning struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// LocalChecks returns the checks of this machine, without asking other members.
func (n *Node) LocalChecks() []Check {
	checks := []Check{n.disk.check(), n.memory.check(), n.checkLog(), n.checkClock(), n.checkMember()}
	if n.missingKey.Load() {
		checks = append(checks, Check{Name: "api_key", Err: errors.New(errNoKey.Message)})
	}
	if n.continuous != nil {
		checks = append(checks, n.continuous.checks()...)
	}
	if n.cfg.Checks != nil {
		checks = append(checks, n.cfg.Checks()...)
	}
	return checks
}

// warnings returns the warnings of LocalChecks, and why there has been no leader for a while.
func (n *Node) warnings() (found []Warning) {
	checks := n.LocalChecks()
	if n.replica.Leaderless() {
		checks = append(checks, n.checkLeader(n.replica.Status()))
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
func (n *Node) logWarnings(ctx context.Context) {
	told := map[string]bool{}
	for ok := true; ok; ok = sleep(ctx, warningInterval) {
		found := map[string]bool{}
		for _, w := range n.warnings() {
			found[w.Check] = true
			if !told[w.Check] {
				n.log.Warn("warning", "check", w.Check, "message", w.Message)
			}
		}
		for check := range told {
			if !found[check] {
				n.log.Info("warning ended", "check", check)
			}
		}
		told = found
	}
}
