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
	// maxAccounts is the maximum number of bearers that a Limiter tracks. Beyond that number, the recorded
	// usage of some bearers is forgotten.
	maxAccounts = 1 << 17
	// timeBurst is how many seconds of processing time the holder of a rate-limited token may spend in one
	// burst before it has to wait. It applies separately to each category of work (see Use).
	timeBurst = 1
)

// Rate holds the rate limits of a token, which apply on each node separately. A zero field means no limit.
type Rate struct {
	Requests float64 `json:"requests,omitempty"` // requests per second
	Bytes    float64 `json:"bytes,omitempty"`    // bytes per second
	Streams  int64   `json:"streams,omitempty"`  // concurrently open event streams
}

// UnmarshalJSON implements json.Unmarshaler. It rejects unknown names and values that are not positive,
// because either could disable a limit by mistake.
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

// accountID identifies the tokens whose usage counts against the same rate limits.
type accountID string

// newAccountID derives an account id from a token's subject, or from its signature if subject is empty.
func newAccountID(subject string, signature []byte) accountID {
	name := append([]byte("token "), signature...)
	if subject != "" {
		name = []byte("sub " + subject)
	}
	sum := sha256.Sum256(name)
	return accountID(sum[:])
}

// Bearer returns an opaque id that is equal for all tokens whose usage is counted together. It returns ""
// for a nil Token, which stands for the API key.
func (t *Token) Bearer() string {
	if t == nil {
		return ""
	}
	return string(t.account)
}

// bucket is a token bucket whose capacity is one second's worth of its rate. It may be overdrawn. Its value
// is the time, in seconds, at which it will be full again.
type bucket float64

// wait returns the number of seconds until the bucket holds n units, or until it is full if n exceeds its
// capacity.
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

// Use is a category of processing time that is charged to the bearer of a token.
type Use int

// Each of these categories has its own time budget.
const (
	Requests Use = iota // the time that requests spend scanning data
	Streams             // the time that event streams spend evaluating filters
	Writes              // the time that the state machine spends applying writes
	uses
)

// share returns the fraction of wall-clock time that the holder of a rate-limited token may spend on u. The
// share for writes is smaller because it adds up across the cluster: each node grants this share
// separately, but every node has to apply the writes that all nodes have admitted.
func (u Use) share() float64 {
	if u == Writes {
		return 0.1
	}
	return 0.25
}

// account tracks the usage of one bearer. Event streams have separate buckets, so that they cannot starve
// the bearer's requests.
type account struct {
	requests, bytes, streamBytes, questions bucket
	seconds                                 [uses]bucket
}

// timeOwed returns how many seconds must pass until the account's time budget for the given category of
// work is no longer overdrawn.
func (a *account) timeOwed(use Use, now float64) float64 {
	return float64(a.seconds[use]) - now - timeBurst/use.share()
}

// fullAt returns the time at which all buckets of the account will be full again.
func (a *account) fullAt() float64 {
	return float64(max(a.requests, a.bytes, a.streamBytes, a.questions, slices.Max(a.seconds[:])))
}

// Limiter enforces the rate limits of tokens. It is safe for concurrent use.
type Limiter struct {
	// now returns a monotonic time in seconds.
	now func() float64

	mu       sync.Mutex
	accounts map[accountID]account
	sweepAt  int // sweep evicts accounts when their number reaches sweepAt.
	queues   map[poolID]*queue
	streams  map[accountID]int64 // the number of open event streams of each account
}

// NewLimiter returns a Limiter with no recorded usage.
func NewLimiter() *Limiter {
	start := time.Now()
	return &Limiter{
		now:      func() float64 { return time.Since(start).Seconds() },
		accounts: map[accountID]account{},
		queues:   map[poolID]*queue{},
		streams:  map[accountID]int64{},
	}
}

// Limited reports whether the token has any rate limit.
func (t *Token) Limited() bool { return t != nil && t.Rate != Rate{} }

// Request describes an incoming request. It is the argument of Limiter.Admit.
type Request struct {
	// Bytes is the size of the request body.
	Bytes int64
	// Scans is true if the request searches the data. It is refused while the bearer's time budget for
	// scans is overdrawn.
	Scans bool
	// Writes is true if the request may write. It is refused while the bearer's time budget for writes is
	// overdrawn.
	Writes bool
	// Renews is true if the request keeps something, such as a lock, from expiring. It is admitted even if
	// the bearer has exceeded its byte rate or its time budget for writes.
	Renews bool
	// Admitted is true if the request was admitted earlier, and has waited since. It is checked again, but neither
	// counted nor limited as a further request.
	Admitted bool
}

