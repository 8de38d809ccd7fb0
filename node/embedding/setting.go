package embedding

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The defaults of a Setting.
const (
	DefaultPassageBytes = 1000
	DefaultMaxPassages  = 2000
)

// The limits of a Setting.
const (
	minPassageBytes = 16
	maxPassageBytes = 64 << 10
	maxMaxPassages  = 100_000
	maxFields       = 32
	maxNameBytes    = 256 // the length of a path, and of the model's name
	maxPrefixBytes  = 1 << 10
)

// Setting says how a collection of documents is embedded.
type Setting struct {
	Model        string   `json:"model"`
	Fields       []string `json:"fields"`
	FilterFields []string `json:"filter_fields,omitempty"`
	// TitleField, unless it is empty, is the path of a text whose beginning precedes each passage.
	TitleField string `json:"title_field,omitzero"`
	// Dimensions is requested from the provider, unless it is zero.
	Dimensions     int    `json:"dimensions,omitzero"`
	PassageBytes   int    `json:"passage_bytes"`
	MaxPassages    int    `json:"max_passages"`
	PassagePrefix  string `json:"passage_prefix,omitzero"`
	QuestionPrefix string `json:"question_prefix,omitzero"`
}

func (s *Setting) validate() error {
	return cmp.Or(
		checkRange("the length of model", len(s.Model), 1, maxNameBytes),
		checkPaths("fields", s.Fields, 1),
		checkPaths("filter_fields", s.FilterFields, 0),
		s.checkTitleField(),
		checkRange("dimensions", s.Dimensions, 0, record.MaxDim),
		checkRange("passage_bytes", s.PassageBytes, minPassageBytes, maxPassageBytes),
		checkRange("max_passages", s.MaxPassages, 1, maxMaxPassages),
		checkRange("the length of passage_prefix", len(s.PassagePrefix), 0, maxPrefixBytes),
		checkRange("the length of question_prefix", len(s.QuestionPrefix), 0, maxPrefixBytes),
	)
}

func (s *Setting) checkTitleField() error {
	if s.TitleField == "" {
		return nil
	}
	return checkPaths("title_field", []string{s.TitleField}, 1)
}

// embeds reports whether field is one of the fields with texts.
func (s *Setting) embeds(field string) bool { return slices.Contains(s.Fields, field) }

func (s *Setting) equal(other *Setting) bool { return bytes.Equal(encode(s), encode(other)) }

func checkRange(what string, value, low, high int) error {
	if value < low || value > high {
		return invalid("%s is %d, but must be from %d to %d", what, value, low, high)
	}
	return nil
}

func checkPaths(member string, paths []string, atLeast int) error {
	if err := checkRange("the number of "+member, len(paths), atLeast, maxFields); err != nil {
		return err
	}
	for i, path := range paths {
		switch {
		case path == "" || strings.HasPrefix(path, "$"):
			return invalid("%s has %.60q, which is not the path of a field", member, path)
		case len(path) > maxNameBytes:
			return invalid("%s has a path of %d bytes, but at most %d are allowed", member, len(path), maxNameBytes)
		case slices.Contains(paths[:i], path):
			return invalid("%s has %q twice", member, path)
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidArgument, format, args...)
}
