package transfer

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// fileErrors are the errors of a row that are usually those of the whole file. Each is explained once.
var fileErrors = []error{errNoID, errNoVector, errNamedVectors}

// maxRanges is how many ranges of lines are listed for one of fileErrors.
const maxRanges = 20

// repeats has the lines that one of fileErrors has rejected.
type repeats map[error]*rejectedLines

type rejectedLines struct {
	first  int
	ranges [][2]int // of the later ones
	more   bool
}

// add notes an error, and reports whether it is a repetition.
func (r repeats) add(line int, err error) (repeated bool) {
	i := slices.IndexFunc(fileErrors, func(known error) bool { return errors.Is(err, known) })
	if i < 0 {
		return false
	}
	lines := r[fileErrors[i]]
	if lines == nil {
		r[fileErrors[i]] = &rejectedLines{first: line}
		return false
	}
	switch last := len(lines.ranges) - 1; {
	case last >= 0 && line <= lines.ranges[last][1]+1:
		lines.ranges[last][1] = line
	case len(lines.ranges) < maxRanges:
		lines.ranges = append(lines.ranges, [2]int{line, line})
	default:
		lines.more = true
	}
	return true
}

// report lists the lines of the repetitions.
func (r repeats) report(notes io.Writer, unit string) {
	for _, err := range fileErrors {
		lines := r[err]
		if lines == nil || lines.ranges == nil {
			continue
		}
		var list []string
		for _, span := range lines.ranges {
			text := strconv.Itoa(span[0])
			if span[1] > span[0] {
				text += "-" + strconv.Itoa(span[1])
			}
			list = append(list, text)
		}
		if lines.more {
			list = append(list, "and others")
		}
		fmt.Fprintf(notes, "%s %s: the same as in %[1]s %[3]d\n", unit, strings.Join(list, ", "), lines.first)
	}
}
