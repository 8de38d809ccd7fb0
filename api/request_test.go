package api

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/api/wire"
)

// decodeInTwoPasses is request.decodeObject without its fast path.
func (r *request) decodeInTwoPasses(text []byte, v any) error {
	body, err := r.names.checkBody(text)
	if err != nil {
		return err
	}
	return wire.DecodeObject(body, "the body", v)
}

// compareDecoders checks that both decoders return the same for a body of the type T, whose member list holds objects
// of the shape inner.
func compareDecoders[T any](t *testing.T, list string, inner *wire.Shape, text string, strict bool) {
	t.Helper()
	rt := post("/", nil, writes("*"), takes(wire.ShapeOf[T]().With(list, inner)))
	decode := func(with func(*request, []byte, any) error) (body T, ignored []string, refusal string) {
		r := &request{route: rt, names: nameChecker{route: rt, strict: strict}}
		if err := with(r, []byte(text), &body); err != nil {
			return *new(T), r.names.ignored, fmt.Sprintf("%#v", describeFault(err))
		}
		return body, r.names.ignored, ""
	}
	got, gotIgnored, gotRefusal := decode((*request).decodeObject)
	want, wantIgnored, wantRefusal := decode((*request).decodeInTwoPasses)
	if !reflect.DeepEqual(got, want) || !slices.Equal(gotIgnored, wantIgnored) || gotRefusal != wantRefusal {
		t.Errorf("%q, strict %t:\n got %+v, ignored %q, %s\nwant %+v, ignored %q, %s",
			text, strict, got, gotIgnored, gotRefusal, want, wantIgnored, wantRefusal)
	}
}

// FuzzDecodeObject checks that the result of decoding a body does not depend on the number of passes.
func FuzzDecodeObject(f *testing.F) {
	for _, text := range []string{
		` {"sql":"\\","params":[1,"]"],"expect_rows":1,"arrays":true,"transaction":"t"} `,
		`{"sql":"a","params":{"statements":[{"unknown":1}]}}`,
		`{"sql":"a","unknown":1,"expect_rows":1}`,
		`{"sql":"a","SQL":"b"}`,
		`{"sql":"a","s\u0071l":"b"}`,
		`{"sql":"a","params":{"p":1,"p":2}}`,
		`{"expect_rows":"1","unknown":1}`,
		`{"expect_rows":"1","sql":"a","sql":"a"}`,
		`{"statements":[{"sql":"a","parms":[]}]}`,
		"\n" + `{ "sql" : "\"}" , "st\u0061tements" : [ { "unknown" : 1 } ] }`,
		`{"statements":null,"statements":[{"parms":[]}]}`,
		`{"statements":[{"sql":"a","sql":"b"}]}`,
		`{"Statements":[{"unknown":1}]}`,
		`{"atomic":true,"operations":[{"key":"k","value":1,"ttl":5}]}`,
		`{"operations":{"if_revison":1}}`,
		"{\"sql\":\"\xff\"}", `{"sql":"\ud800"}`, `{"sql":"a"}}`, `{"statements":[`, `[]`, `null`, ``,
	} {
		f.Add(text, false)
		f.Add(text, true)
	}
	f.Fuzz(func(t *testing.T, text string, strict bool) {
		compareDecoders[execBody](t, "statements", wire.ShapeOf[writeBody](), text, strict)
		compareDecoders[liveBody](t, "statements", wire.ShapeOf[statementBody]().Close(), text, strict)
		compareDecoders[batchBody](t, "operations", wire.ShapeOf[keyPutBody](), text, strict)
	})
}
