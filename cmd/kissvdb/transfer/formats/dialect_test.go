package formats

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/simplifiedchinese"
	unicodetext "golang.org/x/text/encoding/unicode"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

const cleanTable = `id,title,price,stock,added,note
1,Ficciones,12.50,3,2024-01-31,"first, signed"
2,Rayuela,9.95,0,2024-02-29,
3,"El ""Aleph""",1034.00,12,2023-12-24,"two
lines"
4,Pedro Páramo,8.75,7,2024-03-15,niño
`

const cleanRows = `{"id":1,"title":"Ficciones","price":12.50,"stock":3,"added":"2024-01-31","note":"first, signed"}
{"id":2,"title":"Rayuela","price":9.95,"stock":0,"added":"2024-02-29"}
{"id":3,"title":"El \"Aleph\"","price":1034.00,"stock":12,"added":"2023-12-24","note":"two\nlines"}
{"id":4,"title":"Pedro Páramo","price":8.75,"stock":7,"added":"2024-03-15","note":"niño"}
`

// readAll parses a file as documents and returns them, one per line.
func readAll(t *testing.T, name, content string, o Options) (got, report string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var notes bytes.Buffer
	src, err := Open(path, nil, o, Target{Kind: KindDocuments}, &notes)
	if err != nil {
		return "", "", err
	}
	defer src.Close()
	var in row.Reader
	if err = src.Prepare(); err == nil {
		in, err = src.Rows("new", func() {})
	}
	for err == nil {
		var r row.Row
		if r, err = in.Next(); err != nil {
			break
		}
		if r.Err != nil {
			fmt.Fprintf(&notes, "line %d: %v\n", r.Line, r.Err)
			continue
		}
		got += string(row.AppendObject(nil, r.Members)) + "\n"
	}
	if err == io.EOF {
		err = nil
	}
	return got, notes.String(), err
}

func encoded(t *testing.T, e encoding.Encoding, text string) string {
	t.Helper()
	out, err := e.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// semicolons rewrites table with semicolons and decimal commas, as spreadsheets in many locales save it.
func semicolons(table string) string {
	return strings.NewReplacer(`"first, signed"`, "first, signed", ",", ";", "12.50", "12,50", "9.95", "9,95", "1034.00", "1.034,00", "8.75", "8,75").Replace(table)
}

// TestTableDialects reads one table in many dialects and expects the same rows.
func TestTableDialects(t *testing.T) {
	t.Parallel()
	crlf := strings.NewReplacer("two\n", "two\n", "\n", "\r\n").Replace(cleanTable)
	tests := []struct {
		name, text string
		im         Options
	}{
		{name: "clean", text: cleanTable},
		{name: "CRLF", text: crlf},
		{name: "line ends of old Macs", text: strings.ReplaceAll(strings.Replace(cleanTable, "two\nlines", "two\x01lines", 1), "\n", "\r")},
		{name: "no line end at the end", text: strings.TrimSuffix(cleanTable, "\n")},
		{name: "byte order mark", text: ByteOrderMark + crlf},
		{name: "UTF-16 with a mark", text: encoded(t, unicodetext.UTF16(unicodetext.LittleEndian, unicodetext.UseBOM), crlf)},
		{name: "big-endian UTF-16 without one", text: encoded(t, unicodetext.UTF16(unicodetext.BigEndian, unicodetext.IgnoreBOM), crlf)},
		{name: "Windows-1252", text: encoded(t, charmap.Windows1252, crlf)},
		{name: "another encoding that is named", text: encoded(t, charmap.Macintosh, crlf), im: Options{Encoding: "macintosh"}},
		{name: "semicolons and decimal commas", text: semicolons(cleanTable)},
		{name: "a line for Excel", text: "sep=;\r\n" + semicolons(cleanTable)},
		{name: "tabs", text: strings.NewReplacer(`"first, signed"`, "first, signed", ",", "\t").Replace(cleanTable)},
		{name: "a title above", text: "Books,,,,,\n,,,,,\n" + cleanTable},
		{name: "a title that is a cell of its own", text: "\"Books, by id\"\n\n" + cleanTable},
		{name: "a title with quotes", text: "The \"best\" books\n" + cleanTable},
		{name: "empty rows and columns", text: strings.ReplaceAll(strings.ReplaceAll(cleanTable, "\n2,", "\n,,,,,\n\n2,"), ",note\n", ",note,,\n")},
		{name: "spaces after the commas", text: strings.ReplaceAll(strings.ReplaceAll(cleanTable, ",", ", "), "first,  signed", "first, signed")},
		{name: "spaces before the commas", text: strings.NewReplacer("Rayuela,", "Rayuela ,", "2024-03-15,", "2024-03-15\t ,", "niño", "niño ").Replace(cleanTable)},
		{name: "ids with spaces around them", text: strings.NewReplacer("\n1,", "\n 1 ,", "\n3,", "\n3  ,").Replace(cleanTable)},
		{name: "all cells in quotes", text: strings.NewReplacer("1,Ficciones,12.50,3,", `"1","Ficciones","12.50","3",`).Replace(cleanTable)},
		{name: "thousands with commas", text: strings.ReplaceAll(cleanTable, "1034.00", `"1,034.00"`)},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, report, err := readAll(t, "books.csv", tt.text, tt.im)
			got = strings.NewReplacer("first,signed", "first, signed", `\u0001`, `\n`).Replace(got)
			if err != nil || got != cleanRows {
				t.Errorf("%v\n%s%s", err, report, got)
			}
		})
	}
}

