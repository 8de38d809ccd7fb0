package api

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/node"
)

// healthHandlers serves the probes of load balancers and supervisors.
type healthHandlers struct {
	health *node.Health
	// leaving is set by Server.Leave and makes the readiness probe fail.
	leaving *atomic.Bool
	// auth is nil unless the node serves visitors, who must not get the reasons of the checks.
	auth *authenticator
}

// ping only shows that the process responds.
func (h *healthHandlers) ping(w *response, _ *request) error {
	w.send(http.StatusOK, textType, []byte("ok"))
	return nil
}

func (h *healthHandlers) live(w *response, r *request) error {
	sendChecks(w, h.disclosed(r, h.health.Live()))
	return nil
}

func (h *healthHandlers) ready(w *response, r *request) error {
	checks := h.health.Ready(r.deadline())
	if h.leaving.Load() {
		checks = append(checks, node.Check{Name: "serving", Err: errors.New("this node is shutting down")})
	}
	sendChecks(w, h.disclosed(r, checks))
	return nil
}

// disclosed returns the checks as the sender of r may see them. It may modify checks.
func (h *healthHandlers) disclosed(r *request, checks []node.Check) []node.Check {
	if h.auth == nil {
		return checks
	}
	if _, err := h.auth.authenticate(r.Request); err == nil {
		return checks
	}
	for i := range checks {
		if checks[i].Err != nil {
			checks[i].Err = errors.New(reasonWithheld)
		}
		if checks[i].Warning != "" {
			checks[i].Warning = reasonWithheld
		}
	}
	return checks
}

// sendChecks sends one line for each check. The status is 503 if any check has failed.
func sendChecks(w *response, checks []node.Check) {
	status := http.StatusOK
	var body []byte
	for _, c := range checks {
		switch {
		case c.Err != nil:
			status = http.StatusServiceUnavailable
			body = fmt.Appendf(body, "[-]%s failed: %v\n", c.Name, c.Err)
		case c.Warning != "":
			body = fmt.Appendf(body, "[+]%s ok, warning: %s\n", c.Name, c.Warning)
		default:
			body = fmt.Appendf(body, "[+]%s ok\n", c.Name)
		}
	}
	w.send(status, textType, body)
}
