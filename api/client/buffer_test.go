package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"weak"
)

func FuzzLineReader(f *testing.F) {
	for _, text := range []string{"", "\n", "[1]\n[2]\n", "[1]\n[2]", strings.Repeat("x", 2*maxRead) + "\n[]\n"} {
		f.Add(text, 0)
		f.Add(text, 5)
	}
	f.Fuzz(func(t *testing.T, text string, prefetch int) {
		for _, wrap := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
			r := newLineReader(wrap(strings.NewReader(text)))
			if err := r.prefetch(prefetch); err != nil {
				t.Fatal(err)
			}
			end := io.EOF
			for want := range strings.Lines(text) {
				if !strings.HasSuffix(want, "\n") {
					end = io.ErrUnexpectedEOF
				} else if got, err := r.next(); string(got) != want || err != nil {
					t.Fatalf("got %q, %v; want %q", got, err, want)
				}
				r.recycleIfDone()
			}
			if _, err := r.next(); !errors.Is(err, end) {
				t.Fatalf("the lines end with %v, want %v", err, end)
			}
		}
	})
}

// FuzzRowDecode compares Row.Decode and Rows.Decode with a round trip through encoding/json.
func FuzzRowDecode(f *testing.F) {
	f.Add("a,b,c", `[1,"x",{"blob":"AP8="}]`)
	f.Add("a,b,a,b", `["x","y",2,null]`)
	f.Add("a,A,\"\\\n<é\xff", `[1,2,3]`)
	f.Add("a,b", `[{"a":1,"c":"AP8"},{"B":"\u00e9"}]`)
	f.Add("", `null`)
	f.Add("", `[]`)
	f.Fuzz(func(t *testing.T, names, array string) {
		type fields struct {
			A int
			B string
			C Blob
		}
		row := Row{Columns: strings.Split(names, ",")}
		if json.Unmarshal([]byte(array), &row.Values) != nil {
			return
		}
		compareDecode[[]fields](t, (&Rows{Rows: row.Values}).Decode, row.Values)
		if len(row.Values) != len(row.Columns) {
			return
		}
		object := map[string]json.RawMessage{}
		for i, name := range row.Columns {
			object[name] = row.Values[i]
		}
		compareDecode[fields](t, row.Decode, object)
		compareDecode[map[string]any](t, row.Decode, object)
	})
}

func compareDecode[T any](t *testing.T, decode func(any) error, source any) {
	text, err := json.Marshal(source)
	if err != nil {
		t.Fatal(err)
	}
	var got, want T
	err, wantErr := decode(&got), json.Unmarshal(text, &want)
	if !reflect.DeepEqual(got, want) || (err == nil) != (wantErr == nil) {
		t.Fatalf("%s: got %v, %v; want %v, %v", text, got, err, want, wantErr)
	}
}

func TestRowDecodeEscapesHTML(t *testing.T) {
	text := json.RawMessage("\"</script>&\u2028\"")
	row := Row{Columns: []string{"a<b"}, Values: []json.RawMessage{text}}
	compareDecode[json.RawMessage](t, row.Decode, map[string]json.RawMessage{"a<b": text})
}

func TestRowsOutliveTheBuffer(t *testing.T) {
	const line = `["a text",{"blob":"AP8="}]` + "\n"
	c := &Cursor{lines: newLineReader(strings.NewReader(`{"columns":["t","b"]}` + "\n" + line + line))}
	if err := c.start(cursorPrefetch); err != nil {
		t.Fatal(err)
	}
	buffered := c.lines.unread.Bytes()
	row, err := c.Next()
	if err != nil {
		t.Fatal(err)
	}
	clear(buffered)
	var text string
	var blob Blob
	if err := row.Scan(&text, &blob); err != nil {
		t.Fatal(err)
	}
	if text != "a text" || !bytes.Equal(blob, []byte{0, 255}) {
		t.Errorf("got %q and %v", text, blob)
	}
}

func TestKeptValueDoesNotKeepItsRow(t *testing.T) {
	line := `[7,"` + strings.Repeat("x", 1000) + `"]` + "\n"
	c := &Cursor{Columns: []string{"id", "body"}, lines: newLineReader(strings.NewReader(line))}
	row, err := c.Next()
	if err != nil {
		t.Fatal(err)
	}
	id, body := row.Values[0], weak.Make(&row.Values[1][0])
	clear(row.Values)
	runtime.GC()
	if body.Value() != nil {
		t.Error("the id keeps the body in memory")
	}
	runtime.KeepAlive(id)
}

func TestShortResponseTakesSmallBuffer(t *testing.T) {
	r := &lineReader{source: strings.NewReader("[1]\n[2]\n"), unread: new(bytes.Buffer)}
	if err := r.prefetch(cursorPrefetch); err != nil {
		t.Fatal(err)
	}
	if size := r.unread.Cap(); size > 8<<10 {
		t.Errorf("the buffer has %d bytes", size)
	}
}
