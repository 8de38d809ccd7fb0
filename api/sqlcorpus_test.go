package api

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// TestMigrationTools replays the SQL requests of migration tools from testdata/sql, and checks their
// outcomes. The README there describes the file format.
func TestMigrationTools(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/sql/*.sql")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			f := newFixtureOn(t, openSQLNode(t), nil)
			for _, request := range requests(string(text)) {
				f.send(t, request)
			}
		})
	}
}

// requests splits a test file into requests, each of which begins with a directive such as "-- exec". It
// ignores other comments between the requests.
func requests(text string) (all []string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		switch first, _, _ := strings.Cut(paragraph, "\n"); {
		case first == "-- exec", first == "-- together", first == "-- script", strings.HasPrefix(first, "-- query: "), strings.HasPrefix(first, "-- refused: "):
			all = append(all, paragraph)
		case !strings.HasPrefix(first, "-- ") || strings.Contains(paragraph, "\n"):
			all[len(all)-1] += "\n\n" + paragraph
		}
	}
	return all
}

func (f *fixture) send(t *testing.T, request string) {
	t.Helper()
	head, sql, _ := strings.Cut(request, "\n")
	how, want, _ := strings.Cut(strings.TrimPrefix(head, "-- "), ": ")
	path, body := execPath, map[string]any{"sql": sql}
	switch how {
	case "query":
		path, body["rows"] = queryPath, "arrays"
	case "script":
		body["script"] = true
	case "together":
		statements, err := syntax.Split(sql)
		if err != nil {
			t.Fatal(err)
		}
		var list []map[string]any
		for _, s := range statements {
			list = append(list, map[string]any{"sql": string(s.SQL)})
		}
		body = map[string]any{"statements": list}
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	a := f.post(path, string(encoded))
	switch {
	case how == "refused":
		if a.status != 400 || !strings.Contains(a.body, want) {
			t.Errorf("%s\n%d %s", request, a.status, a.body)
		}
	case a.status != 200 || how == "query" && !strings.HasSuffix(a.body, `"rows":`+want+"}"):
		t.Errorf("%s\n%d %s", request, a.status, a.body)
	}
}
