package sqldriver_test

import (
	"database/sql"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/sqldriver"
)

// A userSwitcher lets Bob sign in during each SQL request, and checks that the request is Ann's.
type userSwitcher struct {
	t    *testing.T
	user atomic.Value
}

func (u *userSwitcher) token() string { return u.user.Load().(string) }

func (u *userSwitcher) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, "/v1/sql/") {
		u.user.Store("bob")
		if got := r.Header.Get("Authorization"); got != "Bearer ann" {
			u.t.Errorf("%s is sent with %q", r.URL.Path, got)
		}
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestScriptAndTransactionKeepTheirUser(t *testing.T) {
	u := &userSwitcher{t: t}
	u.user.Store("ann")
	c, err := client.Open(client.Config{Endpoints: []string{serve(t)}, Token: u.token, HTTP: &http.Client{Transport: u}})
	must(t, err)
	defer c.Close()
	db := sql.OpenDB(sqldriver.NewConnector(c))
	defer db.Close()
	handle{t, db}.exec("CREATE TABLE t(n); SELECT 1; PRAGMA busy_timeout=9000; BEGIN; COMMIT")

	u.user.Store("ann")
	tx, err := db.BeginTx(t.Context(), nil)
	must(t, err)
	handle{t, tx}.exec("INSERT INTO t VALUES (1); SELECT 1")
	must(t, tx.Commit())
}
