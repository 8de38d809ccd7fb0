package folder

import (
	"cmp"
	"path"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

const (
	maxTitleSearch  = 1 << 20 // bounds the time for a huge file, which the nodes will probably refuse
	maxHeadingBytes = 2 << 10 // a longer heading is no title
)

// findTitle returns the title in the front matter of a text, or else its first heading of the first level, or else
// the file's name without its extension. That extension tells the markup of the text.
func findTitle(text, name string) string {
	text = strings.TrimLeft(text, formats.ByteOrderMark) // Some programs add a mark to a file that has one.
	title, body := cutFrontMatter(firstLines(text, maxTitleSearch))
	if title = oneLine(title); title != "" {
		return title
	}
	extension := path.Ext(name)
	switch strings.ToLower(extension) {
	case ".rst":
		title = rstTitle(body)
	case ".txt":
		title = plainTitle(body)
	default:
		title = cmp.Or(oneLine(titleOfJSON(body)), markdownTitle(body))
	}
	return cmp.Or(oneLine(title), strings.TrimSuffix(name, extension))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// firstLines returns the whole lines among the first limit bytes of a text.
func firstLines(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return text[:strings.LastIndexByte(text[:limit], '\n')+1]
}
