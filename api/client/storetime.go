package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// An encoded StoreTime starts with storeTimeMark. As JSON, the mark means the same as storeTimePrefix, but
// its escaped letter lets the client tell a StoreTime from user data with a "$now" field, however deeply it
// is nested.
const (
	storeTimeMark   = `{"$n\u006fw":`
	storeTimePrefix = `{"$now":`
)

// StoreTime stands for the store's time plus offset, in Unix milliseconds. It may occur in
// the Filter and in the values of Set of an [Update]. Anywhere else, and within a [Literal], the
// call fails with [ErrInvalidArgument].
func StoreTime(offset time.Duration) any {
	return json.RawMessage(fmt.Sprint(storeTimeMark, offset.Milliseconds(), "}"))
}

// Literal stands for value in the Set of an [Update], even if value contains something
// that looks like a [StoreTime]. Use it for data that comes from users.
func Literal(value any) any { return map[string]any{"$literal": raw{value}} }

// withStoreTime wraps a part of a request in which the node resolves a StoreTime.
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
