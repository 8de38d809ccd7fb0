package bulk

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// fileErrors are row errors that usually affect every row of a file. Each is printed in full only once.
var fileErrors = []error{row.ErrNoID, errNoVector, errNamedVectors}

// maxRanges is the maximum number of line ranges that are listed for a repeated error.
const maxRanges = 20

// repeats records, for each of fileErrors, the lines that were rejected with that error.
type repeats map[error]*rejectedLines

type rejectedLines struct {
	first  int
	ranges [][2]int // the inclusive ranges of rejected lines after the first
	more   bool
}

// add records that the given line was rejected with err. It reports whether err is one of fileErrors and
// has occurred before, in which case it need not be printed again.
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

// report prints, for each repeated error, the lines on which it recurred.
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
