package folder

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// A listing has the texts below a folder, and what was skipped there.
type listing struct {
	files    []textFile
	others   map[string]int  // the number of other regular files by extension
	links    map[string]bool // the relative paths of the links
	excluded exclusions
}

// listFolder finds the regular text files below folder. It skips links and what is hidden or excluded, although
// folder itself may be any of these. It passes the subfolders that cannot be read to unreadable.
func listFolder(folder string, excluded exclusions, unreadable func(id string, err error)) (*listing, error) {
	root, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return nil, err
	}
	l := &listing{others: map[string]int{}, links: map[string]bool{}, excluded: excluded}
	err = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if name == root {
			return err
		}
		relative, _ := filepath.Rel(root, name) // This cannot fail, because name is below root.
		id := filepath.ToSlash(relative)
		switch skipped := excluded.match(id) || strings.HasPrefix(entry.Name(), "."); {
		case err != nil:
			unreadable(id, err)
		case skipped && entry.IsDir():
			return fs.SkipDir
		case skipped:
		case entry.Type()&(fs.ModeSymlink|fs.ModeIrregular) != 0: // A junction of Windows is irregular.
			l.links[id] = true
		case entry.Type().IsRegular() && formats.IsTextFileID(id):
			l.files = append(l.files, textFile{id, name})
		case entry.Type().IsRegular():
			l.others[strings.ToLower(path.Ext(id))]++
		}
		return nil
	})
	return l, err
}

// hides reports whether a file with this id would not be listed, because it is excluded, a link or behind a link.
func (l *listing) hides(id string) bool {
	for end := len(id); end > 0; end = strings.LastIndexByte(id[:end], '/') {
		if l.links[id[:end]] {
			return true
		}
	}
	return l.excluded.match(id)
}

// noteSkipped reports the other files, the links, and the patterns that have excluded nothing.
func (l *listing) noteSkipped(notes io.Writer) {
	l.noteOthers(notes)
	for _, id := range slices.Sorted(maps.Keys(l.links)) {
		fmt.Fprintf(notes, "note: skipped the link %s\n", results.Printable(id))
	}
	for _, e := range l.excluded {
		if !e.used {
			fmt.Fprintf(notes, "note: --exclude %q matches nothing; it takes one name, or one path relative to the folder\n", e.typed)
		}
	}
}

// noteOthers counts the other files by extension, beginning with the most frequent.
func (l *listing) noteOthers(notes io.Writer) {
	extensions := slices.SortedFunc(maps.Keys(l.others), func(a, b string) int {
		return cmp.Or(cmp.Compare(l.others[b], l.others[a]), cmp.Compare(a, b))
	})
	total := 0
	var counts []string
	for _, extension := range extensions {
		total += l.others[extension]
		counts = append(counts, fmt.Sprintf("%d %s", l.others[extension], cmp.Or(extension, "without an extension")))
	}
	if total > 0 {
		fmt.Fprintf(notes, "note: skipped %s of other types: %s\n",
			results.Count(total, "file"), results.Printable(strings.Join(counts, ", ")))
	}
}
