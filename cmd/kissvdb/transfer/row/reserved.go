package row

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// These reserved JSON members of a row are not fields of the document.
const (
	IDMember = "_id"
	// WholeMember wraps an entire document that is not an object, or that itself uses one of these reserved
	// names.
	WholeMember  = "_doc"
	ExpiryMember = "_expires_at_ms"
)

// These are the field names that exports of vector databases commonly use for the vector and its metadata.
var (
	VectorNames = []string{"vector", "embedding", "values"}
	MetaNames   = []string{"meta", "metadata", "payload"}
)

// LooksLikeVector reports whether a value is several numbers in brackets.
func LooksLikeVector(value jsontext.Value) bool {
	vector, err := ParseVector(value)
	return err == nil && len(vector) > 1 && bytes.ContainsAny(value[:2], "[{")
}

// ParseVector parses an array of numbers, or a string that holds one, such as "[0.1 0.2]" or "{0.1,0.2}".
func ParseVector(value jsontext.Value) ([]float32, error) {
	list := string(value)
	if value.Kind() == '"' {
		list = strings.Trim(Unquote(value), "{}")
	}
	inner := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(list), "["), "]")
	var vector []float32
	for number := range strings.FieldsFuncSeq(inner, func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }) {
		x, err := strconv.ParseFloat(number, 32)
		if err != nil {
			return nil, fmt.Errorf("the vector has %s, which is not a 32-bit number", Clip(jsontext.Value(number)))
		}
		vector = append(vector, float32(x))
	}
	return vector, nil
}

// ErrNoID is the error of a row that needs an id, but has none.
var ErrNoID = errors.New("has no id: --id-column names the column that has it, and --new-ids generates ids")
