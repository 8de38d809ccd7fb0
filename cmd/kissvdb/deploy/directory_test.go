package deploy

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

func TestRead(t *testing.T) {
	dir := writeFiles(t, files{
		first: "", "migrations/._1.sql": "\x00", "migrations/README.md": "", "public/index.html": "",
		"schema.sql": "", "migrations/2.SQL": "", "migrations/3.sql.txt": "", "statement/app.sql": "", "migrations/4/up.sql": "",
	})
	d, err := Read(dir, "")
	must(t, err)
	ignored := strings.ReplaceAll(strings.Join(d.Ignored, " "), dir+"/", "")
	if len(d.migrations) != 1 || ignored != "schema.sql migrations/2.SQL migrations/3.sql.txt statement/app.sql migrations/4/up.sql" {
		t.Errorf("there are %d migrations, and these files are ignored: %s", len(d.migrations), ignored)
	}
	if _, err := Read(dir+"/mistyped", ""); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
}

const trickyHeaders = `-- It's a preamble.
--name:a
SELECT '
-- name: quoted
';
/*
-- name: disabled
DELETE FROM t;
*/
  -- Name : b
SELECT x -- name: the user's name
FROM t`

func TestHeaders(t *testing.T) {
	d, err := Read(writeFiles(t, files{app: trickyHeaders}), "")
	must(t, err)
	texts := d.sets["app"]
	if names := sortedKeys(texts); !slices.Equal(names, []string{"a", "b"}) || texts["a"].writes {
		t.Errorf("the names are %q, and a is %+v", names, texts["a"])
	}
}

// FuzzParse checks that each statement has the line on which it begins, and that a node would split a stored text into
// the statements that were compiled.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", notes, notesTexts, trickyHeaders, family, shop + rebuildP, "-- Down\nDROP TABLE t;\n-- migrate:down\nx", "\ufeffBEGIN;\r\n;END"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		file, err := newSource("", "a.sql", content)
		if err != nil {
			return
		}
		m, err := parseMigration(file)
		if err == nil {
			for _, table := range trace(nil, nil, []*migration{m}).tables {
				table.survivor()
			}
			err = reviewDownMarkers(&review{}, file, m.text)
		}
		if err != nil && !strings.HasPrefix(err.Error(), "a.sql:") {
			t.Errorf("the error has no position: %v", err)
		}
		lines := strings.Split(file.text, "\n")
		texts, _ := parseSet("a", file)
		for text := range maps.Values(texts) {
			stored, err := syntax.Split(text.sql)
			if err != nil || len(stored) != len(text.statements) {
				t.Fatalf("%q has %d statements, want %d: %v", text.sql, len(stored), len(text.statements), err)
			}
			for i, s := range text.statements {
				opening, _, _ := strings.Cut(s.sql, "\n")
				if string(stored[i].SQL) != s.sql || !strings.Contains(lines[s.at.line-1], opening) {
					t.Errorf("%q in line %d is stored as %q", s.sql, s.at.line, stored[i].SQL)
				}
			}
		}
	})
}