// TestAmbiguousTables checks that the error for an ambiguous table names the line and a flag, and that this
// flag resolves the ambiguity.
func TestAmbiguousTables(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, text, message string
		im                  Options
		want                string
	}{
		{"a dirty cell", "id,price\n1,12.5\n2,9\n3,about 7\n", "line 4, column price: about 7 is not a number, but 12.5 in line 2 is; import the file with --types price=text",
			Options{Types: "price=text"}, `{"id":1,"price":"12.5"}` + "\n" + `{"id":2,"price":"9"}` + "\n" + `{"id":3,"price":"about 7"}` + "\n"},
		{"a missing number", "id,price\n1,N/A\n2,9\n", "line 2, column price: N/A is not a number",
			Options{Types: "price=number"}, `{"id":1}` + "\n" + `{"id":2,"price":9}` + "\n"},
		{"a separator", "id;price\n1;1.234\n2;\n", "line 2, column price: 1.234 can have a decimal or a thousands separator",
			Options{Decimal: ","}, `{"id":1,"price":1234}` + "\n" + `{"id":2}` + "\n"},
		{"thousands or thousandths", "id,price\n1,\"1,234\"\n", "line 2, column price: 1,234 can have",
			Options{Decimal: "."}, `{"id":1,"price":1234}` + "\n"},
		{"no id", "sku,price\na,9\n", "line 1: none of the columns sku, price has the id: --id-column",
			Options{IDColumn: "sku"}, `{"sku":"a","price":9}` + "\n"},
		{"a delimiter", "id,a;b\n1,2;3\n", "--delimiter",
			Options{Delimiter: ","}, `{"id":1,"a;b":"2;3"}` + "\n"},
		{"an encoding", "id,title\n1," + encoded(t, simplifiedchinese.GBK, "中文文档，保存为另一种编码") + "\n", "line 2: the text is not UTF-8: --encoding",
			Options{Encoding: "gbk"}, `{"id":1,"title":"中文文档，保存为另一种编码"}` + "\n"},
		{"Cyrillic", "id,title\n1," + encoded(t, charmap.Windows1251, "Мастер и Маргарита") + "\n", "line 2: the text is not UTF-8: --encoding",
			Options{Encoding: "windows-1251"}, `{"id":1,"title":"Мастер и Маргарита"}` + "\n"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got, _, err := readAll(t, "a.csv", tt.text, Options{}); err == nil || !strings.Contains(err.Error(), tt.message) {
				t.Errorf("%v, want %s; got %s", err, tt.message, got)
			}
			if got, report, err := readAll(t, "a.csv", tt.text, tt.im); err != nil || got != tt.want {
				t.Errorf("with the option: %v, %s%s", err, report, got)
			}
		})
	}
}

// TestEncodings checks that Windows-1252 is detected and other encodings are not mistaken
// for it.
func TestEncodings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text    string
		charset encoding.Encoding
		want    bool
	}{
		{"informação, instruções e preços", charmap.Windows1252, true},
		{"l’été à l’œuvre, n° 5, 10 €", charmap.Windows1252, true},
		{"Größe, Füße, Äpfel – und Käse", charmap.Windows1252, true},
		{"el vol col·lectiu, «España» 3ª", charmap.Windows1252, true},
		{"Pedro Páramo y la niña", charmap.Macintosh, false},
		{"książka, żółty, łąka", charmap.Windows1250, false},
		{"Война и мир", charmap.Windows1251, false},
		{"Ο γέρος και η θάλασσα", charmap.Windows1253, false},
		{"红楼梦 第一回", simplifiedchinese.GBK, false},
		{"吾輩は猫である", japanese.ShiftJIS, false},
	} {
		text := encoded(t, tt.charset, tt.text)
		if got := looksWindows1252([]byte(text)); got != tt.want {
			t.Errorf("%s in %v: %v", tt.text, tt.charset, got)
		}
	}
	if looksWindows1252([]byte("mañana, y pasado mañana, y la niña \xff")) {
		t.Error("damaged UTF-8 is taken for Windows-1252")
	}
}

