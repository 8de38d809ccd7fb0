package folder

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

func TestDecodeText(t *testing.T) {
	t.Parallel()
	const want = "# Año 🙂\n\nText\n"
	for _, charset := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			content, _ := charset.NewEncoder().Bytes([]byte(strings.ReplaceAll(want, "\n", end)))
			// The fallback must not apply to Unicode.
			if got, err := decodeText(content, charmap.Windows1252); got != want || err != nil {
				t.Errorf("%q: %q, %v", content, got, err)
			}
		}
	}
	if got, err := decodeText([]byte("A\xf1o"), charmap.Windows1252); got != "Año" || err != nil {
		t.Errorf("Windows-1252: %q, %v", got, err)
	}
	if got, err := decodeText([]byte(formats.ByteOrderMark+"A\xf1o"), charmap.Windows1252); !errors.Is(err, formats.ErrNotUTF8) {
		t.Errorf("damaged UTF-8: %q, %v", got, err)
	}
	for content, want := range map[string]error{
		"A\xf1o":                    formats.ErrNotUTF8,
		"\x89PNG\r\n\x1a\n\x00\x00": errNotText,
		"\x1f\x04@\x048\x04":        errNotText,
		"text\x00":                  errNotText,
		"\x00\x01\x02\x03":          errNotText,
		"\xff\xfea\x00b":            errNotText,
		"\xff\xfe\x00\xd8a\x00":     errNotText,
	} {
		if got, err := decodeText([]byte(content), nil); !errors.Is(err, want) {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}

// FuzzTextFile checks that each file that is accepted has a text and a title that JSON can hold.
func FuzzTextFile(f *testing.F) {
	f.Add([]byte("---\r\ntitle: !!binary /w==\r\n---\r\n```\n# a\n```\nb\n==="))
	f.Add([]byte("\xff\xfe#\x00 \x00a\x00"))
	f.Fuzz(func(t *testing.T, content []byte) {
		text, err := decodeText(content, nil)
		if err != nil {
			return
		}
		if title := findTitle(text, "a.md"); title == "" || !utf8.ValidString(title) || !utf8.ValidString(text) {
			t.Errorf("%q has the title %q", text, title)
		}
	})
}
