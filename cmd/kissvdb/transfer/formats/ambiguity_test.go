package formats

import (
	"fmt"
	"strings"
	"testing"
)

// TestSuggestedFlags checks that the flags suggested by the error for an ambiguous CSV file make the import
// accept all rows.
func TestSuggestedFlags(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text, message, flags string
		given, suggested     Options
	}{
		{"id,a,b\n1,NA,2\n2,3,NA\n", "; line 3, column b", "--null NA", Options{}, Options{Null: "NA"}},
		{"id,a,b\n1,NA,ES\n2,3,NA\n", "null in the text of b", "--null NA", Options{}, Options{Null: "NA"}},
		{"id,a\nNA,NA\nES,3\n", "", "--types a=number", Options{}, Options{Types: "a=number"}},
		{"id,a\n1,\"NA\"\n2,3\n", "", "--types a=number", Options{}, Options{Types: "a=number"}},
		{"id,a,b,c\n1,-,?,1\n2,3,4,2\n3,5,6,B7\n", "", "--null=- --types b=number,c=text", Options{}, Options{Null: "-", Types: "b=number,c=text"}},
		{"id,a,b\n1,NA,1\n2,3,2\n", "", "--null '?' --types a=number,b=text", Options{Null: "?", Types: "b=text"}, Options{Null: "?", Types: "a=number,b=text"}},
		{"id,\"size, cm\"\n1,1\n2,2\n3,XL\n", "", "--types 'size, cm=text'", Options{}, Options{Types: "size, cm=text"}},
		{"id;a\n1;1.234\n2;NA\n", "check that", "--decimal , --null NA", Options{}, Options{Decimal: ",", Null: "NA"}},
		{"id;a;b\n1;1,5;1.234\n2;2,5;\n3;x;\n", "column b", "--decimal , --types a=text", Options{}, Options{Decimal: ",", Types: "a=text"}},
		{"id;a;b;c\n1;1,5;1.5;1.234\n", "", "--types c=text", Options{}, Options{Types: "c=text"}},
	} {
		_, _, err := readAll(t, "a.csv", tt.text, tt.given)
		if text := fmt.Sprint(err); !strings.HasSuffix(text, " with "+tt.flags) || !strings.Contains(text, tt.message) {
			t.Errorf("%q: %v, want %s", tt.text, err, tt.flags)
		}
		got, report, err := readAll(t, "a.csv", tt.text, tt.suggested)
		if err != nil || strings.Count(got, "\n") != strings.Count(tt.text, "\n")-1 {
			t.Errorf("%q with %s: %v\n%s%s", tt.text, tt.flags, err, report, got)
		}
	}
}
