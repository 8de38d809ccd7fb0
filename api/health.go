package api

import (
	"errors"
	"net/http"

	"github.com/kissvdb/kissvdb/node"
)

// health only shows that the process responds.
func (s *Server) health(rw *response, _ *http.Request) error {
	rw.send(http.StatusOK, textType, append(rw.out[:0], "ok"...))
	return nil
}

func (s *Server) livez(rw *response, _ *http.Request) error {
	rw.sendChecks(s.node.Health.Live())
	return nil
}

func (s *Server) readyz(rw *response, r *http.Request) error {
	ctx, cancel := s.deadline(r)
	defer cancel()
	checks := s.node.Health.Ready(ctx)
	if s.leaving.Load() {
		checks = append(checks, node.Check{Name: "serving", Err: errors.New("this node is ending")})
	}
	rw.sendChecks(checks)
	return nil
}

// sendChecks sends one line for each check. The status is 503 if one has failed.
func (rw *response) sendChecks(checks []node.Check) {
	status := http.StatusOK
	out := rw.out[:0]
	for _, c := range checks {
		if c.Err == nil {
			out = append(append(append(out, "[+]"...), c.Name...), " ok"...)
			if c.Warning != "" {
				out = append(append(out, ", warning: "...), c.Warning...)
			}
			out = append(out, '\n')
			continue
		}
		status = http.StatusServiceUnavailable
		out = append(append(append(out, "[-]"...), c.Name...), " failed: "...)
		out = append(append(out, c.Err.Error()...), '\n')
	}
	if status != http.StatusOK {
		rw.Header()["Retry-After"] = []string{"1"}
	}
	rw.out = out
	rw.send(status, textType, out)
}
