package folder

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// maxTextFileBytes bounds the memory for one file. The nodes' own limit for a document is usually far lower.
const maxTextFileBytes = 64 << 20

var (
	errFileTooLarge = fmt.Errorf("the file has more than %d MiB, which is too large for a document", maxTextFileBytes>>20)
	errFileName     = errors.New("the name is not UTF-8")
	errNotText      = errors.New("the file is not text")
)

// A textFile is a file of text below a folder.
type textFile struct {
	id   string // the path relative to the folder, with slashes
	path string
}

// read returns the text of the file, as decodeText does.
func (f textFile) read(fallback encoding.Encoding) (string, error) {
	if !utf8.ValidString(f.id) {
		return "", errFileName
	}
	file, err := os.Open(f.path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxTextFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(content) > maxTextFileBytes {
		return "", errFileTooLarge
	}
	return decodeText(content, fallback)
}

// decodeText returns content as UTF-8, without a byte order mark. All lines end with a line feed, so that a checkout
// on another system has the same text. Content that is not Unicode has the encoding fallback, unless that is nil.
func decodeText(content []byte, fallback encoding.Encoding) (text string, err error) {
	text = string(content)
	switch wide := formats.WideEncoding(content); {
	case wide != nil:
		text, err = decodeWide(text, wide)
	case utf8.ValidString(text):
	case fallback == nil || strings.HasPrefix(text, formats.ByteOrderMark):
		err = formats.ErrNotUTF8
	default:
		if text, err = fallback.NewDecoder().String(text); strings.ContainsRune(text, utf8.RuneError) {
			err = errors.New("the text is neither Unicode nor in the --encoding")
		}
	}
	if isBinary(text) {
		return "", errNotText
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, formats.ByteOrderMark)), err
}

// isBinary reports whether text has a NUL, or as many control characters as UTF-16 that was not recognized.
func isBinary(text string) bool {
	controls := 0
	for _, r := range text {
		if unicode.IsControl(r) && !unicode.IsSpace(r) {
			controls++
		}
	}
	return strings.ContainsRune(text, 0) || 3*controls > len(text)
}

// decodeWide decodes UTF-16 or UTF-32. Binary data can begin like these, and the decoders accept any bytes.
func decodeWide(content string, charset encoding.Encoding) (string, error) {
	text, err := charset.NewDecoder().String(content)
	if err != nil {
		return "", errNotText
	}
	encoded, err := charset.NewEncoder().String(text)
	marked := strings.HasPrefix(text, formats.ByteOrderMark)
	isControl := func(r rune) bool { return !marked && unicode.IsControl(r) && !unicode.IsSpace(r) }
	if err != nil || encoded != content || strings.ContainsFunc(text, isControl) {
		return "", errNotText
	}
	return text, nil
}
