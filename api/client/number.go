package client

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
)

// floatDigits is the number of decimal digits that a float64 always preserves.
const floatDigits = 15

var (
	stringOrNumber = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)
	longNumber     = regexp.MustCompile(fmt.Sprintf(`[\d.]{%d}`, floatDigits+1))
)

// restoreNumbers undoes the precision loss from decoding JSON numbers into float64s. Its arguments are the
// original JSON text and a value derived from that text. It returns the value with each rounded float64
// replaced by the original number. It fails if that is ambiguous, because several numbers in the text round
// to the same float64.
func restoreNumbers(old []byte, value any) (any, error) {
	if !longNumber.Match(old) {
		return value, nil
	}
	encoded, err := encode(value)
	if err != nil {
		return nil, err
	}
	// literals maps the JSON encoding of a float64 to the numbers in the original text that round to it.
	literals := map[string][]string{}
	floats := map[float64]bool{}
	collectFloats(reflect.ValueOf(value), floats)
	for _, token := range stringOrNumber.FindAllString(string(old), -1) {
		if f, err := strconv.ParseFloat(token, 64); err == nil && floats[f] {
			rounded, _ := json.Marshal(f) // This cannot fail, because f is finite.
			if same := literals[string(rounded)]; !slices.Contains(same, token) {
				literals[string(rounded)] = append(same, token)
			}
		}
	}
	restored := stringOrNumber.ReplaceAllStringFunc(string(encoded), func(token string) string {
		same := literals[token]
		if !slices.ContainsFunc(same, longNumber.MatchString) {
			return token
		}
		if len(same) > 1 {
			message := fmt.Sprintf("%s and %s are the same float64: decode them to an integer type or json.Number",
				same[0], same[1])
			err = &Error{Code: ErrInvalidArgument, Message: message, Operation: -1}
		}
		return same[0]
	})
	return json.RawMessage(restored), err
}

// collectFloats adds to floats every float64 in v that encoding/json would encode.
func collectFloats(v reflect.Value, floats map[float64]bool) {
	if !v.IsValid() || v.Type().Implements(reflect.TypeFor[json.Marshaler]()) {
		return
	}
	switch v.Kind() {
	case reflect.Float64:
		floats[v.Float()] = true
	case reflect.Pointer, reflect.Interface:
		collectFloats(v.Elem(), floats)
	case reflect.Map, reflect.Slice, reflect.Array:
		for _, element := range v.Seq2() {
			collectFloats(element, floats)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" {
				collectFloats(v.Field(i), floats)
			}
		}
	}
}
