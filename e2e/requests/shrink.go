package main

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// counterexample is a sequence of steps and the failure that it causes.
type counterexample struct {
	steps   []grammar.Step
	failure *failure
}

// shrinker holds the smallest counterexample so far.
type shrinker struct {
	counterexample
	ctx context.Context // Shrinking stops when ctx is done.
}

// shrink removes steps, and then parts of steps, as long as the failure stays of the same kind.
func shrink(ctx context.Context, c counterexample, limit time.Duration) counterexample {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s := shrinker{c, ctx}
	s.removeRoutes()
	for before := []grammar.Step(nil); !slices.Equal(before, s.steps); {
		before = s.steps
		s.removeSteps()
		for i := 0; i < len(s.steps); i++ { //nolint:intrange // shorten may remove steps
			s.shorten(i)
		}
	}
	return s.counterexample
}

// try runs steps, and adopts them as the new counterexample if they cause the same kind of failure. It
// reports whether they did.
func (s *shrinker) try(steps []grammar.Step) bool {
	if s.ctx.Err() != nil || slices.Equal(steps, s.steps) {
		return false
	}
	done, err := runIsolated(s.ctx, steps)
	var f *failure
	if !errors.As(err, &f) || f.Kind != s.failure.Kind {
		return false
	}
	s.counterexample = counterexample{steps[:done.Steps], f}
	return true
}

// removeRoutes tries to remove all steps of one data model at a time, because most failures involve only
// one model.
func (s *shrinker) removeRoutes() {
	routes := []string{"/v1/doc", "/v1/sql", "/v1/tx", "/v1/vector", "/v1/state", " GET ", " /v2/", " /v3/"}
	for _, route := range routes {
		s.try(slices.DeleteFunc(slices.Clone(s.steps), func(step grammar.Step) bool {
			return strings.Contains(string(step), route)
		}))
	}
}

// removeSteps tries to remove blocks of consecutive steps, from the end to the start, halving the block
// size in each pass.
func (s *shrinker) removeSteps() {
	for size := len(s.steps) / 2; size > 0; size /= 2 {
		for end := len(s.steps); end > 0; end = min(end-size, len(s.steps)) {
			s.try(slices.Concat(s.steps[:max(end-size, 0)], s.steps[end:]))
		}
	}
}

// shorten tries to replace step i with shorter versions of itself.
func (s *shrinker) shorten(i int) {
	for at := 0; i < len(s.steps) && at < len(s.steps[i]); {
		if !s.shortenAt(i, at) {
			at++
		}
	}
}

func (s *shrinker) shortenAt(i, at int) bool {
	text := string(s.steps[i])
	for _, rest := range reductions(text[:at], text[at:]) {
		steps := slices.Clone(s.steps)
		steps[i] = grammar.Step(text[:at] + rest)
		if s.try(steps) {
			return true
		}
	}
	return false
}

var (
	count  = regexp.MustCompile(`^\d+`)
	header = regexp.MustCompile(`^ @\S+`)
)

// reductions proposes ways to shorten a step at one position. The two arguments are the step's text to the
// left and to the right of that position. Each result is a replacement for the right part. It has a lower
// repetition count, or lacks a header or a list element.
func reductions(before, rest string) []string {
	var shorter []string
	switch {
	case rest == "":
	case before == "" || strings.HasSuffix(before, "«"):
		digits := count.FindString(rest)
		if n, _ := strconv.Atoi(digits); n > 1 {
			shorter = []string{"1" + rest[len(digits):], strconv.Itoa(n/2) + rest[len(digits):]}
		}
	case header.MatchString(rest):
		shorter = []string{header.ReplaceAllString(rest, "")}
	case rest[0] == ',' || rest[0] == ';':
		shorter = []string{rest[1+elementLength(rest[1:], rest[0]):]}
	case strings.HasSuffix(before, "[") || strings.HasSuffix(before, "{"):
		shorter = withoutFirst(rest, ',')
	case strings.HasSuffix(before, `"sql":"`) || strings.HasSuffix(before, "application/sql "):
		shorter = withoutFirst(rest, ';')
	}
	return shorter
}

func withoutFirst(list string, separator byte) []string {
	if n := elementLength(list, separator); n < len(list) && list[n] == separator {
		return []string{list[n+1:]}
	}
	return nil
}

// elementLength returns the length of the first element of a list of JSON values or SQL statements.
func elementLength(list string, separator byte) int {
	depth := 0
	for i, c := range list {
		endsScript := separator == ';' && c == '"' && strings.HasPrefix(list[i:], `","script"`)
		switch {
		case depth == 0 && (c == rune(separator) || endsScript || strings.ContainsRune(")]}»", c)):
			return i
		case strings.ContainsRune("([{«", c):
			depth++
		case strings.ContainsRune(")]}»", c):
			depth--
		}
	}
	return len(list)
}
