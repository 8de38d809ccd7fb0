package main

import (
	_ "embed"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"text/template"
)

//go:embed tables.tmpl
var tables string

// render returns a table in Markdown.
func render(name string, data any) (string, error) {
	t, err := template.New("").Funcs(template.FuncMap{
		"num":      number,
		"whole":    func(x float64) string { return withCommas(strconv.FormatFloat(x, 'f', 0, 64)) },
		"infinite": func(x float64) bool { return math.IsInf(x, 1) },
		"per":      func(divisor, x float64) float64 { return x / divisor },
	}).Parse(tables)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	if err := t.ExecuteTemplate(&text, name, data); err != nil {
		return "", err
	}
	return strings.TrimSpace(text.String()) + "\n", nil
}

// number formats x, which is not negative, with three significant digits, or two below 10,
// and with commas between thousands.
func number(x float64) string {
	digits := 3
	if x < 10 {
		digits = 2
	}
	// The output of FormatFloat always parses.
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'e', digits-1, 64), 64)
	decimals := 0
	if rounded > 0 {
		decimals = max(0, digits-1-int(math.Floor(math.Log10(rounded))))
	}
	text := strconv.FormatFloat(rounded, 'f', decimals, 64)
	if decimals > 0 {
		return text
	}
	return withCommas(text)
}

// withCommas puts commas between the thousands of a whole number.
func withCommas(digits string) string {
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// pages returns the paths of the pages that contain the tables.
func pages() []string { return []string{"docs/BENCHMARKS.md", "e2e/benchmarks/RESULTS.md"} }

// writeTable replaces a table in the page that contains it.
func writeTable(name, table string) error {
	for _, page := range pages() {
		content, err := os.ReadFile(page)
		if err != nil {
			return err
		}
		if updated, ok := replaceTable(string(content), name, table); ok {
			return os.WriteFile(page, []byte(updated), 0o644)
		}
	}
	return fmt.Errorf("no page has a place for the table %s", name)
}

// replaceTable replaces what a page has between the comments <!-- NAME --> and <!-- end -->. ok is false if the page
// lacks these comments.
func replaceTable(content, name, table string) (updated string, ok bool) {
	start, end := "<!-- "+name+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(content, start)
	_, after, ok := strings.Cut(rest, end)
	return before + start + "\n" + table + "\n" + end + after, ok
}
