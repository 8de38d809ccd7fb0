package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// sqlNode simulates a node. It is called for each SQL request, and returns a Code to refuse the request,
// another error to fail the connection, or nil for success.
type sqlNode func(route string, header http.Header) error

func (n sqlNode) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Kiss-Node", "n1")
	var err error
	if route, ok := strings.CutPrefix(req.URL.Path, "/v1/sql/"); ok {
		err = n(route, req.Header)
	}
	code, refused := errors.AsType[Code](err)
	if refused {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else if err != nil {
		return nil, err
	}
	fmt.Fprintf(w, `{"error":%q,"message":"m","transaction":"f","aborted":true}`, string(code))
	return w.Result(), nil
}

func (n sqlNode) client(t *testing.T) *Client {
	c, err := Open(Config{Endpoints: []string{"http://n1"}, WaitForNodes: true, HTTP: &http.Client{Transport: n}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c.At("http://n1")
}

func TestStatementTimeoutInTransaction(t *testing.T) {
	for timeout, want := range map[time.Duration]string{
		0:                "begin= exec= query= query= commit= ",
		time.Microsecond: "begin= exec=1 query=1 query= commit=1 ",
		time.Hour:        "begin=3600000 exec=3600000 query=3600000 query= commit=3600000 ",
	} {
		got, ctx := "", t.Context()
		c := sqlNode(func(route string, header http.Header) error {
			got += route + "=" + header.Get("Kiss-Statement-Timeout") + " "
			return nil
		}).client(t)
		err := c.WithStatementTimeout(timeout).Transact(ctx, SQLTxOptions{}, func(tx *SQLTx) error {
			_, errExec := tx.Exec(ctx, "DELETE FROM t")
			_, errQuery := tx.Query(ctx, "SELECT 1")
			return errors.Join(errExec, errQuery, tx.Ping(ctx))
		})
		if err != nil || got != want {
			t.Errorf("%v: %q, %v, want %q", timeout, got, err, want)
		}
	}
}

// TestLongStatementRetries breaks the connection of a long statement twice, each time after ten simulated
// minutes. The client must retry with the same idempotency key, and must eventually give up if the cluster
// is down or the statement never finishes.
func TestLongStatementRetries(t *testing.T) {
	for name, c := range map[string]struct {
		then, want error
		within     time.Duration
	}{
		"it finishes":         {nil, nil, 21 * time.Minute},
		"the cluster is down": {ErrNoLeader, ErrUnknownOutcome, 22 * time.Minute},
		"it never finishes":   {ErrTimeout, ErrUnknownOutcome, 242 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts, keys, began := 0, map[string]bool{}, time.Now()
			db := sqlNode(func(_ string, header http.Header) error {
				keys[fmt.Sprint(header)] = true
				if attempts++; attempts <= 2 {
					sleep(t.Context(), 10*time.Minute)
					return io.ErrUnexpectedEOF
				}
				sleep(t.Context(), 30*time.Second)
				return c.then
			}).client(t)
			_, err := db.WithStatementTimeout(time.Hour).Exec(t.Context(), "DELETE FROM t")
			if !errors.Is(err, c.want) || len(keys) != 1 || time.Since(began) > c.within {
				t.Errorf("%s: %v after %v, with %d keys", name, err, time.Since(began), len(keys))
			}
		})
	}
}

func TestAbortIsNotRepeated(t *testing.T) {
	outcomes := []error{io.ErrUnexpectedEOF, nil}
	c := sqlNode(func(string, http.Header) (err error) {
		err, outcomes = outcomes[0], outcomes[1:]
		return err
	}).client(t)
	if _, err := c.AbortSQL(t.Context()); !errors.Is(err, ErrUnknownOutcome) {
		t.Fatal(err)
	}
	if aborted, err := c.AbortSQL(t.Context()); !aborted || err != nil {
		t.Error(aborted, err)
	}
}
