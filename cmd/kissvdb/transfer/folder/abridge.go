package folder

import (
	"regexp"
	"strings"
)

// The Markdown parser needs quadratic time in the length of a line or a paragraph, so it gets no long ones.
const (
	maxLineBytes      = 8 << 10
	maxParagraphBytes = 16 << 10
)

// embeddedData matches the content of an image in a data URL.
var embeddedData = regexp.MustCompile(`;base64,[\w+/=]+`)

// abridge shortens the long lines of Markdown, and divides its long paragraphs. It drops no line, because any of them may
// hold a heading in HTML, or define a link of the heading.
func abridge(body string) []byte {
	source := make([]byte, 0, len(body))
	paragraph := 0 // where the current paragraph begins in source
	for line := range strings.Lines(body) {
		if strings.Trim(line, " \t\n") == "" {
			paragraph = len(source)
		} else if len(source)-paragraph > maxParagraphBytes {
			paragraph = len(source)
			source = append(source, '\n')
		}
		source = append(source, abridgeLine(line)...)
	}
	return source
}

// abridgeLine removes the embedded data of a long line, and then its middle if that is not enough. The ends keep the markup.
func abridgeLine(line string) string {
	if len(line) > maxLineBytes {
		line = embeddedData.ReplaceAllString(line, "")
	}
	if len(line) > maxLineBytes {
		line = strings.ToValidUTF8(line[:maxLineBytes/2]+line[len(line)-maxLineBytes/2:], "")
	}
	return line
}
