package clients_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

var seeds = flag.Uint64("seeds", 0, "the number of seeds of TestGeneratedCalls and TestCallKeepsItsUser; 0 = the default")

func seedCount() uint64 { return cmp.Or(*seeds, testenv.Sample[uint64](1, 2)) }

const (
	generatedCallers = 48 // enough to make every client combine calls
	callsPerCaller   = 6
)

// A generatedCall is a get or a put. Each caller has its own key, and makes one call after the other.
type generatedCall struct {
	Call string `json:"call"`
	Args struct {
		Key            string `json:"key"`
		Value          string `json:"value,omitempty"`
		IdempotencyKey string `json:"idempotency_key,omitempty"`
		Timeout        int    `json:"timeout_ms,omitempty"`
		Cancel         int    `json:"cancel_ms,omitempty"`
	} `json:"args"`
}

// forbiddenKey is not covered by the token, so a node refuses any combined request that includes it.
const forbiddenKey = "forbidden"

// generateCalls returns random gets and puts for the caller that owns key. The values of the puts are
// numbered, so that a later value sorts after an earlier value.
func generateCalls(rng *rand.Rand, key string) []generatedCall {
	calls := make([]generatedCall, callsPerCaller)
	for i := range calls {
		c := &calls[i]
		c.Call, c.Args.Key, c.Args.Value = "put", key, fmt.Sprintf("%s=%03d", key, i)
		switch n := rng.IntN(100); {
		case n < 25:
			c.Call, c.Args.Value = "get", ""
		case n < 32:
			// A call with its own idempotency key is never combined.
			c.Args.IdempotencyKey = c.Args.Value
		case n < 34:
			c.Args.Key = forbiddenKey
		}
		switch ms := 5 << rng.IntN(6); rng.IntN(5) {
		case 0:
			c.Args.Timeout = ms
		case 1:
			c.Args.Cancel = ms
		}
	}
	return calls
}

// A generatedReply is a driver's reply to a generatedCall.
type generatedReply struct {
	Result struct {
		Value    string
		Revision int
	}
	Error, Message string
	// Unknown reports an unknown outcome. Only the Go driver sets it.
	Unknown bool
}

// inDoubt reports whether the write may have taken effect despite the error.
func (r generatedReply) inDoubt() bool {
	return r.Unknown || slices.Contains([]string{"unknown_outcome", "TimeoutError", "CancelledError"}, r.Error)
}

// checkCaller checks the replies that one caller has received. The parameter written lists the values that
// the node has stored under the caller's key, oldest first.
func checkCaller(t *testing.T, calls []generatedCall, replies []generatedReply, written []string) {
	if !slices.IsSorted(written) || len(slices.Compact(slices.Clone(written))) < len(written) {
		t.Errorf("a put took effect twice, or after a later put: %v", written)
		return
	}
	seen := 0 // the highest revision in a reply
	for i, c := range calls {
		if violation := violationOf(c, replies[i], written, seen); violation != "" {
			t.Errorf("%s: %+v returns %+v; the node has written %v", violation, c, replies[i], written)
		}
		seen = max(seen, replies[i].Result.Revision)
	}
}

// violationOf returns the guarantee that a reply violates, or "".
func violationOf(c generatedCall, r generatedReply, written []string, seen int) string {
	value := c.Args.Value
	if c.Call == "get" {
		value = r.Result.Value
	}
	// The revision is 0 if the value was never written.
	revision := slices.Index(written, value) + 1
	failed := r.Error != "" && (c.Call == "put" || r.Error != "not_found")
	mayFail := c.Args.Timeout > 0 || c.Args.Cancel > 0 || c.Args.Key == forbiddenKey
	switch {
	case failed && !mayFail:
		return "a call fails after temporary errors, or because of another call"
	case failed && revision > 0 && !r.inDoubt():
		return "a put that has definitely failed takes effect"
	case failed:
		return ""
	case r.Result.Revision != revision, r.Error == "" && revision == 0:
		return "the result is not what was written"
	case revision < seen:
		return "a read misses a write that the caller has seen"
	}
	return ""
}

// runGenerated generates calls from seed, runs them while failures are injected into their requests, and
// checks the replies.
func (s *suite) runGenerated(t *testing.T, seed uint64, combine bool) {
	network := newSaboteur(t, seed)
	s.nodes.locked(func() { s.nodes.intercept = nil })
	must(t, s.call(&step{Call: "open", Args: object{"combine": combine, "token_file": network.tokenFile}}))
	// Make one call before failures are injected, because a client retries failed requests only once it has
	// reached a node.
	must(t, s.call(&step{Call: "get", Args: object{"key": "gen"}, Error: "not_found"}))
	s.nodes.locked(func() { s.nodes.intercept = network.intercept })

	rng := rand.New(rand.NewPCG(seed, 0))
	key := func(caller int) string { return fmt.Sprintf("gen-%d-%t-%d", seed, combine, caller) }
	var calls [generatedCallers][]generatedCall
	var sequences []any
	for i := range calls {
		calls[i] = generateCalls(rng, key(i))
		sequences = append(sequences, object{"call": "sequence", "args": object{"calls": calls[i]}})
	}
	must(t, s.call(&step{Call: "together", Args: object{"calls": sequences}, Save: "replies"}))
	text, err := json.Marshal(s.saved["replies"])
	must(t, err)
	var replies []struct{ Result []generatedReply }
	must(t, json.Unmarshal(text, &replies))

	network.mu.Lock()
	defer network.mu.Unlock()
	for i := range calls {
		checkCaller(t, calls[i], replies[i].Result, network.written[key(i)])
	}
	if network.err != nil || combine != (network.groups > 0) {
		t.Errorf("%d requests were shared; the saboteur's error is %v", network.groups, network.err)
	}
}

// TestGeneratedCalls checks that every client keeps the same guarantees whether or not it combines
// concurrent calls into one request. During the test, calls are canceled or time out, requests are refused,
// responses are lost and tokens expire.
func TestGeneratedCalls(t *testing.T) {
	t.Parallel()
	for _, d := range sampledDrivers() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			nodes := startGateways(t, 1)
			for seed := range seedCount() {
				for _, combine := range []bool{true, false} {
					t.Run(fmt.Sprintf("seed=%d,combine=%t", seed, combine), func(t *testing.T) {
						s := &suite{t: t, nodes: nodes, saved: object{}}
						s.start(d)
						s.runGenerated(t, seed, combine)
					})
				}
			}
		})
	}
}
