package client

import (
	"context"
	"encoding/json"
	"time"
)

// A Counter is a key whose value is an integer.
type Counter struct {
	Key      string
	Value    int64
	Revision uint64
	Expires  time.Time // the expiry time, or zero if the key does not expire
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Counter) UnmarshalJSON(b []byte) error {
	var item Item
	if err := item.UnmarshalJSON(b); err != nil {
		return err
	}
	*c = Counter{Key: item.Key, Revision: item.Revision, Expires: item.Expires}
	if item.Value == nil { // The token is not allowed to read the value.
		return nil
	}
	return json.Unmarshal(item.Value, &c.Value)
}

// An AddOption configures [Client.Add]: [Min], [Max] or [InitialTTL].
type AddOption func(*addition)

// addition is the JSON form of a call to Client.Add or Tx.Add. Only Tx.Add sets Op and Key.
type addition struct {
	Op  string `json:"op,omitempty"`
	Key string `json:"key,omitempty"`
	By  int64  `json:"by"`
	Min *int64 `json:"min,omitempty"`
	Max *int64 `json:"max,omitempty"`
	TTL *int64 `json:"ttl_ms,omitempty"`
}

// Min makes an addition fail with [ErrOutOfRange] if the sum is less than n.
func Min(n int64) AddOption { return func(a *addition) { a.Min = &n } }

// Max makes an addition fail with [ErrOutOfRange] if the sum is greater than n.
func Max(n int64) AddOption { return func(a *addition) { a.Max = &n } }

// InitialTTL makes a counter expire d after the addition that creates it.
func InitialTTL(d time.Duration) AddOption { return func(a *addition) { a.TTL = ttlMillis(d) } }

func (a addition) with(options []AddOption) addition {
	for _, option := range options {
		option(&a)
	}
	return a
}

// Add atomically adds the amount "by" to the integer stored under key, and returns the sum. A missing key
// counts as 0, and an existing key keeps its expiry. If the value is not a 64-bit integer, the error is
// [ErrWrongType].
func (c *Client) Add(ctx context.Context, key string, by int64, options ...AddOption) (Counter, error) {
	var counter Counter
	err := c.post(ctx, write, addition{By: by}.with(options), &counter, "state", key, "add")
	return counter, err
}

// Add adds to an integer, as [Client.Add] does.
func (tx *Tx) Add(key string, by int64, options ...AddOption) *Counter {
	counter := &Counter{}
	tx.add(addition{Op: "state.add", Key: key, By: by}.with(options), counter)
	return counter
}
