package clients_test

import (
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestSlowLoopSkipsForward checks that a client which drops a result, because its loop is behind, does not get an
// earlier result from a node that is behind too.
func TestSlowLoopSkipsForward(t *testing.T) {
	t.Parallel()
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			skipForward(t, d)
		})
	}
}

func skipForward(t *testing.T, d driver) {
	s := &suite{t: t, nodes: startGateways(t, 3), saved: object{}}
	s.start(d)
	must(t, s.request(new(runScript(t, "CREATE TABLE counter AS SELECT 0 AS n"))))
	s.nodes.fault(t, "apply", "")
	must(t, s.call(&step{Call: "open"}))
	must(t, s.call(&step{Call: "live", Args: object{"sql": "SELECT n FROM counter"}}))
	must(t, s.call(&step{Call: "next", Want: object{"rows": []any{object{"n": 0.0}}}}))

	streaming, leader := s.nodes.find(t, "streaming"), s.nodes.find(t, "leader")
	behind := s.nodes.all[slices.IndexFunc(s.nodes.all, func(g *gateway) bool { return g != streaming && g != leader })]
	s.nodes.cluster.Partition(behind.member)
	detour := testenv.WithWholeBody(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(behind.member.URL, "http://")
	}})
	var diverted atomic.Bool
	s.nodes.locked(func() {
		s.nodes.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			if r.URL.Path == "/v1/sql/live" && !diverted.Swap(true) {
				gateway = detour
			}
			gateway.ServeHTTP(w, r)
		}
	})
	must(t, s.request(new(runScript(t, "UPDATE counter SET n = 1"))))
	time.Sleep(1500 * time.Millisecond) // This is the slow body of the loop, which may fall one second behind.
	must(t, s.call(&step{Call: "next", Want: object{"rows": []any{object{"n": 1.0}}}}))
}
