package api

import (
	"bytes"
	stdjson "encoding/json"
	"encoding/json/jsontext"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// parsePlain is vectors.parse without the fast path.
func (v *vectors) parsePlain(body []byte) ([]byte, error) {
	*v = vectors{maxDim: testLimits.vectorDim}
	return wire.Parse(body)
}

// readBoth decodes a body on the fast path and on the slow one, and returns
// both results as text.
func readBoth(body []byte, list string, decode func(*vectors, []byte) (any, error)) (fast, slow string, extracted bool) {
	var v vectors
	show := func(parsed []byte, err error) string {
		var decoded any
		if err == nil {
			decoded, err = decode(&v, parsed)
		}
		if err != nil {
			decoded = nil
		}
		text, encodeErr := stdjson.Marshal([]any{decoded, describeFault(err)})
		if encodeErr != nil {
			return encodeErr.Error()
		}
		return string(text)
	}
	parsed, err := v.parse(bytes.Clone(body), list, testLimits.vectorDim, wire.Parse)
	extracted = v.extracted
	fast = show(parsed, err)
	parsed, err = v.parsePlain(bytes.Clone(body))
	return fast, show(parsed, err), extracted
}

func describeFault(err error) any {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return *f
	}
	return err
}

// comparablePoint is a point that can be compared as JSON.
type comparablePoint struct {
	ID, Meta       []byte
	Vector         []byte
	Given, HasMeta bool
	Refused        *fault.Error
}

func toComparable(p point) comparablePoint {
	return comparablePoint{p.id, p.meta, p.vector.values, p.vector.present, p.hasMeta, p.refused}
}

func decodeOnePoint(v *vectors, body []byte) (any, error) {
	p, err := decodePoint(body, "the body", v, testLimits)
	return toComparable(p), err
}

func decodeItems(v *vectors, body []byte) (any, error) {
	points, err := decodeVectorBatch(body, "items", testLimits, func(item jsontext.Value) (point, error) { return decodePoint(item, "an item", v, testLimits) })
	var shown []comparablePoint
	for _, p := range points {
		shown = append(shown, toComparable(p))
	}
	return shown, err
}

