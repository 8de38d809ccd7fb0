package folder

import (
	"path"
	"path/filepath"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// An exclusion is a pattern of --exclude. Without a slash, it matches a name at any depth. Otherwise, it matches a
// path relative to the folder, in which ** stands for any number of folders. A slash at its end is ignored.
// A name with brackets, such as [id].md, also matches itself.
type exclusion struct {
	typed    string
	elements []string // a pattern of path.Match for each element of a path, or **
	used     bool     // whether it has matched anything
}

// exclusions holds all patterns of an import.
type exclusions []*exclusion

func parseExclusions(patterns []string) (exclusions, error) {
	var all exclusions
	for _, typed := range patterns {
		pattern := strings.TrimRight(filepath.ToSlash(typed), "/")
		if !strings.Contains(pattern, "/") && pattern != "" && pattern != ".." {
			pattern = "**/" + pattern
		}
		pattern = path.Clean(strings.TrimLeft(pattern, "/"))
		// The shell negates a class of characters with an exclamation mark.
		elements := strings.Split(strings.ReplaceAll(pattern, "[!", "[^"), "/")
		if path.Clean(typed) == "." || elements[0] == "." || elements[0] == ".." {
			return nil, usage.Invalidf("--exclude", "must be a name or a path within the folder, which %q is not", typed)
		}
		for _, element := range elements {
			if _, err := path.Match(element, ""); err != nil {
				return nil, usage.Invalidf("--exclude", "%q is not a valid pattern; write [[] for a plain [", typed)
			}
		}
		all = append(all, &exclusion{typed: typed, elements: elements})
	}
	return all, nil
}

// checkUnused refuses a pattern that has matched nothing because it is a path from the working directory, as a shell
// completes it. The import would store the files that it names, and a corrected import would not prune them.
func (all exclusions) checkUnused(folder string) error {
	root, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	for _, e := range all {
		absolute, _ := filepath.Abs(e.typed) // Without a working directory, it is empty and names nothing.
		relative, _ := filepath.Rel(root, absolute)
		if e.used || !filepath.IsLocal(relative) || relative == "." || relative == filepath.Clean(e.typed) {
			continue
		}
		if named, _ := filepath.Glob(absolute); len(named) > 0 {
			return usage.Invalidf("--exclude", "takes a path relative to the folder, so write %q instead of %q",
				"./"+filepath.ToSlash(relative), e.typed)
		}
	}
	return nil
}

// match reports whether the relative path id, or a folder above it, is excluded. It marks the patterns that match.
func (all exclusions) match(id string) bool {
	names := strings.Split(id, "/")
	excluded := false
	for _, e := range all {
		if matchesStart(e.elements, names) {
			e.used, excluded = true, true
		}
	}
	return excluded
}

// matchesStart reports whether the elements of a pattern match the first names of a path.
func matchesStart(elements, names []string) bool {
	switch {
	case len(elements) == 0:
		return true
	case len(names) == 0:
		return false
	case elements[0] == "**":
		return matchesStart(elements[1:], names) || matchesStart(elements, names[1:])
	}
	matched, _ := path.Match(elements[0], names[0]) // parseExclusions has checked the pattern.
	matched = matched || elements[0] == names[0]
	return matched && matchesStart(elements[1:], names[1:])
}
