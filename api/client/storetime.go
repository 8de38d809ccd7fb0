package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// The client searches encoded JSON for StoreTime values, and must not confuse them with user data that has a
// "$now" field. A StoreTime is therefore encoded with an unusual spelling, storeTimeMark, in which the letter
// "o" is escaped. To a JSON parser, storeTimeMark and storeTimePrefix are the same.
const (
	storeTimeMark   = `{"$n\u006fw":`
	storeTimePrefix = `{"$now":`
)

// StoreTime returns a placeholder that the store replaces with its current time plus offset, in Unix
// milliseconds. It may be used in the Filter of an [Update] and in the values of its Set. Anywhere else,
// and within a [Literal], it makes the call fail with [ErrInvalidArgument].
func StoreTime(offset time.Duration) any {
	return json.RawMessage(fmt.Sprint(storeTimeMark, offset.Milliseconds(), "}"))
}

// Literal wraps a value for the Set of an [Update], so that it is stored as it is, even if it contains
// something that looks like a [StoreTime]. Use it for data that comes from users.
func Literal(value any) any { return map[string]any{"$literal": raw{value}} }

// withStoreTime marks a part of a request that may contain StoreTime values, because the node replaces them
// there with actual times.
type withStoreTime struct{ value any }

// MarshalJSON implements json.Marshaler.
func (w withStoreTime) MarshalJSON() ([]byte, error) {
	text, err := marshal(w.value)
	return bytes.ReplaceAll(text, []byte(storeTimeMark), []byte(storeTimePrefix)), err
}

// refuseStoreTime returns an error if the JSON in text contains a StoreTime in a place where nodes do not
// resolve it.
func refuseStoreTime(text []byte) error {
	if bytes.Contains(text, []byte(storeTimeMark)) {
		return newError(ErrInvalidArgument,
			"StoreTime works only in the Filter and Set of an update by filter, outside Literal")
	}
	return nil
}
