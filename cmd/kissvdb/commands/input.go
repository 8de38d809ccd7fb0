package commands

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
)

// read returns an argument, or the standard input if it is "-".
func (s *Session) read(name, argument string) ([]byte, error) {
	text := []byte(argument)
	if argument == "-" {
		var err error
		if text, err = io.ReadAll(s.Stdin); err != nil {
			return nil, fmt.Errorf("standard input: %w", err)
		}
	}
	if !utf8.Valid(text) { // it would be changed on its way
		return nil, &ArgumentError{name, "is not UTF-8: encode other data as base64, for example"}
	}
	return text, nil
}

// withoutMark removes the byte order mark that some editors write.
func withoutMark(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

// json returns an argument that must be JSON.
func (s *Session) json(name, argument string) (json.RawMessage, error) {
	text, err := s.read(name, argument)
	if err != nil {
		return nil, err
	}
	text = withoutMark(text)
	if reason := notJSON(text); reason != "" {
		return nil, &ArgumentError{name, reason}
	}
	return text, nil
}

// value returns an argument that is JSON, or a text that needs no quotes.
func (s *Session) value(name, argument string, isText bool) (any, error) {
	text, err := s.read(name, argument)
	if err != nil {
		return nil, err
	}
	if isText {
		return string(text), nil
	}
	text = withoutMark(text)
	reason := notJSON(text)
	if reason == "" {
		return json.RawMessage(text), nil
	}
	if trimmed := bytes.TrimSpace(text); len(trimmed) > 0 && strings.IndexByte(`{["`, trimmed[0]) >= 0 {
		return nil, &ArgumentError{name, reason + "; --text writes it as a text"}
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r"), nil
}

// notJSON returns why a text is not a JSON value, or nothing if it is one.
func notJSON(text []byte) string {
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

// decode decodes an argument that must be JSON of a certain shape. Numbers stay as they
// are.
func (s *Session) decode(name, argument, shape string, into any) error {
	text, err := s.json(name, argument)
	if err != nil {
		return err
	}
	if _, err := jsontext.NewDecoder(bytes.NewReader(text)).ReadValue(); errors.Is(err, jsontext.ErrDuplicateName) {
		return &ArgumentError{name, "has a name twice in one object"} // encoding/json would drop a condition
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return &ArgumentError{name, "is not " + shape}
	}
	return nil
}

// filter returns a filter; nil = none is given.
func (s *Session) filter(name, argument string) (filter client.Filter, err error) {
	if argument == "" {
		return nil, nil
	}
	err = s.decode(name, argument, `a filter such as {"city":"Oslo"}`, &filter)
	return filter, err
}
