package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// abortStatements acts as an operator who repeatedly aborts the statement or transaction that holds the SQL
// write lock.
func abortStatements(_ *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for range 20 {
		if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/abort", nil, nil); err != nil && !transient(err) {
			return err
		}
		time.Sleep(between(r, 0, 200*time.Millisecond))
	}
	return nil
}

// wasAborted reports whether err says that an operator has aborted the SQL statement.
func wasAborted(err error) bool {
	return err != nil && strings.Contains(err.Error(), "an operator has aborted the statement")
}

// timedOut reports whether err says that the request exceeded its statement timeout.
func timedOut(err error) bool {
	return err != nil && strings.Contains(err.Error(), "within its Kiss-Statement-Timeout")
}