// TestBodyPaths checks which request bodies take the fast path for parsing vectors, and that the fast path
// and the general JSON parser decode each body to the same result.
func TestBodyPaths(t *testing.T) {
	for _, c := range []struct {
		body      string
		list      string
		extracted bool
	}{
		{`{"id":"a","vector":[1,2.5,-3e2],"meta":{"vector":[1,2]}}`, "", true},
		{" \t\r\n{ \"id\" : \"a\" , \"vector\" : [ 1 , 2.5 ] , \"x\" : \"\\\\\" , \"meta\" : null } \n", "", true},
		{`{"meta":{"a":"}]\"","b":[[{}]],"vector":[1,"x"]},"id":"\"\\","vector":[1]}`, "", true},
		{`{"vector":[1],"n":-1.5e3,"t":true,"id":"x"}`, "", true},
		{`{"items":[{"id":"a","vector":[1]},{"id":"b","vector":[2,3],"meta":[]},{"id":"c","vector_b64":"AACAPw=="}],"vector":["x"]}`, "items", true},
		{`{"items":[]}`, "items", true},
		{`{"items":[{},{}]}`, "items", true},
		{`{}`, "", true},
		{`{"id":"a"}`, "", true},
		{`{"vector":null,"id":"a"}`, "", false},
		{`{"vector":[],"id":"a"}`, "", false},
		{`{"vector":[1,"2"],"id":"a"}`, "", false},
		{`{"vector":[1e39],"id":"a"}`, "", false},
		{`{"v\u0065ctor":[1],"id":"a"}`, "", false},
		{`{"vector":[1],"v\u0065ctor":[1],"id":"a"}`, "", false},
		{`{"vector":[1],"vector":[2],"id":"a"}`, "", false},
		{`{"vector":[` + strings.Repeat("1,", 4096) + `1],"id":"a"}`, "", false},
		{`{"items":[{"id":"a","vector":[1]},7]}`, "items", false},
		{`{"items":[{"id":"a","vector":[1]},{"id":"b","vector":null}]}`, "items", false},
		{`{"items":{"id":"a","vector":[1]}}`, "items", false},
		{`{"items":[{"id":"a","vector":[1]}],"items":[{"id":"b","vector":[1]}]}`, "items", false},
		{`[{"vector":[1]}]`, "", false},
		{`{"id":"a","vector":[1]}x`, "", false},
		{`{"id":"a","vector":[1]e5}`, "", false},
		{`{"id":"a","vector":[1]5}`, "", false},
		{`{"id":"a","vector":[1] 5}`, "", false},
		{`{"id":"a","vector":[1],}`, "", false},
		{`{"id":"a","vector":[1]`, "", false},
		{`{"id":"a","vector":[1`, "", false},
		{`{"id":"a","vector":`, "", false},
		{`{"id":"a","vector"`, "", false},
		{`{"id":"a","vect`, "", false},
		{`{"id":"a`, "", false},
		{`{"id":"a\`, "", false},
		{`{"id":`, "", false},
		{`{"id":[`, "", false},
		{`{"id":["x"`, "", false},
		{`{"id":}`, "", false},
		{`{"id":nul,"vector":[1]}`, "", false},
		{`{"id":{],"vector":[1]}`, "", false},
		{"{\"id\":\"\xff\",\"vector\":[1]}", "", false},
		{`{`, "", false},
		{``, "", false},
	} {
		decode := decodeOnePoint
		if c.list == "items" {
			decode = decodeItems
		}
		fast, slow, extracted := readBoth([]byte(c.body), c.list, decode)
		if fast != slow {
			t.Errorf("%.200q: %s, slowly %s", c.body, fast, slow)
		}
		if extracted != c.extracted {
			t.Errorf("%.200q: extracted: %v", c.body, extracted)
		}
	}
}

// TestBodyOfManyVectors checks that the vectors of a large batch do not get mixed up.
func TestBodyOfManyVectors(t *testing.T) {
	var items []string
	for i := range 200 {
		numbers, err := stdjson.Marshal(make([]int, i%7+1))
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, `{"meta":[[1]],"vector":`+strings.ReplaceAll(string(numbers), "0", strings.Repeat("9", i%5+1))+`,"id":"x"}`)
	}
	fast, slow, extracted := readBoth([]byte(`{"items":[`+strings.Join(items, ",")+`]}`), "items", decodeItems)
	if fast != slow || !extracted {
		t.Errorf("%s\n%s", fast, slow)
	}
}

// TestBatchInBase64IsNotCopied must not run in parallel with other tests, because it counts allocations.
func TestBatchInBase64IsNotCopied(t *testing.T) {
	const dim, items = 1536, 256
	item := `{"id":"a","vector_b64":"` + strings.Repeat("AAAA", 4*dim/3) + `"}`
	body := []byte(`{"items":[` + strings.Repeat(item+",", items-1) + item + `]}`)
	allocated := allocatedBy(func() {
		var v vectors
		parsed, err := v.parse(body, "items", testLimits.vectorDim, wire.Parse)
		if err == nil {
			_, err = decodeItems(&v, parsed)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	if copies := float64(allocated) / (4 * dim * items); copies > 1.5 {
		t.Errorf("decoding has allocated %.1f times the size of the vectors", copies)
	}
}

// FuzzVectorBody checks that the fast path for parsing vectors gives the same result as the general JSON
// parser for any body.
func FuzzVectorBody(f *testing.F) {
	for _, seed := range []string{`{"id":"a","vector":[1,2.5,-3e2],"meta":{"vector":[1,2]}}`, `{"items":[{"id":"a","vector":[1]},{"vector_b64":"AACAPw==","id":"b","meta":null}]}`,
		`{"items":[{"vector":[1],"id":"\u0041"}],"vector":[1]}`, `{"vector":[1]e5,"id":""}`, `{"vector":[0.1,NaN]}`, `{"items":[1]}`, `{"id":"a","vector_b64":"AAAAAA","vector":[1]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if fast, slow, _ := readBoth(body, "", decodeOnePoint); fast != slow {
			t.Errorf("point %q: %s, slowly %s", body, fast, slow)
		}
		if fast, slow, _ := readBoth(body, "items", decodeItems); fast != slow {
			t.Errorf("items %q: %s, slowly %s", body, fast, slow)
		}
	})
}

// FuzzSearchBody checks that any search body yields either a client error or a query within the limits.
func FuzzSearchBody(f *testing.F) {
	for _, seed := range []string{`{"vector":[1,2.5],"k":10}`, `{"vector_b64":"AACAPw==","k":1,"filters":{"a":{"$in":[1]}},"exact":true,"ef":5,"group_by":"x","group_limit":2,"include_meta":true}`,
		`{"vector":[],"k":0}`, `{"vector":[1],"k":1,"filters":[[]]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var v vectors
		parsed, err := v.parse(body, "", testLimits.vectorDim, wire.Parse)
		if err != nil {
			return
		}
		s, err := decodeSearch(parsed, "the body", &v)
		if err != nil {
			if fault.CodeOf(err) != fault.Unprocessable {
				t.Fatalf("%v", err)
			}
			return
		}
		q, err := s.query(testLimits, testQuota())
		if err != nil {
			if code := fault.CodeOf(err); code != fault.InvalidArgument && code != fault.PayloadTooLarge {
				t.Fatalf("%v", err)
			}
			return
		}
		if q.K < 1 || q.K > testLimits.k || q.Ef < 0 || q.Ef > maxEf || q.GroupLimit < 1 || q.GroupLimit > math.MaxInt32 || len(q.Vector) > testLimits.vectorDim ||
			!record.FiniteVector(record.AppendVector(nil, q.Vector)) {
			t.Fatalf("%q made %+v", body, q)
		}
	})
}

func BenchmarkReadPoint(b *testing.B) {
	for name, format := range map[string]func(float32) string{"shortest": shortest, "double": asDouble} {
		var bodies [256][]byte
		for i := range bodies {
			bodies[i] = vectorBody(384, uint64(i), format)
		}
		b.Run(name, func(b *testing.B) {
			var v vectors
			b.SetBytes(int64(len(bodies[0])))
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				parsed, err := v.parse(bodies[i%len(bodies)], "", 4096, wire.Parse)
				if err == nil {
					_, err = decodePoint(parsed, "the body", &v, testLimits)
				}
				if err != nil || !v.extracted {
					b.Fatal(err)
				}
			}
		})
	}
}

func vectorBody(dim int, seed uint64, format func(f float32) string) []byte {
	rng := rand.New(rand.NewPCG(3, seed))
	numbers := make([]string, dim)
	for i := range numbers {
		numbers[i] = format(float32(rng.NormFloat64() * 0.05))
	}
	return []byte(`{"id":"point-000001","vector":[` + strings.Join(numbers, ",") + `],"meta":{"group":"a","n":17}}`)
}

// shortest formats f as JavaScript and Go clients do. asDouble formats it as Python does.
func shortest(f float32) string { return strconv.FormatFloat(float64(f), 'g', -1, 32) }
func asDouble(f float32) string { return strconv.FormatFloat(float64(f), 'g', -1, 64) }
