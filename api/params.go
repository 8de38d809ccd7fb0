package api

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// pathParam returns the named path parameter, percent-decoded. If the URL has a RawPath, as it does with
// %2F, chi routes on the escaped path and leaves the parameters encoded.
func pathParam(r *http.Request, name string) (string, error) {
	param := r.PathValue(name)
	if r.URL.RawPath != "" {
		decoded, err := url.PathUnescape(param)
		if err != nil {
			return "", fault.New(fault.InvalidArgument, "%s is not percent-encoded properly", name)
		}
		param = decoded
	}
	if !utf8.ValidString(param) {
		return "", fault.New(fault.InvalidArgument, "%s is not valid UTF-8", name)
	}
	return param, nil
}

// query is the decoded query of a request. Each parameter has one value in valid UTF-8.
type query struct{ values url.Values }

// parseQuery decodes the query. Invalid encodings and repeated parameters are errors.
func parseQuery(r *http.Request) (query, error) {
	if r.URL.RawQuery == "" {
		return query{}, nil
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return query{}, fault.New(fault.InvalidArgument, "the query string is not encoded properly")
	}
	for name, given := range values {
		if !utf8.ValidString(name) || !utf8.ValidString(given[0]) {
			return query{}, fault.New(fault.InvalidArgument, "the query string is not valid UTF-8")
		}
		if len(given) > 1 {
			return query{}, fault.New(fault.InvalidArgument,
				"parameter %s is given %d times", wire.Clip(name), len(given))
		}
	}
	return query{values}, nil
}

// get returns a parameter and whether it is set.
func (q query) get(name string) (string, bool) {
	given, ok := q.values[name]
	if !ok {
		return "", false
	}
	return given[0], true
}

// alias returns the value of a query parameter that can be given under either of two names. It fails if the
// two names are set to different values.
func (q query) alias(name, other string) (text string, ok bool, err error) {
	text, ok = q.get(name)
	otherText, otherOK := q.get(other)
	switch {
	case !ok:
		return otherText, otherOK, nil
	case otherOK && otherText != text:
		return "", false, fault.New(fault.InvalidArgument,
			"%s and %s are the same parameter, but have different values", name, other)
	}
	return text, true, nil
}

// names returns the sorted names of the parameters.
func (q query) names() []string { return slices.Sorted(maps.Keys(q.values)) }

// uint parses the named parameter as an unsigned integer. It returns fallback if the parameter is missing.
func (q query) uint(name string, fallback uint64) (uint64, error) {
	text, ok := q.get(name)
	if !ok {
		return fallback, nil
	}
	return parseUint(name, text)
}

// flag parses the named parameter, which must be 0 or 1, as a boolean. A missing parameter is false.
func (q query) flag(name string) (bool, error) {
	switch text, given := q.get(name); {
	case !given, text == "0":
		return false, nil
	case text == "1":
		return true, nil
	default:
		return false, fault.New(fault.InvalidArgument, "%s must be 0 or 1, not %q", name, wire.Clip(text))
	}
}

// optionalUint parses the named parameter as an unsigned integer. The result is unset if the parameter is
// missing.
func (q query) optionalUint(name string) (record.Optional, error) {
	text, ok := q.get(name)
	if !ok {
		return record.Optional{}, nil
	}
	n, err := parseUint(name, text)
	return record.Some(n), err
}

// merge copies the named query parameter, if it is present, to *inBody. It fails if the request body has
// already set *inBody to a different value.
func (q query) merge(name string, inBody *record.Optional) error {
	n, err := q.optionalUint(name)
	switch {
	case err != nil || !n.Set:
		return err
	case inBody.Set && *inBody != n:
		return fault.New(fault.InvalidArgument, "%s is %d in the query and %d in the body", name, n.Value, inBody.Value)
	}
	*inBody = n
	return nil
}

// mergeTTL applies the query parameters keep_ttl and ttl_ms to put.
func (q query) mergeTTL(put *record.StatePut) error {
	if text, given := q.get("keep_ttl"); given {
		keep, err := strconv.ParseBool(text)
		if err != nil {
			return fault.New(fault.InvalidArgument, "keep_ttl must be true or false, not %q", wire.Clip(text))
		}
		put.KeepTTL = put.KeepTTL || keep
	}
	return q.merge("ttl_ms", &put.TTL)
}

func parseUint(name, text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fault.New(fault.InvalidArgument,
			"%s must be a whole number from 0 to 2^64-1, not %q", name, wire.Clip(text))
	}
	return n, nil
}

// defaultWait is how long a read waits for its minimum offset by default.
const defaultWait = 5 * time.Second

// parseLevel returns the consistency level of a read, from the parameters consistency, min_offset and
// wait_ms and the Kiss-Min-Offset header. If several minimum offsets are given, the highest applies. The
// wait is capped at maxWait.
func parseLevel(h http.Header, q query, maxWait time.Duration) (node.Read, error) {
	header := h["Kiss-Min-Offset"]
	if header == nil && q.values == nil {
		return node.Read{}, nil
	}
	minOffset, err := q.uint("min_offset", 0)
	if err != nil {
		return node.Read{}, err
	}
	for _, text := range header {
		n, err := parseUint("Kiss-Min-Offset", text)
		if err != nil {
			return node.Read{}, err
		}
		minOffset = max(minOffset, n)
	}
	level := node.Read{MinOffset: minOffset}
	if level.Wait, err = parseWait(q, maxWait); err != nil {
		return node.Read{}, err
	}
	switch consistency, ok := q.get("consistency"); {
	case !ok, consistency == "local":
	case consistency == "linearizable":
		level.Linearizable = true
	default:
		return node.Read{}, fault.New(fault.InvalidArgument,
			"consistency must be local or linearizable, not %q", wire.Clip(consistency))
	}
	return level, nil
}

// parseWait returns the wait_ms parameter, capped at maxWait. Zero becomes one nanosecond, because
// node.Read would replace zero with its default.
func parseWait(q query, maxWait time.Duration) (time.Duration, error) {
	ms, err := q.uint("wait_ms", uint64(defaultWait.Milliseconds()))
	if err != nil {
		return 0, err
	}
	if ms > uint64(maxWait.Milliseconds()) {
		return maxWait, nil
	}
	return max(time.Duration(ms)*time.Millisecond, time.Nanosecond), nil
}
