package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// heldRequests is a transport that hands each write to the test and blocks until the test supplies the
// response.
type heldRequests chan heldRequest

type heldRequest struct {
	*http.Request
	body    string
	respond chan string
}

func (h heldRequests) RoundTrip(r *http.Request) (*http.Response, error) {
	text := "{}"
	if r.Method != http.MethodGet {
		body, _ := io.ReadAll(r.Body)
		held := heldRequest{r, string(body), make(chan string)}
		h <- held
		select {
		case text = <-held.respond:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	header := http.Header{"Kiss-Node": {"n1"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(text))}, nil
}

// TestCallersLeaveAGroup cancels calls that are combined into one request. A call that is canceled before
// the request is sent must be left out of it, and a call that is canceled afterwards must report
// ErrUnknownOutcome.
func TestCallersLeaveAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(heldRequests, 10)
		c, err := Open(Config{Endpoints: []string{"http://node"}, HTTP: &http.Client{Transport: requests}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		put := func(key string) (leave func() error, result chan error) {
			ctx, cancel := context.WithCancel(t.Context())
			result = make(chan error, 1)
			go func() {
				_, err := c.Put(ctx, key, 1)
				result <- err
			}()
			synctest.Wait()
			return func() error { cancel(); return <-result }, result
		}
		began := time.Now()
		var first heldRequest
		for range maxWrites {
			put("alone")
			first = <-requests
		}

		early, _ := put("early")
		late, _ := put("late")
		_, stays := put("stays")
		if err := early(); !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("a call that was not sent: %v", err)
		}
		first.respond <- "{}"
		group := <-requests
		if strings.Contains(group.body, "early") || time.Since(began) != 0 {
			t.Errorf("after %v: %s", time.Since(began), group.body)
		}
		if err := late(); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("a call that was sent: %v", err)
		}

		// The requests in flight get no response. After stallTime, the next put must be sent anyway. No
		// other call shares its request, so canceling the put must cancel the request too.
		last, _ := put("last")
		abandoned := <-requests
		if time.Since(began) != stallTime || !errors.Is(last(), ErrUnknownOutcome) {
			t.Errorf("after %v: %s", time.Since(began), abandoned.body)
		}
		<-abandoned.Context().Done()

		group.respond <- `{"results":[{},{}]}`
		if err := <-stays; err != nil {
			t.Error(err)
		}
	})
}

// TestCrowdHasFewRequests checks that many concurrent calls are combined into few requests, and that a
// single call afterwards is sent without delay.
func TestCrowdHasFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(heldRequests, 2*crowdedCalls)
		c, err := Open(Config{Endpoints: []string{"http://node"}, HTTP: &http.Client{Transport: requests}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		put := func(calls int) {
			for range calls {
				go func() { _, _ = c.Put(t.Context(), "key", 1) }()
				synctest.Wait()
			}
		}
		respond := func(n int) {
			for range n {
				r := <-requests
				results := strings.Repeat(",{}", strings.Count(r.body, "state.put"))
				r.respond <- `{"results":[` + strings.TrimPrefix(results, ",") + `]}`
				synctest.Wait()
			}
		}
		expect := func(want int) {
			t.Helper()
			if len(requests) != want {
				t.Fatalf("%d requests are in flight, want %d", len(requests), want)
			}
		}
		put(maxWrites + crowdedCalls)
		respond(maxWrites)
		expect(1)
		put(5)
		expect(maxCrowded)
		respond(maxCrowded + 1)
		put(maxWrites)
		expect(maxWrites)
	})
}
