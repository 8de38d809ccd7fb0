package access

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"sync"
	"time"
)

// maxAccounts is how many bearers a Limiter tracks at most. Beyond it, some start afresh.
const maxAccounts = 1 << 17

// Rate is what a bearer may use of a node in a second. A field that is 0 has no limit.
type Rate struct {
	Requests float64 `json:"requests,omitempty"`
	Bytes    float64 `json:"bytes,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler. It refuses what would lift a limit by mistake: an
// unknown name, or a value that is not positive.
func (r *Rate) UnmarshalJSON(b []byte) error {
	var members map[string]float64
	if err := json.Unmarshal(b, &members); err != nil {
		return err
	}
	for name, value := range members {
		if value <= 0 || name != "requests" && name != "bytes" {
			return errors.New("invalid rate")
		}
	}
	*r = Rate{members["requests"], members["bytes"]}
	return nil
}

// accountID identifies the tokens that share a rate.
type accountID [sha256.Size]byte

// newAccountID returns the id of a subject, or of a single token if it has none.
func newAccountID(subject string, signature []byte) accountID {
	if subject != "" {
		return sha256.Sum256([]byte("sub " + subject))
	}
	return sha256.Sum256(append([]byte("token "), signature...))
}

// bucket is a token bucket that holds one second of its rate, and may be overdrawn. Its value
// is the time at which it is full again, in seconds.
type bucket float64

// wait returns the seconds until the bucket has n units. If it holds fewer, full suffices.
func (b bucket) wait(now, n, rate float64) float64 {
	if rate == 0 {
		return 0
	}
	return float64(b) - now - max(1-n/rate, 0)
}

func (b *bucket) take(now, n, rate float64) {
	if rate != 0 {
		*b = bucket(max(float64(*b), now) + n/rate)
	}
}

// account is what a bearer has used. Its streams have a bucket of their own, so that they
// cannot starve its requests.
type account struct{ requests, bytes, streamBytes bucket }

// Limiter enforces the rates of tokens. It is safe for concurrent use.
type Limiter struct {
	now func() float64 // in seconds

	mu       sync.Mutex
	accounts map[accountID]account
	sweepAt  int // the number of accounts at which the full ones are dropped
}

// NewLimiter returns a Limiter that has counted nothing.
func NewLimiter() *Limiter {
	start := time.Now()
	return &Limiter{now: func() float64 { return time.Since(start).Seconds() }, accounts: map[accountID]account{}}
}

// Limited reports whether the token has a rate.
func (t *Token) Limited() bool { return t != nil && t.Rate != Rate{} }

// Admit counts a request with a body of n bytes, and returns 0. If the bearer has exceeded its
// rate, it counts nothing and returns how long to wait. The size of a request never prevents
// its admission: it delays the next ones.
func (l *Limiter) Admit(t *Token, n int64) time.Duration {
	return l.update(t, func(a *account, now float64) float64 {
		wait := max(a.requests.wait(now, 1, t.Rate.Requests), a.bytes.wait(now, 1, t.Rate.Bytes))
		if wait <= 0 {
			a.requests.take(now, 1, t.Rate.Requests)
			a.bytes.take(now, float64(n), t.Rate.Bytes)
		}
		return wait
	})
}

// Charge counts more bytes of a request that was admitted, or of its response.
func (l *Limiter) Charge(t *Token, n int) {
	l.update(t, func(a *account, now float64) float64 {
		a.bytes.take(now, float64(n), t.Rate.Bytes)
		return 0
	})
}

// AdmitStream is Admit for n bytes of an event stream.
func (l *Limiter) AdmitStream(t *Token, n int) time.Duration {
	return l.update(t, func(a *account, now float64) float64 {
		wait := a.streamBytes.wait(now, 1, t.Rate.Bytes)
		if wait <= 0 {
			a.streamBytes.take(now, float64(n), t.Rate.Bytes)
		}
		return wait
	})
}

// update calls change with the account of a token, and converts the seconds that it returns.
func (l *Limiter) update(t *Token, change func(a *account, now float64) (wait float64)) time.Duration {
	const maxWait = 24 * time.Hour
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	if len(l.accounts) >= l.sweepAt {
		l.sweep(now)
	}
	a := l.accounts[t.account]
	wait := change(&a, now)
	l.accounts[t.account] = a
	if wait <= 0 {
		return 0
	}
	return time.Duration(min(wait, maxWait.Seconds())*float64(time.Second)) + 1
}

// sweep drops the accounts whose buckets are full, which are like new ones.
func (l *Limiter) sweep(now float64) {
	kept := map[accountID]account{}
	for id, a := range l.accounts {
		if float64(max(a.requests, a.bytes, a.streamBytes)) > now && len(kept) < maxAccounts/2 {
			kept[id] = a
		}
	}
	l.accounts, l.sweepAt = kept, max(2*len(kept), 1024)
}
