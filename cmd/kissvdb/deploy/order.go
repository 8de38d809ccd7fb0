package deploy

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// sortFolder puts the migrations into the order in which their tool runs them. journal lists the tags of Drizzle's
// journal. In a folder that mixes the layouts of several tools, the numbers decide between the layouts.
func sortFolder(files []*source, journal []string) {
	slices.SortFunc(files, compareNumerically)
	sortAmong(files, hasBase(nestedName), func(a, b *source) int {
		return collate(path.Dir(a.name), path.Dir(b.name))
	})
	sortAmong(files, hasBase(upFileName), func(a, b *source) int {
		return strings.Compare(dieselVersion(a), dieselVersion(b))
	})
	entry := func(file *source) int { return slices.Index(journal, file.tag()) }
	isListed := func(file *source) bool { return entry(file) >= 0 }
	sortAmong(files, isListed, func(a, b *source) int { return cmp.Compare(entry(a), entry(b)) })
}

// sortAmong sorts the selected files, and leaves the other files in their places.
func sortAmong(files []*source, selects func(*source) bool, compare func(a, b *source) int) {
	var places []int
	var selected []*source
	for i, file := range files {
		if selects(file) {
			places = append(places, i)
			selected = append(selected, file)
		}
	}
	slices.SortStableFunc(selected, compare)
	for i, file := range selected {
		files[places[i]] = file
	}
}

// hasBase returns a test for the files NAME/base.
func hasBase(base string) func(*source) bool {
	return func(file *source) bool { return strings.HasSuffix(file.name, "/"+base) }
}

// numberPrefix matches the number of a migration, such as 0007, V1.2 or 2024-05-01-120000.
var numberPrefix = regexp.MustCompile(`^[UuVv]?(\d+([-_.]\d+)*)`)

// number returns the parts of the number with which a name begins, or nil if there is none.
func number(name string) []string {
	match := numberPrefix.FindStringSubmatch(name)
	if match == nil {
		return nil
	}
	return strings.FieldsFunc(match[1], func(r rune) bool { return r < '0' || r > '9' })
}

// compareNumerically orders migrations by their numbers, and then by their names. Those without a number come last.
func compareNumerically(a, b *source) int {
	first, second := number(a.name), number(b.name)
	order := slices.CompareFunc(first, second, func(x, y string) int {
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
	})
	if first == nil || second == nil {
		order = -order
	}
	return cmp.Or(order, strings.Compare(a.name, b.name))
}

// punctuation lists the ASCII characters that Unicode's collation puts before the digits, in their order.
const punctuation = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$"

// collate compares two names as text. For ASCII, the result equals JavaScript's localeCompare, which Prisma and Drizzle
// use: punctuation precedes digits, and lower case precedes upper case only if nothing else differs.
func collate(a, b string) int {
	weight := func(r rune) int {
		if i := strings.IndexRune(punctuation, r); i >= 0 {
			return i - len(punctuation)
		}
		return int(unicode.ToLower(r))
	}
	order := slices.CompareFunc([]rune(a), []rune(b), func(x, y rune) int { return cmp.Compare(weight(x), weight(y)) })
	return cmp.Or(order, strings.Compare(b, a))
}

// dieselVersion returns the text by which Diesel sorts a migration.
func dieselVersion(file *source) string {
	version, _, _ := strings.Cut(path.Dir(file.name), "_")
	return strings.ReplaceAll(version, "-", "")
}
