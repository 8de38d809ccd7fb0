package api

import (
	"bytes"
	stdjson "encoding/json"
	"net/http/httptest"
	"net/url"
	"testing"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// FuzzPutBody compares the decoding of a PUT body with encoding/json. An accepted body must be valid for
// encoding/json too, and its stored value must be equivalent and compact.
func FuzzPutBody(f *testing.F) {
	for _, seed := range []string{`{"value":1}`, `{"value": {"a" : [1, 2.50, "x\"\\\\"] } , "ttl_ms":5}`, `{"value":"\\"}`, `{"value":"\u00e9\ud83d\ude00","if_revision":0}`,
		`{"value":[[[]]],"x":{"y":null}}`, `{}`, ` `, `{"value":1}x`, `{"value":{"a":1,"a":2}}`, `{"value":"\\\""}`, "{\"value\":\"\xff\"}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		sent := bytes.Clone(body)
		names := nameChecker{route: put("/", nil, takes(wire.ShapeOf[putBody]()))}
		parsed, err := names.checkBody(body)
		if _, invalid := wire.Parse(body); invalid != nil && err == nil {
			t.Fatalf("%q was accepted: %v", sent, invalid)
		}
		if err != nil {
			if code := fault.CodeOf(err); code != fault.InvalidArgument && code != fault.Unprocessable {
				t.Fatalf("%v", err)
			}
			return
		}
		if !stdjson.Valid(sent) || !utf8.Valid(sent) {
			t.Fatalf("%q was accepted", sent)
		}
		var put putBody
		if err := wire.DecodeObject(parsed, "the body", &put); err != nil || put.Value == nil {
			if err != nil && fault.CodeOf(err) != fault.Unprocessable {
				t.Fatalf("%v", err)
			}
			return
		}
		var twin map[string]stdjson.RawMessage
		if err := stdjson.Unmarshal(sent, &twin); err != nil {
			t.Fatal(err)
		}
		var want bytes.Buffer
		if err := stdjson.Compact(&want, twin["value"]); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(put.Value, want.Bytes()) {
			t.Fatalf("%q became %q, want %q", sent, put.Value, want.Bytes())
		}
	})
}

func FuzzBatchBody(f *testing.F) {
	for _, seed := range []string{`{"operations":[{"key":"a","value":1}]}`, `{"atomic":true,"operations":[{"key":"a\n","value":{},"ttl_ms":1},{"value":[],"key":""}]}`,
		`{"operations":[[],{}]}`, `{"operations":5}`, `[]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		parsed, err := wire.Parse(body)
		if err != nil {
			return
		}
		var decoded batchBody
		var b batch
		if err = wire.DecodeObject(parsed, "the body", &decoded); err == nil {
			b, err = decoded.decode(testLimits)
		}
		if err != nil {
			if code := fault.CodeOf(err); code != fault.InvalidArgument && code != fault.Unprocessable {
				t.Fatalf("%v", err)
			}
			return
		}
		for _, put := range b.puts {
			if !stdjson.Valid(put.Value) || !utf8.Valid(put.Key) {
				t.Fatalf("%q made %q = %q", body, put.Key, put.Value)
			}
		}
	})
}

func FuzzStreamParameters(f *testing.F) {
	for _, seed := range []string{"since=1", "since=now&types=a,b", "since=oldest&progress=1", "types=", "key_prefix=%FF", "since=99999999999999999999", "a=1&a=2", "%zz", ";"} {
		f.Add(seed, "7")
	}
	f.Fuzz(func(t *testing.T, rawQuery, id string) {
		r := httptest.NewRequest("GET", "/v1/stream", nil)
		r.URL = &url.URL{Path: "/v1/stream", RawQuery: rawQuery}
		r.Header.Set("Last-Event-ID", id)
		q, err := parseQuery(r)
		if err == nil {
			_, err = parseStart(r, q, false)
		}
		if err == nil {
			_, err = q.flag("progress")
		}
		if err != nil && fault.CodeOf(err) != fault.InvalidArgument {
			t.Fatalf("%v", err)
		}
	})
}

// FuzzExecBody checks that accepted statements survive a round trip through the record encoding.
func FuzzExecBody(f *testing.F) {
	for _, seed := range []string{`{"sql":"SELECT 1"}`, `{"sql":"x","params":[null,true,1,-1.5e3,"a\n",{"blob":"AQI"},[]]}`, `{"statements":[{"sql":"a"},{"sql":"b","params":[{}]}]}`,
		`{"statements":[],"sql":null}`, `{"sql":"","params":{"blob":1}}`, `{"sql":"SELECT :a, ?3","params":{"a":1,"3":null}}`,
		`{"sql":"BEGIN; x; COMMIT","script":true,"rows":"arrays"}`, `{"params":[{"blob":"AQ==","x":1},1e999]}`, `[]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		parsed, err := wire.Parse(body)
		if err != nil {
			return
		}
		var decoded execBody
		var exec exec
		if err = wire.DecodeObject(parsed, "the body", &decoded); err == nil {
			exec, err = decoded.exec(sqlGrant{quota: testQuota()})
		}
		if err != nil {
			if code := fault.CodeOf(err); code != fault.Unprocessable && code != fault.InvalidArgument && code != fault.SQLite {
				t.Fatal(err)
			}
			return
		}
		encoded := exec.Append(nil)
		again, err := record.DecodeSQLExec(encoded)
		if err != nil || !bytes.Equal(again.Append(nil), encoded) || again.Len() == 0 && !exec.IsScript() {
			t.Fatalf("%q became %+v, %v", body, again, err)
		}
	})
}
