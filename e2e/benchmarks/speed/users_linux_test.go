package speed

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/openid/openidtest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// BenchmarkUsers measures how the node's processor time for a call depends on the number of active users.
func BenchmarkUsers(b *testing.B) {
	key := openidtest.NewKey(b, "RS256", "a")
	provider := openidtest.Start(b, key)
	own := func(subject string) string {
		claims := access.Claims{SQL: access.SQLClaim{Set: "app"}, Rate: access.Rate{Requests: 1000}}
		claims.Subject, claims.ExpiresAt = subject, jwt.NewNumericDate(time.Now().Add(time.Hour))
		token, err := access.Sign(harness.APIKey, claims)
		if err != nil {
			b.Fatal(err)
		}
		return token
	}
	provided := func(subject string) string {
		return provider.Sign(key, subject, map[string]any{"picture": strings.Repeat("x", 350)})
	}
	for algorithm, sign := range map[string]func(string) string{"HS256": own, "RS256": provided} {
		tokens := make([]string, *keys/10)
		for i := range tokens {
			tokens[i] = sign(fmt.Sprint(i))
		}
		for name, active := range map[string][]string{"few": tokens[:min(100, len(tokens))], "many": tokens} {
			b.Run(algorithm+"/"+name, func(b *testing.B) {
				node := startWithUsers(b, provider.URL, len(tokens))
				callInTurn(b, node, active, len(tokens))
				before, calls := cpuTime(node), 4*len(tokens)
				callInTurn(b, node, active, calls)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64((cpuTime(node)-before).Microseconds())/float64(calls), "cpu-us")
			})
		}
	}
}

// startWithUsers starts a node that accepts the tokens of issuer, and has a table of users.
func startWithUsers(b *testing.B, issuer string, users int) *harness.Process {
	c := harness.StartProcesses(b, 1, "--sqlite-enabled", "--api-key", harness.APIKey, "--oidc-sql-set", "app",
		"--oidc-issuer", issuer, "--oidc-audience", openidtest.Audience, "--oidc-rate", `{"requests":1000}`)
	b.Cleanup(c.KillAll)
	node := c.Nodes()[0]
	node.Key = harness.APIKey
	for _, sql := range []string{
		"CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT)",
		fmt.Sprintf("WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT %d) INSERT INTO users SELECT i, 'Ann' FROM n", users),
		"CREATE TABLE kissvdb_statements (set_name TEXT, name TEXT, sql TEXT, PRIMARY KEY (set_name, name))",
		"INSERT INTO kissvdb_statements VALUES ('app', 'me', 'SELECT name FROM users WHERE id = :_sub')",
	} {
		if _, err := node.Do(b.Context(), http.MethodPost, "/v1/sql/exec", map[string]string{"sql": sql}, nil); err != nil {
			b.Fatal(err)
		}
	}
	return node
}

// callInTurn makes the given number of calls over 16 connections, each call with the next of the tokens.
func callInTurn(b *testing.B, node *harness.Process, tokens []string, calls int) {
	var made atomic.Int64
	var callers errgroup.Group
	for range 16 {
		callers.Go(func() error {
			user := *node.Client
			for i := int(made.Add(1)); i <= calls; i = int(made.Add(1)) {
				user.Key = tokens[i%len(tokens)]
				var result struct{ Rows []any }
				_, err := user.Do(b.Context(), http.MethodPost, "/v1/sql/query", map[string]string{"sql": "CALL me"}, &result)
				if err != nil || len(result.Rows) != 1 {
					return fmt.Errorf("got the rows %v: %v", result.Rows, err)
				}
			}
			return nil
		})
	}
	if err := callers.Wait(); err != nil {
		b.Fatal(err)
	}
}
