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
}

// ping only shows that the process responds.
func (h *healthHandlers) ping(w *response, _ *request) error {
	w.send(http.StatusOK, textType, []byte("ok"))
	return nil
}

func (h *healthHandlers) live(w *response, _ *request) error {
	sendChecks(w, h.health.Live())
	return nil
}

func (h *healthHandlers) ready(w *response, r *request) error {
	checks := h.health.Ready(r.deadline())
	if h.leaving.Load() {
		checks = append(checks, node.Check{Name: "serving", Err: errors.New("this node is shutting down")})
	}
	sendChecks(w, checks)
	return nil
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
