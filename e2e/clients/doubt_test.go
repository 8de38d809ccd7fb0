package clients_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
)

// A doubtCase describes a put whose first attempt takes effect, but whose response never reaches the
// client.
type doubtCase struct {
	name    string
	status  int    // a proxy's response to the first attempt
	regrant bool   // whether the token's permissions change before the retry
	refusal string // the error code for the retries, or empty if they succeed
}

// TestWriteInDoubt checks that a put whose first response is lost takes effect once, and is not reported as
// refused.
func TestWriteInDoubt(t *testing.T) {
	t.Parallel()
	for _, d := range sampledDrivers() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &suite{t: t, nodes: startGateways(t, 1), saved: object{}}
			s.start(d)
			for _, c := range []doubtCase{
				{name: "other-bearer", status: http.StatusBadGateway, regrant: true},
				{name: "lower-limit", status: http.StatusBadGateway, refusal: "payload_too_large"},
				{name: "proxy-timeout", status: http.StatusRequestTimeout},
				{name: "login-page", status: http.StatusOK},
			} {
				t.Run(c.name, func(t *testing.T) { c.run(t, s) })
			}
		})
	}
}

func (c doubtCase) run(t *testing.T, s *suite) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	must(t, writeToken(tokenFile, "state/*"))
	must(t, s.call(&step{Call: "open", Args: object{"token_file": tokenFile}}))
	must(t, s.call(&step{Call: "get", Args: object{"key": c.name}, Error: "not_found"}))
	var attempts atomic.Int32
	intercept := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		switch put := r.Method == http.MethodPut; {
		case put && attempts.Add(1) == 1:
			gateway.ServeHTTP(httptest.NewRecorder(), r)
			if c.regrant {
				if err := writeToken(tokenFile, "state/*", "sql"); err != nil {
					t.Error(err)
				}
			}
			w.WriteHeader(c.status)
		case put && c.refusal != "":
			w.Header().Set("Kiss-Node", "n1")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			fmt.Fprintf(w, `{"error":%q,"message":"refused"}`, c.refusal)
		default:
			gateway.ServeHTTP(w, r)
		}
	}
	s.nodes.locked(func() { s.nodes.intercept = intercept })

	put := object{"call": "put", "args": object{"key": c.name, "value": "v"}}
	must(t, s.call(&step{Call: "sequence", Args: object{"calls": []any{put}}, Save: "replies"}))
	text, err := json.Marshal(s.saved["replies"])
	must(t, err)
	var replies []generatedReply
	must(t, json.Unmarshal(text, &replies))
	if r := replies[0]; r.Error != "" && (c.regrant || !r.inDoubt()) {
		t.Errorf("the put returns %+v", r)
	}
	must(t, s.call(&step{Call: "get", Args: object{"key": c.name}, Want: object{"revision": 1.0}}))
}

// writeToken writes to file a token that may read and write the given resources.
func writeToken(file string, resources ...string) error {
	claims := access.Claims{Read: resources, Write: resources}
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(casesKey, claims)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(token), 0o600)
}
