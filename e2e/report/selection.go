package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A selection is a line of a script that calls the function selected or thirdparty of .ci/steps.sh.
type selection struct {
	packages  []string // the directories of the packages, relative to the root of the repository
	run, skip pattern
}

// A pattern is the value of -run or -skip, with an expression for each level of a test's name. It is nil without the flag.
type pattern []*regexp.Regexp

const module = "github.com/kissvdb/kissvdb/"

var (
	callExpr    = regexp.MustCompile(`(?m)^[^#\n]*?(?:^|\s)(?:selected|thirdparty) ([^\n#]*)`)
	packageExpr = regexp.MustCompile(`(?:^| )\./([\w/]+)`)
	flagExpr    = regexp.MustCompile(`(?:^| )-(run|skip) (?:'([^']*)'|(\S*))`)
)

// selectionsIn returns the selections of a script. A pattern must stand in single quotes, on the line of its call.
func selectionsIn(script string) ([]selection, error) {
	var found []selection
	for _, call := range callExpr.FindAllStringSubmatch(script, -1) {
		var s selection
		for _, dir := range packageExpr.FindAllStringSubmatch(call[1], -1) {
			s.packages = append(s.packages, dir[1])
		}
		if len(s.packages) == 0 {
			continue
		}
		for _, flag := range flagExpr.FindAllStringSubmatch(call[1], -1) {
			if flag[3] != "" {
				return nil, fmt.Errorf("the pattern %s must stand in single quotes", flag[3])
			}
			p, err := compile(flag[2])
			if err != nil {
				return nil, err
			}
			if flag[1] == "run" {
				s.run = p
			} else {
				s.skip = p
			}
		}
		found = append(found, s)
	}
	return found, nil
}

func compile(text string) (p pattern, err error) {
	for level := range strings.SplitSeq(text, "/") {
		expr, err := regexp.Compile(level)
		if err != nil {
			return nil, err
		}
		p = append(p, expr)
	}
	return p, nil
}

// matches reports whether all levels that both p and the name have match.
func (p pattern) matches(levels []string) bool {
	for i := range min(len(p), len(levels)) {
		if !p[i].MatchString(levels[i]) {
			return false
		}
	}
	return true
}

// selects reports whether s runs the named test of a package with all its subtests.
func (s selection) selects(pkg, test string) bool {
	levels := strings.Split(test, "/")
	return slices.Contains(s.packages, strings.TrimPrefix(pkg, module)) &&
		len(s.run) <= len(levels) && s.run.matches(levels) &&
		(s.skip == nil || !s.skip.matches(levels))
}
