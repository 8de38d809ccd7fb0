package formats

import (
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	unicodetext "golang.org/x/text/encoding/unicode"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// databaseEncodings maps the names that only PostgreSQL and MySQL use for encodings to the standard names.
var databaseEncodings = map[string]string{
	"utf8mb3": "utf-8", "utf8mb4": "utf-8",
	"latin7": "iso-8859-13", "latin8": "iso-8859-14", "latin9": "iso-8859-15", "latin10": "iso-8859-16",
	"iso_8859_5": "iso-8859-5", "iso_8859_6": "iso-8859-6", "iso_8859_7": "iso-8859-7", "iso_8859_8": "iso-8859-8",
	"win1250": "windows-1250", "win1251": "windows-1251", "win1252": "windows-1252",
	"win1253": "windows-1253", "win1254": "windows-1254", "win1255": "windows-1255",
	"win1256": "windows-1256", "win1257": "windows-1257", "win1258": "windows-1258",
	"win866": "ibm866", "win874": "windows-874", "tis620": "windows-874",
	"koi8r": "koi8-r", "koi8u": "koi8-u", "macroman": "macintosh",
	"euc_jp": "euc-jp", "ujis": "euc-jp", "cp932": "shift_jis",
	"euc_kr": "euc-kr", "euckr": "euc-kr", "uhc": "euc-kr", "euc_cn": "gbk",
}

// FindEncoding returns the encoding that a value of --encoding names, or nil for UTF-8.
func FindEncoding(name string) (encoding.Encoding, error) {
	if standard, ok := databaseEncodings[strings.ToLower(name)]; ok {
		name = standard
	}
	charset, err := htmlindex.Get(name)
	if err != nil {
		return nil, usage.Invalidf("--encoding",
			"%q is not known; examples are utf-8, windows-1252, macintosh, gbk", name)
	}
	if charset == unicodetext.UTF8 {
		return nil, nil
	}
	return charset, nil
}
