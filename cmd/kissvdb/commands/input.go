package commands

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// read returns the text of an argument, or of standard input if the argument is "-".
func (s *Session) read(name, argument string) ([]byte, error) {
	text := []byte(argument)
	if argument == "-" {
		var err error
		if text, err = io.ReadAll(s.Stdin); err != nil {
			return nil, fmt.Errorf("standard input: %w", err)
		}
	}
	// Refuse invalid UTF-8, because encoding the text as JSON would silently replace the invalid bytes.
	if !utf8.Valid(text) {
		return nil, usage.Invalid(name, "is not UTF-8: encode other data as base64, for example")
	}
	return text, nil
}

// trimBOM removes the byte order mark that some editors write.
func trimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

// json returns an argument that must be JSON.
func (s *Session) json(name, argument string) (json.RawMessage, error) {
	text, err := s.read(name, argument)
	if err != nil {
		return nil, err
	}
	text = trimBOM(text)
	if reason := jsonProblem(text); reason != "" {
		return nil, usage.Invalid(name, reason)
	}
	return text, nil
}

// value returns an argument as JSON if it is valid JSON, and otherwise as a string. Invalid JSON that
// begins with a brace, bracket or double quote is an error. isText forces a string.
func (s *Session) value(name, argument string, isText bool) (any, error) {
	text, err := s.read(name, argument)
	if err != nil {
		return nil, err
	}
	if isText {
		return string(text), nil
	}
	text = trimBOM(text)
	reason := jsonProblem(text)
	if reason == "" {
		return json.RawMessage(text), nil
	}
	if trimmed := bytes.TrimSpace(text); len(trimmed) > 0 && strings.IndexByte(`{["`, trimmed[0]) >= 0 {
		return nil, usage.Invalid(name, reason+"; --text writes it as a text")
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r"), nil
}

// jsonProblem returns why text is not a JSON value, or "" if it is one.
func jsonProblem(text []byte) string {
	var value json.RawMessage
	err := json.Unmarshal(text, &value)
	if err == nil {
		return ""
	}
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) && int(syntax.Offset) < len(text) {
		return fmt.Sprintf("is not JSON at byte %d: %v", syntax.Offset, err)
	}
	return fmt.Sprintf("is not JSON: %v", err)
}

// decode unmarshals a JSON argument without rounding numbers. shape describes the
// expected value for the error message.
func (s *Session) decode(name, argument, shape string, into any) error {
	text, err := s.json(name, argument)
	if err != nil {
		return err
	}
	switch _, err := jsontext.NewDecoder(bytes.NewReader(text)).ReadValue(); {
	case errors.Is(err, jsontext.ErrDuplicateName):
		// encoding/json would keep only the last duplicate, and so silently drop a condition of a filter.
		return usage.Invalid(name, "has a name twice in one object")
	case err != nil:
		// The syntax is right, so a string is wrong. encoding/json would silently replace some of its characters.
		return usage.Invalid(name, "has a string with invalid UTF-8, or with half of a surrogate pair")
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return usage.Invalid(name, "is not "+shape)
	}
	return nil
}

// filter parses a filter argument. It returns nil if the argument is empty.
func (s *Session) filter(name, argument string) (filter client.Filter, err error) {
	if argument == "" {
		return nil, nil
	}
	err = s.decode(name, argument, `a filter such as {"city":"Oslo"}`, &filter)
	return filter, err
}

// SortFields is the comma-separated value of --sort. It has its own decoder because kong's decoder for
// lists would mistake the "-age" in "name,-age" for a flag.
type SortFields []string

// Decode implements kong.MapperValue.
func (s *SortFields) Decode(ctx *kong.DecodeContext) error {
	var list string
	if err := ctx.Scan.PopValueInto("fields", &list); err != nil {
		return err
	}
	*s = append(*s, kong.SplitEscaped(list, ',')...)
	return nil
}