func TestEncodingsOfDatabases(t *testing.T) {
	t.Parallel()
	for name := range databaseEncodings {
		if _, err := FindEncoding(name); err != nil {
			t.Error(err)
		}
	}
	for _, tt := range []struct{ name, cell, want string }{
		{"WIN1252", "\x80", "€"}, {"LATIN9", "\xa4", "€"}, {"EUC_JP", "\xc7\xad", "猫"}, {"utf8mb4", "ñ", "ñ"},
	} {
		got, _, err := readAll(t, "a.csv", "id\n"+tt.cell, Options{Encoding: tt.name})
		if err != nil || got != `{"id":"`+tt.want+"\"}\n" {
			t.Errorf("%s: %s, %v", tt.name, got, err)
		}
	}
}

// TestColumnTypes checks that an import infers one type for a whole CSV column. Codes such as 01234 must
// stay text, and so must a number in a column that otherwise holds text.
func TestColumnTypes(t *testing.T) {
	t.Parallel()
	for cells, want := range map[string]string{
		"01234 98765":      `"01234" "98765"`,
		"+34600100 600100": `"+34600100" "600100"`,
		"TRUE FALSE":       `true false`,
		"1984 Ulysses It":  `"1984" "Ulysses" "It"`,
		"12 12a":           `"12" "12a"`,
		"1.5 2.25":         `1.5 2.25`,
		"[1] {}":           `[1] {}`,
		"2024-01-02 x":     `"2024-01-02" "x"`,
		"1e3 7":            `1e3 7`,
	} {
		text, expected := "id,c\n", ""
		for i, cell := range strings.Fields(cells) {
			text += fmt.Sprintf("%d,%s\n", i, cell)
			expected += fmt.Sprintf(`{"id":%d,"c":%s}`+"\n", i, strings.Fields(want)[i])
		}
		if got, report, err := readAll(t, "a.csv", text, Options{}); err != nil || got != expected {
			t.Errorf("%s: %v, %s%s", cells, err, report, got)
		}
	}
}

// TestRejectedLines checks that a malformed line is reported and the others are read.
func TestRejectedLines(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, report, want string }{
		{"a.csv", "id,a\n1,2\n2,\"x\"y,3\n3,4\n4,5,6\n", "line 3: a cell has text after its closing quote: " + quotesHint + "\nline 5: has 3 cells, the header has 2\n", "{\"id\":1,\"a\":2}\n{\"id\":3,\"a\":4}\n"},
		{"a.csv", "id,a\n1,12\" pipe\n2,b\n", "", "{\"id\":1,\"a\":\"12\\\" pipe\"}\n{\"id\":2,\"a\":\"b\"}\n"},
		{"a.jsonl", "{\"id\":1}\n\n{\"id\":2,}\n[3]\n{\"id\":4}\n", "line 3: is not valid JSON: invalid character ',' at start of value (byte 8)\nline 4: is not a JSON object\n", "{\"id\":1}\n{\"id\":4}\n"},
		{"a.json", "[\n{\"id\":1},\n7,\n{\"id\":\n4}\n]\n", "line 3: is not a JSON object\n", "{\"id\":1}\n{\"id\":4}\n"},
		{"a.json", "[\n{\"id\":1}\n]\n", "", "{\"id\":1}\n"},
		{"a.json", "{\n\"id\":1\n}\n{\n\"id\":2\n}\n", "", "{\"id\":1}\n{\"id\":2}\n"},
	} {
		got, report, err := readAll(t, tt.name, tt.text, Options{})
		if err != nil || got != tt.want || report != tt.report {
			t.Errorf("%q: %v\n%s%s", tt.text, err, report, got)
		}
	}
	for text, want := range map[string]string{
		"[\n{\"id\":1},\n{\"id\":NaN}\n]": "line 3: is not valid JSON",
		"[\n{\"id\":1}":                   "line 2: is not valid JSON",
		"[]\n[]":                          "line 2: there is more text after the array",
		"<html>\n<body>":                  "line 1: is not valid JSON",
	} {
		if _, _, err := readAll(t, "a.json", text, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// FuzzText checks that reading any bytes as a table or as JSON terminates and yields
// valid JSON.
func FuzzText(f *testing.F) {
	f.Add([]byte(cleanTable), false)
	f.Add([]byte("sep=\n\xff\xfe"), false)
	f.Add([]byte(ByteOrderMark+semicolons(cleanTable)), false)
	f.Add([]byte(cleanRows), true)
	f.Add([]byte("[{\"a\":1},\n{}]"), true)
	f.Add([]byte(`{"id":{"0":1,"1":2}}`), true)
	f.Fuzz(func(t *testing.T, text []byte, isJSON bool) {
		name := "a.csv"
		if isJSON {
			name = "a.json"
		}
		got, _, _ := readAll(t, name, string(text), Options{NewIDs: true})
		exact, _, _ := readAll(t, name, string(text), Options{NewIDs: true, Dialect: DialectPostgres})
		escaped, _, _ := readAll(t, name, string(text), Options{NewIDs: true, Dialect: DialectMySQL, Columns: "a,b"})
		got += exact + escaped
		for d := jsontext.NewDecoder(strings.NewReader(got)); ; {
			if _, err := d.ReadValue(); err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("%v: %s", err, got)
			}
		}
	})
}
