package client

import (
	"encoding/json"
	"testing"
)

// TestRawJSONKeepsItsStrings checks that a value which is read and written again keeps its bytes, because the nodes
// store the strings of a value as they were sent.
func TestRawJSONKeepsItsStrings(t *testing.T) {
	const want = "{\"plain\":\"<&>\u2028\u2029\",\"escaped\":\"\\u003c\\u2028\\/\"}"
	if got, err := encode(json.RawMessage(want)); string(got) != want || err != nil {
		t.Errorf("got %+q, %v; want %+q", got, err, want)
	}
}
