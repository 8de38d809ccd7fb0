package client

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

// endGroup answers the attempts to send g's combined request: attempt i gets endings[i], and any further
// attempts get the last ending. It returns the error of the put of the key "stays". If the client resends a put
// in a separate request, that request succeeds.
func endGroup(g *heldGroup, endings ...ending) error {
	for attempt := 0; ; attempt++ {
		select {
		case err := <-g.stays:
			return err
		case <-g.attempts:
			g.end(endings[min(attempt, len(endings)-1)])
		}
	}
}

func TestGroupGoesAloneOnlyWithoutEffect(t *testing.T) {
	lost, tooLarge := ending{err: errors.New("connection reset")}, ending{status: http.StatusRequestEntityTooLarge}
	forbidden := ending{status: http.StatusForbidden, node: "n1", body: `{"error":"forbidden","operation":0}`}
	for name, c := range map[string]struct {
		endings []ending
		alone   bool
	}{
		"too large for a proxy":          {[]ending{tooLarge}, true},
		"lost, then forbidden":           {[]ending{lost, forbidden}, true},
		"lost, then too large":           {[]ending{lost, tooLarge}, false},
		"500 of a proxy":                 {[]ending{{status: 500}}, false},
		"500 of a proxy in JSON":         {[]ending{{status: 500, body: `{"error":"upstream"}`}}, false},
		"503 of a proxy, then too large": {[]ending{{status: 503}, tooLarge}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := endGroup(holdGroup(t), c.endings...)
			if c.alone && err != nil || !c.alone && !errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("%s: the call returns %v", name, err)
			}
		})
	}
}

func TestTooLargeForAProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}))
	defer proxy.Close()
	c, err := Open(Config{Endpoints: []string{proxy.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "k", 1); !errors.Is(err, ErrPayloadTooLarge) || errors.Is(err, ErrUnknownOutcome) {
		t.Error(err)
	}
}
