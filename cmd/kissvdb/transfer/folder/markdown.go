package folder

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	goldmarkhtml "github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// markdown reads CommonMark, except that Markdown goes on within HTML, as in MDX.
var markdown = goldmark.New(
	goldmark.WithParser(parser.NewParser(
		parser.WithBlockParsers(blockParsers()...),
		parser.WithInlineParsers(parser.DefaultInlineParsers()...),
		parser.WithParagraphTransformers(parser.DefaultParagraphTransformers()...),
	)),
	goldmark.WithExtensions(extension.Strikethrough),
	goldmark.WithRendererOptions(goldmarkhtml.WithUnsafe()),
)

// dialectMarkup matches what site generators and note-taking programs add to CommonMark. Its groups capture the text
// that a reader sees.
var dialectMarkup = regexp.MustCompile(strings.Join([]string{
	`\{\{[<%].*?[>%]\}\}|\{%.*?%\}`,              // a shortcode of Hugo, or a tag of Liquid or Markdoc
	`\{/.*?/\}|%%.*?%%`,                          // a comment of MDX or Obsidian
	`\{:?\s*(?:[#.]\pL|#\S|[\w-]+=)[^{}]*\}\s*$`, // an anchor or other attributes
	`\[#[^\s\]]+\]\s*$|\s\^[\w-]+\s*$|¶\s*$`,     // an anchor of Nextra or Obsidian, or the sign of a link to one
	`\[\^[^\s\]]+\]`,                             // a footnote
	`!\[\[.*?\]\]|\[\[(?:[^\]|]*\|)?(.*?)\]\]`,   // an image or a link of a wiki
	`^={3,}\s`,                      // a line above an underlined heading
	`\B==(\S(?:.*?\S)?)==\B`,        // highlighted text
	`(?:^|\s):[a-z][a-z0-9_+-]*:\B`, // an emoji or an icon
}, "|"))

func blockParsers() []util.PrioritizedValue {
	parsers := parser.DefaultBlockParsers()
	i := slices.IndexFunc(parsers, func(p util.PrioritizedValue) bool { return p.Value == parser.NewHTMLBlockParser() })
	parsers[i].Value = hiddenBlockParser{}
	return parsers
}

// markdownTitle returns the text of the first heading of the first level that is not empty, and is outside of lists
// and quotations. The heading may also be written in HTML.
func markdownTitle(body string) string {
	source := abridge(body)
	document := markdown.Parser().Parse(text.NewReader(source))
	var page bytes.Buffer
	for block := document.FirstChild(); block != nil; block = block.NextSibling() {
		if block.Kind() == ast.KindHeading || block.Kind() == ast.KindParagraph {
			_ = markdown.Renderer().Render(&page, source, block) // A buffer cannot fail.
		}
	}
	return firstH1(page.String())
}

// firstH1 returns the text of the first h1 element of a page that has any.
func firstH1(page string) string {
	var (
		heading           strings.Builder
		inHeading, inCode bool
	)
	closed := closedElements(page)
	tokens := html.NewTokenizer(strings.NewReader(page))
	for tokens.Next() != html.ErrorToken {
		tokens.NextIsNotRawText() // A text may mention a tag such as <title> without closing it.
		raw := string(tokens.Raw())
		switch token := tokens.Token(); {
		case token.Type == html.TextToken && inCode:
			heading.WriteString(shieldCode(token.Data))
		case token.Type == html.TextToken:
			heading.WriteString(token.Data)
		case token.Type == html.CommentToken:
		case token.Data == "code":
			inCode = token.Type == html.StartTagToken
		case token.Data == "br":
			heading.WriteString(" ")
		case token.Data == "h1" && token.Type == html.StartTagToken:
			heading.Reset()
			inHeading, inCode = true, false
		case token.Data == "h1" && inHeading:
			if title := removeDialectMarkup(oneLine(heading.String())); title != "" {
				return title
			}
			inHeading = false
		case inHeading && isPlaceholder(raw, closed):
			heading.WriteString(raw)
		}
	}
	return ""
}

// bareTag matches a tag without attributes, and endTag captures the name of an end tag.
var bareTag, endTag = regexp.MustCompile(`^<\w+>$`), regexp.MustCompile(`</(\w+)`)

// closedElements returns the names in the end tags of a page.
func closedElements(page string) map[string]bool {
	closed := map[string]bool{}
	for _, match := range endTag.FindAllStringSubmatch(page, -1) {
		closed[match[1]] = true
	}
	return closed
}

// isPlaceholder reports whether a tag is text, as in Vec<T>. That is so if HTML lacks its name and nothing closes it.
func isPlaceholder(tag string, closed map[string]bool) bool {
	name := strings.Trim(tag, "<>")
	return bareTag.MatchString(tag) && atom.Lookup([]byte(name)) == 0 && !closed[name]
}

// shieldCode puts a NUL after each character of code, so that no part of it looks like markup. Texts have no NULs of
// their own.
func shieldCode(code string) string { return strings.ReplaceAll(code, "", "\x00") }

// removeDialectMarkup also undoes shieldCode.
func removeDialectMarkup(heading string) string {
	if len(heading) > maxHeadingBytes {
		return ""
	}
	heading = dialectMarkup.ReplaceAllString(heading, "$1$2")
	return oneLine(strings.ReplaceAll(heading, "\x00", ""))
}
