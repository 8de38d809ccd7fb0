package access

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// maxAccounts is how many bearers a Limiter tracks at most. Beyond it, some start afresh.
	maxAccounts = 1 << 17
	// timeBurst is how many seconds a bearer with a rate may spend at once on each Use.
	timeBurst = 1
)

// Rate is what a bearer may use of a node. A field that is 0 has no limit.
type Rate struct {
	Requests float64 `json:"requests,omitempty"` // in a second
	Bytes    float64 `json:"bytes,omitempty"`    // in a second
	Streams  int64   `json:"streams,omitempty"`  // that are open at a time
}

// UnmarshalJSON implements json.Unmarshaler. It refuses what would lift a limit by mistake: an
// unknown name, or a value that is not positive.
func (r *Rate) UnmarshalJSON(b []byte) error {
	var members map[string]float64
	if err := json.Unmarshal(b, &members); err != nil {
		return err
	}
	for name, value := range members {
		valid := name == "requests" || name == "bytes" || name == "streams" && value == math.Trunc(value)
		if value <= 0 || !valid {
			return errors.New("invalid rate")
		}
	}
	*r = Rate{members["requests"], members["bytes"], int64(min(members["streams"], math.MaxInt32))}
	return nil
}

// accountID identifies the tokens that share a rate.
type accountID string

// newAccountID returns the id of a subject, or of a single token if it has none.
func newAccountID(subject string, signature []byte) accountID {
	name := append([]byte("token "), signature...)
	if subject != "" {
		name = []byte("sub " + subject)
	}
	sum := sha256.Sum256(name)
	return accountID(sum[:])
}

// Bearer returns what is equal for the tokens that are counted together; "" for the API key.
func (t *Token) Bearer() string {
	if t == nil {
		return ""
	}
	return string(t.account)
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

// Use is what a bearer spends time on.
type Use int

// The uses.
const (
	Requests Use = iota // their scans
	Streams             // their filters
	Writes              // their records in apply
	uses
)

// share returns the part of the time that a bearer with a rate may spend. That of writes is small,
// because each node counts only its own requests, and applies those of all.
func (u Use) share() float64 {
	if u == Writes {
		return 0.1
	}
	return 0.25
}

// account is what a bearer has used. Its streams have buckets of their own, so that they cannot starve
// its requests.
type account struct {
	requests, bytes, streamBytes bucket
	seconds                      [uses]bucket
}

// timeOwed returns the seconds until the bearer may spend time again.
func (a *account) timeOwed(use Use, now float64) float64 {
	return float64(a.seconds[use]) - now - timeBurst/use.share()
}

// fullAt returns when the account is like a new one.
func (a *account) fullAt() float64 {
	return float64(max(a.requests, a.bytes, a.streamBytes, slices.Max(a.seconds[:])))
}

// Limiter enforces the rates of tokens. It is safe for concurrent use.
type Limiter struct {
	now func() float64 // in seconds

	mu       sync.Mutex
	accounts map[accountID]account
	sweepAt  int // the number of accounts at which the full ones are dropped
	queues   map[poolID]*queue
	streams  map[accountID]int64 // that are open
}

// NewLimiter returns a Limiter that has counted nothing.
func NewLimiter() *Limiter {
	start := time.Now()
	return &Limiter{
		now:      func() float64 { return time.Since(start).Seconds() },
		accounts: map[accountID]account{},
		queues:   map[poolID]*queue{},
		streams:  map[accountID]int64{},
	}
}

// Limited reports whether the token has a rate.
func (t *Token) Limited() bool { return t != nil && t.Rate != Rate{} }

// Request is what is known of a request when it arrives.
type Request struct {
	Bytes  int64 // of its body
	Scans  bool  // it searches the data, and so waits for the time that the bearer's scans owe
	Writes bool  // it waits for the time that the bearer's writes owe
	Renews bool  // it keeps something from expiring, and so waits neither for that nor for bytes
}

// Admit counts a request, and returns 0. If the bearer has exceeded its rate, it counts nothing and
// returns how long to wait. The size of a request never prevents its admission: it delays the next ones.
func (l *Limiter) Admit(t *Token, r Request) time.Duration {
	return l.update(t, func(a *account, now float64) float64 {
		wait := a.requests.wait(now, 1, t.Rate.Requests)
		if !r.Renews {
			wait = max(wait, a.bytes.wait(now, 1, t.Rate.Bytes))
		}
		if r.Writes && !r.Renews {
			wait = max(wait, a.timeOwed(Writes, now))
		}
		if r.Scans {
			wait = max(wait, a.timeOwed(Requests, now))
		}
		if wait <= 0 {
			a.requests.take(now, 1, t.Rate.Requests)
			a.bytes.take(now, float64(r.Bytes), t.Rate.Bytes)
		}
		return wait
	})
}

// Charge counts more bytes of a request that was admitted: received, stored or sent.
func (l *Limiter) Charge(t *Token, n int64) {
	l.update(t, func(a *account, now float64) float64 {
		a.bytes.take(now, float64(n), t.Rate.Bytes)
		return 0
	})
}

// ChargeTime counts time that the bearer has just spent, if the token has a rate.
func (l *Limiter) ChargeTime(t *Token, use Use, took time.Duration) {
	if !t.Limited() || took <= 0 {
		return
	}
	l.update(t, func(a *account, now float64) float64 {
		a.seconds[use].take(now-took.Seconds(), took.Seconds(), use.share())
		return 0
	})
}

// TimeOwed returns how long the bearer must wait before it may spend time again.
func (l *Limiter) TimeOwed(t *Token, use Use) time.Duration {
	if !t.Limited() {
		return 0
	}
	return l.update(t, func(a *account, now float64) float64 { return a.timeOwed(use, now) })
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
		if a.fullAt() > now && len(kept) < maxAccounts/2 {
			kept[id] = a
		}
	}
	l.accounts, l.sweepAt = kept, max(2*len(kept), 1024)
}
