package clients_test

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
)

// TestErrorOfAnOutage checks the error of a read after one of two nodes has died. The other node answers no_leader once.
// It then either holds the next attempt until the time of the call is over, as a node without a leader does, or dies too.
func TestErrorOfAnOutage(t *testing.T) {
	t.Parallel()
	for want, afterwards := range map[string]func(*http.Request){
		"no_leader":   func(r *http.Request) { <-r.Context().Done() },
		"unreachable": func(*http.Request) {},
	} {
		for _, d := range sampledDrivers() {
			t.Run(want+" "+d.name, func(t *testing.T) {
				t.Parallel()
				s := &suite{t: t, nodes: startGateways(t, 2), saved: object{}}
				s.start(d)
				must(t, s.call(&step{Call: "open", Args: object{"retry_ms": 5000}}))
				must(t, s.call(&step{Call: "get", Args: object{"key": "k"}, Error: "not_found"}))
				s.nodes.all[1].close()
				s.nodes.locked(func() { s.nodes.intercept = withoutLeader(s.nodes.all[0], afterwards) })
				args := object{"key": "k", "linearizable": true}
				if d.command == nil {
					args["timeout_ms"] = 5000 // Only its context ends an attempt of the Go client.
				}
				must(t, s.call(&step{Call: "get", Args: args, Error: want}))
			})
		}
	}
}

// withoutLeader lets g fail its readiness checks and refuse the first read. Later reads get no response: their connections
// break when afterwards returns.
func withoutLeader(g *gateway, afterwards func(*http.Request)) interceptor {
	var answered atomic.Bool
	return func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case "/v1/health", "/livez", "/v1/cluster":
			gateway.ServeHTTP(w, r)
			return
		case "/readyz":
		default:
			if answered.Swap(true) {
				afterwards(r)
				panic(http.ErrAbortHandler)
			}
		}
		w.Header().Set("Kiss-Node", g.member.ID)
		w.Header().Set("Kiss-Cluster", g.member.Node.ClusterID())
		w.Header().Set("Kiss-Stale", "30000")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"error":"no_leader","message":"there is no leader","retryable":true}`)
	}
}
