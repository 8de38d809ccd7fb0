package testenv

import (
	"errors"
	"testing"
	"time"
)

const (
	waitTimeout  = time.Minute
	pollInterval = 5 * time.Millisecond
)

// WaitFor calls check until it succeeds. After a minute, it fails the test with the last error.
func WaitFor(t testing.TB, check func() error) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %v", err)
		}
		time.Sleep(pollInterval)
	}
}

// Eventually polls the given function until it returns true. After a minute, it fails the test. The "what"
// argument describes the condition in the failure message.
func Eventually(t testing.TB, what string, fact func() bool) {
	t.Helper()
	notYet := errors.New(what)
	WaitFor(t, func() error {
		if fact() {
			return nil
		}
		return notYet
	})
}

// Until is like Eventually, for a condition that needs no description.
func Until(t testing.TB, fact func() bool) {
	t.Helper()
	Eventually(t, "the condition at this line", fact)
}
