package live

import (
	"fmt"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

const apiKey = "a key of more than thirty-two bytes"

const (
	plainQueries = 48 // Every third of them comes from the rule "keyed".
	users        = 2  // Their subjects count from 1.
	calls        = 3  // Their names count from c1, as in the rules.
	lists        = 4  // the number of lists with several statements
	// viewers is the number of connections that follow each list. It exceeds the number of nodes, so that some of them
	// always share a node.
	viewers = 4
)

// A query is a statement as one user sees it.
type query struct {
	client.Statement
	call string // the name of the statement in the set, or "" for plain SQL
	user int    // the user of a call
}

// generateQueries adds the plain queries, and then the calls of each user in turn.
func (r *run) generateQueries() {
	for i := range plainQueries {
		s := client.Statement{SQL: r.sql.Expand([]string{"query", "query", "keyed"}[i%3])}
		if strings.Contains(s.SQL, ":n") {
			s.Params = []any{client.Named{"n": r.random.IntN(4)}}
		}
		r.queries = append(r.queries, query{Statement: s, user: 1})
	}
	for i := range users * calls {
		name := fmt.Sprint("c", 1+i%calls)
		s := client.Statement{SQL: "CALL " + name, Params: []any{client.Named{"n": 1}}}
		r.queries = append(r.queries, query{Statement: s, call: name, user: 1 + i/calls})
	}
}

// generateSubscriptions gives each query a connection on which no other statement can wake it. It then adds lists of
// several queries, which connections of different users follow.
func (r *run) generateSubscriptions() {
	for i, q := range r.queries {
		r.subscribe(q.user).picked = []int{i}
	}
	for range lists {
		list := r.random.Perm(plainQueries + calls)[:2+r.random.IntN(15)]
		for viewer := range viewers {
			user := 1 + viewer%users
			s := r.subscribe(user)
			for _, i := range list {
				if i >= plainQueries {
					i += (user - 1) * calls
				}
				s.picked = append(s.picked, i)
			}
		}
	}
}

// subscribe adds a subscription without queries. It starts at the latest state, because a follower may still be at an
// earlier offset, for which the history has no state.
func (r *run) subscribe(user int) *subscription {
	s := &subscription{run: r, token: r.tokenOf(user), offset: r.history.latest().offset}
	r.subscriptions = append(r.subscriptions, s)
	return s
}

func (r *run) tokenOf(user int) string {
	claims := access.Claims{Read: []string{"sql"}, SQL: access.SQLClaim{Set: "app"}}
	claims.Subject, claims.ExpiresAt = fmt.Sprint(user), jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(apiKey, claims)
	r.must(err)
	return token
}

// evaluate runs q as an ordinary query. It looks up and binds the text of a call without the help of the node.
func (r *run) evaluate(db *client.Client, q query) result {
	if q.call != "" {
		found, err := db.Query(r.t.Context(), "SELECT sql FROM kissvdb_statements WHERE name = ?", q.call)
		r.must(err)
		var texts []struct{ SQL string }
		r.must(found.Decode(&texts))
		if len(texts) == 0 {
			return result{failure: fmt.Sprintf("has no statement %q", q.call)}
		}
		q.SQL, q.Params = texts[0].SQL, []any{client.Named{"n": 1, "_sub": fmt.Sprint(q.user)}}
	}
	rows, err := db.Query(r.t.Context(), q.SQL, q.Params...)
	if err == nil {
		return r.resultOf(rows)
	}
	failure := r.refusal(err)
	if strings.HasPrefix(failure, tooLargeForQuery) {
		failure = tooLarge
	}
	return result{failure: failure}
}
