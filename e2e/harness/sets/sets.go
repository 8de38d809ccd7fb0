// Package sets has the steps that several suites take with statement sets.
package sets

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// CreateTable creates the table that holds the texts of all sets.
const CreateTable = `CREATE TABLE kissvdb_statements(set_name TEXT NOT NULL, name TEXT NOT NULL, sql TEXT NOT NULL,
	PRIMARY KEY(set_name, name));`

// CreateRuns also creates the table "runs", to which the calls of the tests add their versions.
const CreateRuns = CreateTable + "CREATE TABLE runs(version);"

// StoreVersion returns the SQL that makes the call "add" insert the given value into the table "runs".
func StoreVersion(value any) string {
	return fmt.Sprintf("REPLACE INTO kissvdb_statements VALUES ('app', 'add', 'INSERT INTO runs VALUES (%v)');", value)
}

// Token returns a token of the user "ann" with the given claim, signed with harness.APIKey.
func Token(t testing.TB, claim access.SQLClaim) string {
	claims := access.Claims{SQL: claim}
	claims.Subject, claims.ExpiresAt = "ann", jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(harness.APIKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// WantRuns checks the values in the table "runs".
func WantRuns(t *testing.T, c *harness.Client, want string) {
	t.Helper()
	var got struct{ Rows []struct{ Versions string } }
	body := map[string]any{"sql": "SELECT group_concat(version) versions FROM runs"}
	harness.MustDo(t, c, http.MethodPost, "/v1/sql/query?consistency=linearizable", body, &got)
	if got.Rows[0].Versions != want {
		t.Fatalf("the runs are %q, want %q", got.Rows[0].Versions, want)
	}
}

// CallBehindMigrations sends calls to p while an open transaction changes or removes their text.
func CallBehindMigrations(t *testing.T, p *harness.Process) {
	harness.ExecScript(t, p.Client, CreateRuns+StoreVersion(0))
	user := *p.Client
	user.Key = Token(t, access.SQLClaim{Set: "app"})
	callBehind := func(migration string) error {
		var tx map[string]any
		harness.MustDo(t, p.Client, http.MethodPost, "/v1/sql/begin", map[string]any{"timeout_ms": 60_000}, &tx)
		harness.MustDo(t, p.Client, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": migration, "transaction": tx["transaction"]}, nil)
		user.Header = http.Header{"Idempotency-Key": {migration}}
		ctx, done := harness.RequestContext(t), make(chan error, 1)
		go func() {
			_, err := user.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "CALL add"}, nil)
			done <- err
		}()
		clienttest.WaitFor(t, "the call to wait for the lock", func() error {
			if harness.MetricValue(t, p, "kissvdb_sql_writes_waiting") == 0 {
				return errors.New("no write waits")
			}
			return nil
		})
		harness.MustDo(t, p.Client, http.MethodPost, "/v1/sql/commit", tx, nil)
		return <-done
	}
	if err := callBehind(StoreVersion(":_sub")); err != nil {
		t.Fatal(err)
	}
	err := callBehind("DROP TABLE kissvdb_statements")
	if refused, ok := errors.AsType[*harness.Failure](err); !ok || refused.Status != http.StatusForbidden {
		t.Errorf("a call whose text was removed: %v", err)
	}
	WantRuns(t, p.Client, "ann")
}