// Admit charges r to the bearer of t and returns 0. If the bearer has exceeded a rate limit, Admit charges
// nothing and returns how long to wait before a retry. A request is never refused for its own size; a large
// request delays later requests instead.
func (l *Limiter) Admit(t *Token, r Request) time.Duration {
	return l.update(t, func(a *account, now float64) float64 {
		var wait float64
		if !r.Admitted {
			wait = a.requests.wait(now, 1, t.Rate.Requests)
		}
		if !r.Renews {
			wait = max(wait, a.bytes.wait(now, 1, t.Rate.Bytes))
		}
		if r.Writes && !r.Renews {
			wait = max(wait, a.timeOwed(Writes, now))
		}
		if r.Scans {
			wait = max(wait, a.timeOwed(Requests, now))
		}
		if wait <= 0 && !r.Admitted {
			a.requests.take(now, 1, t.Rate.Requests)
			a.bytes.take(now, float64(r.Bytes), t.Rate.Bytes)
		}
		return wait
	})
}

// Charge charges the bearer of t for n more bytes that an admitted request has received, stored or sent.
func (l *Limiter) Charge(t *Token, n int64) {
	l.update(t, func(a *account, now float64) float64 {
		a.bytes.take(now, float64(n), t.Rate.Bytes)
		return 0
	})
}

// ChargeTime deducts the duration of work that has just ended from the time budget of t's holder. It does
// nothing if t has no rate limit.
func (l *Limiter) ChargeTime(t *Token, use Use, took time.Duration) {
	if !t.Limited() || took <= 0 {
		return
	}
	l.update(t, func(a *account, now float64) float64 {
		a.seconds[use].take(now-took.Seconds(), took.Seconds(), use.share())
		return 0
	})
}

// TimeOwed returns how long the holder of t must wait until its time budget for the given category of work
// is no longer overdrawn.
func (l *Limiter) TimeOwed(t *Token, use Use) time.Duration {
	if !t.Limited() {
		return 0
	}
	return l.update(t, func(a *account, now float64) float64 { return a.timeOwed(use, now) })
}

// AdmitQuestion reports whether the bearer of t may have another question embedded, and counts it if so. The bearer gets
// rate questions a second, and may save up to burst, or a second's worth if that is more.
func (l *Limiter) AdmitQuestion(t *Token, rate, burst float64) (admitted bool) {
	if rate == 0 {
		return false
	}
	l.update(t, func(a *account, now float64) float64 {
		owed := (float64(a.questions) - now) * rate
		if admitted = owed <= max(burst, rate)-1; admitted {
			a.questions.take(now, 1, rate)
		}
		return 0
	})
	return admitted
}

// AdmitStream charges n bytes of an event stream to the bearer of t and returns 0. If the bearer's streams
// have exceeded the byte rate, it charges nothing and returns how long to wait.
func (l *Limiter) AdmitStream(t *Token, n int) time.Duration {
	return l.update(t, func(a *account, now float64) float64 {
		wait := a.streamBytes.wait(now, 1, t.Rate.Bytes)
		if wait <= 0 {
			a.streamBytes.take(now, float64(n), t.Rate.Bytes)
		}
		return wait
	})
}

// ChargeStream is like AdmitStream for bytes that cannot wait.
func (l *Limiter) ChargeStream(t *Token, n int) {
	l.update(t, func(a *account, now float64) float64 {
		a.streamBytes.take(now, float64(n), t.Rate.Bytes)
		return 0
	})
}

// update passes the account of t to the change callback, under the lock. The callback returns a wait in
// seconds, which update returns as a Duration.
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

// sweep evicts the accounts whose buckets are all full, since they are equivalent to new accounts. It keeps
// at most maxAccounts/2 of the remaining accounts.
func (l *Limiter) sweep(now float64) {
	kept := map[accountID]account{}
	for id, a := range l.accounts {
		if a.fullAt() > now && len(kept) < maxAccounts/2 {
			kept[id] = a
		}
	}
	l.accounts, l.sweepAt = kept, max(2*len(kept), 1024)
}
