package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func limitedToken(t *testing.T, claims jwt.MapClaims) (*Token, error) {
	t.Helper()
	key := strings.Repeat("k", MinKey)
	claims["exp"] = time.Now().Add(time.Hour).Unix()
	text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
	if err != nil {
		t.Fatal(err)
	}
	return NewVerifier(key).Verify(text)
}

func TestRateClaim(t *testing.T) {
	t.Parallel()
	type members = map[string]any
	for _, bad := range []any{5, members{"requests": 0}, members{"bytes": -1}, members{"request": 5}, members{"Bytes": 5}, members{"requests": "5"},
		members{"streams": 0.5}} {
		if _, err := limitedToken(t, jwt.MapClaims{"rate": bad}); err == nil || !strings.Contains(err.Error(), "rate must be") {
			t.Errorf("rate %v: %v", bad, err)
		}
	}
	account := func(sub, jti string) accountID {
		token, err := limitedToken(t, jwt.MapClaims{"sub": sub, "jti": jti, "rate": members{"requests": 0.5}})
		if err != nil || token.Rate != (Rate{Requests: 0.5}) {
			t.Fatal(token, err)
		}
		return token.account
	}
	if account("ann", "1") != account("ann", "2") || account("ann", "1") == account("bob", "1") || account("", "1") == account("", "2") {
		t.Error("tokens must share a rate exactly if they have the same subject")
	}
}

func TestLimiter(t *testing.T) {
	t.Parallel()
	var now float64
	l := NewLimiter()
	l.now = func() float64 { return now }
	want := func(got time.Duration, ms int64) {
		t.Helper()
		if got.Milliseconds() != ms || (got == 0) != (ms == 0) {
			t.Errorf("at %v: wait %v, want %d ms", now, got, ms)
		}
	}
	ann := &Token{Rate: Rate{Requests: 4, Bytes: 1024}, account: newAccountID("ann", nil)}
	for range 4 {
		want(l.Admit(ann, Request{}), 0)
	}
	want(l.Admit(ann, Request{}), 250)
	now = 0.25 // The rejected request was not charged.
	want(l.Admit(ann, Request{Bytes: 3071}), 0)
	l.Charge(ann, 1024)
	want(l.Admit(ann, Request{}), 3000)
	want(l.AdmitStream(ann, 2047), 0)
	want(l.AdmitStream(ann, 1), 1000)
	now = 3.25
	want(l.Admit(ann, Request{}), 0)

	rare := &Token{Rate: Rate{Requests: 1.0 / 4096}, account: newAccountID("rare", nil)}
	want(l.Admit(rare, Request{Bytes: 1 << 30}), 0)
	for i := range 3000 {
		now++
		l.Admit(&Token{Rate: ann.Rate, account: newAccountID(fmt.Sprint(i), nil)}, Request{})
	}
	want(l.Admit(rare, Request{}), 1096000)
	if len(l.accounts) > 1024 {
		t.Errorf("%d accounts are kept", len(l.accounts))
	}
}

func TestTimeIsOwed(t *testing.T) {
	t.Parallel()
	now := 100.0
	l := NewLimiter()
	l.now = func() float64 { return now }
	ann := &Token{Rate: Rate{Bytes: 1000}, account: newAccountID("ann", nil)}
	for range 1000 { // Scanning for a fifth of the time stays within the budget.
		now += 0.5
		l.ChargeTime(ann, Requests, 100*time.Millisecond)
		if wait := l.Admit(ann, Request{Scans: true}); wait != 0 {
			t.Fatalf("at %v: wait %v", now, wait)
		}
	}
	now += 10
	// Charge a scan of 3 s. The budget covers 1.75 s of it: the burst of 1 s, plus 0.75 s earned during the
	// scan. At 0.25 s per second, the remaining 1.25 s take 5 s to earn back.
	l.ChargeTime(ann, Requests, 3*time.Second)
	if wait := l.Admit(ann, Request{Scans: true}); wait.Round(time.Millisecond) != 5*time.Second {
		t.Errorf("a scan waits %v", wait)
	}
	if l.Admit(ann, Request{}) != 0 || l.TimeOwed(ann, Streams) != 0 {
		t.Error("other requests or streams wait")
	}
}

func TestPools(t *testing.T) {
	t.Parallel()
	l := NewLimiter()
	ann, bob := &Token{account: newAccountID("ann", nil)}, &Token{account: newAccountID("bob", nil)}
	var turns []func()
	enter := func(ctx context.Context, token *Token, p Pool) error {
		leave, err := l.Enter(ctx, token, p)
		if err == nil {
			turns = append(turns, leave)
		}
		return err
	}
	for range SlowFilters.size() {
		if err := enter(t.Context(), bob, SlowFilters); err != nil {
			t.Fatal(err)
		}
	}
	brief, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if enter(brief, bob, SlowFilters) == nil {
		t.Error("Bob has more turns than his pool")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err := errors.Join(enter(ctx, bob, QuickFilters), enter(ctx, ann, SlowFilters), enter(ctx, nil, SlowFilters))
	if err != nil {
		t.Error(err)
	}
	for _, leave := range turns {
		leave()
	}
	if len(l.queues) > 0 {
		t.Errorf("%d queues are left", len(l.queues))
	}
}
