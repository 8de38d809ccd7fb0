package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// abortStatements makes an operator abort whatever holds the SQL write lock, several times.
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

// wasAborted reports whether an operator has ended a request.
func wasAborted(err error) bool {
	return err != nil && strings.Contains(err.Error(), "an operator has aborted the statement")
}

// timedOut reports whether the statement timeout of a request has passed.
func timedOut(err error) bool {
	return err != nil && strings.Contains(err.Error(), "within its Kiss-Statement-Timeout")
}
