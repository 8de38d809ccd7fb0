package api

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

func compressed(t *testing.T, coding, text string) string {
	t.Helper()
	var b bytes.Buffer
	var w io.WriteCloser = gzip.NewWriter(&b)
	if coding == "zstd" {
		var err error
		if w, err = zstd.NewWriter(&b); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func plainText(t *testing.T, a answer) string {
	t.Helper()
	var r io.Reader = strings.NewReader(a.body)
	var err error
	switch a.header.Get("Content-Encoding") {
	case "gzip":
		r, err = gzip.NewReader(r)
	case "zstd":
		r, err = zstd.NewReader(r)
	}
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestCompressedResponses checks that long responses are compressed with the client's preferred encoding,
// whether they are written at once or in chunks, and that short responses are not compressed.
func TestCompressedResponses(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	long := strings.Repeat("palabra ", 2000)
	for i := range 12 {
		f.put(fmt.Sprintf("/v1/state/long%02d", i), `{"value":"`+long+`"}`)
	}
	f.put("/v1/state/short", `{"value":1}`)
	for _, path := range []string{"/v1/state/short", "/v1/state/long01", "/v1/state", "/openapi.yaml"} {
		want := f.do("GET", path, "", headers{"Accept-Encoding": "identity"})
		for accept, coding := range map[string]string{
			"gzip": "gzip", "zstd": "zstd", "gzip, deflate, br, zstd": "zstd", "gzip;q=1.0, zstd;q=0.5": "gzip", "br": "", "gzip;q=0": "",
		} {
			if len(want.body) <= minCompressed {
				coding = ""
			}
			a := f.do("GET", path, "", headers{"Accept-Encoding": accept})
			if got := a.header.Get("Content-Encoding"); got != coding {
				t.Errorf("%s for %q: encoded as %q, want %q", path, accept, got, coding)
			}
			if plainText(t, a) != want.body || coding != "" && len(a.body) > len(want.body)/2 {
				t.Errorf("%s for %q: %d bytes that are not the answer", path, accept, len(a.body))
			}
		}
	}
}

// TestCompressedBodies checks that the body size limit applies to the decompressed size.
func TestCompressedBodies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) { cfg.MaxBodyBytes = 2 << 20 })
	for _, coding := range []string{"gzip", "zstd"} {
		send := func(body string) answer {
			return f.do("PUT", "/v1/state/k", body, headers{"Content-Encoding": coding})
		}
		if a := send(compressed(t, coding, `{"value":"x"}`+strings.Repeat(" ", 1<<20))); a.status != 200 {
			t.Errorf("%s: %d %s", coding, a.status, a.body)
		}
		send(compressed(t, coding, `{"value":"x"}`+strings.Repeat(" ", 2<<20))).want(t, 413, "payload_too_large")
		send(`{"value":1}`).want(t, 400, "invalid_argument")
		whole := compressed(t, coding, `{"value":1}`)
		send(whole[:len(whole)-6]).want(t, 400, "invalid_argument")
	}
}
