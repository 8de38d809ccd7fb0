package folder

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
)

// A textFolder is a folder named "manual" that a test imports into the collection "texts".
type textFolder struct {
	t *testing.T
	Import
}

func newTextFolder(t *testing.T, c *client.Client) *textFolder {
	t.Helper()
	f := &textFolder{t, Import{Client: c, Into: "doc/texts", Folder: filepath.Join(t.TempDir(), "manual")}}
	f.must(os.Mkdir(f.Folder, 0o700))
	return f
}

func (f *textFolder) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *textFolder) path(id string) string { return filepath.Join(f.Folder, id) }

func (f *textFolder) write(id, content string) {
	f.t.Helper()
	f.must(os.MkdirAll(filepath.Dir(f.path(id)), 0o700))
	f.must(os.WriteFile(f.path(id), []byte(content), 0o600))
}

func (f *textFolder) put(id string, doc any, options ...client.PutOption) {
	f.t.Helper()
	_, err := f.Client.Documents("texts").Put(f.t.Context(), id, doc, options...)
	f.must(err)
}

// expect runs the import, and checks its result and that its report contains the messages.
func (f *textFolder) expect(want Result, messages ...string) {
	f.t.Helper()
	var report strings.Builder
	f.Report = &report
	got, err := f.Run(f.t.Context())
	if got != want || (err != nil) != (want.Failed > 0 || want == Result{}) {
		f.t.Fatalf("%+v, want %+v: %v\n%s", got, want, err, &report)
	}
	fmt.Fprintln(&report, err)
	for _, message := range messages {
		if !strings.Contains(report.String(), message) {
			f.t.Errorf("the report lacks %q:\n%s", message, &report)
		}
	}
}

// expectDocuments checks the JSON of all documents.
func (f *textFolder) expectDocuments(want map[string]string) {
	f.t.Helper()
	got := map[string]string{}
	for document, err := range f.Client.Documents("texts").Find(f.t.Context(), nil) {
		f.must(err)
		got[document.ID] = string(document.Doc)
	}
	if !maps.Equal(got, want) {
		f.t.Errorf("the documents are\n%q, want\n%q", got, want)
	}
}

func TestFolder(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	f.write("guides/pumps.MD", "\uFEFF# Pumps\r\nRinse.")
	f.write("old.md/empty.Txt", "")
	for _, id := range []string{".hidden.md", ".git/a.md", "guides/.drafts/a.md", "picture.png", "md"} {
		f.write(id, "skipped")
	}
	f.must(os.Symlink(f.path("guides"), f.path("linked")))
	f.must(os.Symlink(f.path("guides/pumps.MD"), f.path("linked.md")))
	f.expect(Result{Written: 2})
	f.expectDocuments(map[string]string{
		"guides/pumps.MD":  `{"title":"Pumps","source":"manual","text":"# Pumps\nRinse."}`,
		"old.md/empty.Txt": `{"title":"empty","source":"manual","text":""}`,
	})

	offset := f.Client.Offset()
	f.Folder += "/."
	f.expect(Result{Unchanged: 2})
	if f.Client.Offset() != offset {
		t.Error("an unchanged folder has caused a write")
	}

	f.put("guides/pumps.MD", map[string]any{"source": "manual", "stars": 5}, client.TTL(time.Hour))
	f.must(os.RemoveAll(f.path("old.md")))
	f.expect(Result{Written: 1})
	if document, err := f.Client.Documents("texts").Get(t.Context(), "guides/pumps.MD"); document.Expires.IsZero() {
		t.Errorf("the expiry is lost: %v", err)
	}
	f.put("other.md", map[string]any{"source": "other"})
	f.put("note-1", map[string]any{"source": "manual"})
	f.Prune = true
	f.expect(Result{Unchanged: 1, Deleted: 1}, "old.md/empty.Txt: deleted")
	f.expectDocuments(map[string]string{
		"guides/pumps.MD": `{"source":"manual","stars":5,"title":"Pumps","text":"# Pumps\nRinse."}`,
		"other.md":        `{"source":"other"}`,
		"note-1":          `{"source":"manual"}`,
	})
}

func TestFolderStoresAllKindsOfTexts(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	for _, id := range []string{"a.mdx", "b.MARKDOWN", "c.rst"} {
		f.write(id, "A\n=")
	}
	f.expect(Result{Written: 3})
	f.must(os.Remove(f.path("a.mdx")))
	f.Prune = true
	f.expect(Result{Unchanged: 2, Deleted: 1})
	const document = `{"title":"A","source":"manual","text":"A\n="}`
	f.expectDocuments(map[string]string{"b.MARKDOWN": document, "c.rst": document})
}

func TestFolderKeepsWhatIsExcluded(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	for _, id := range []string{"a.md", "gone.md", "drafts/a.md", "drafts/gone.md", "b/drafts/a.md", "b/notes.md"} {
		f.write(id, "A")
	}
	f.expect(Result{Written: 6})
	f.must(os.Remove(f.path("gone.md")))
	f.must(os.Remove(f.path("drafts/gone.md")))
	f.write("b/notes.md", "B")
	f.write("b/node_modules/c/binary.md", "\x00")
	f.Prune, f.Exclude = true, []string{"node_modules", "./drafts/", "notes.md", "manual/b"}
	f.expect(Result{Unchanged: 2, Deleted: 1}, "\ngone.md: deleted", `--exclude "manual/b" matches nothing`,
		"kept 3 documents of files that are excluded or behind a link, such as b/notes.md")
	f.Exclude = []string{f.path("drafts")}
	f.expect(Result{}, `write "./drafts" instead`)
	f.Exclude = []string{"*"}
	f.expect(Result{}, "nothing was changed")
}

func TestFolderKeepsWhatIsBehindLinks(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	for _, id := range []string{"a.md", "b.md", "guides/deep/a.md", "guides-old/a.md", "unmounted/a.md"} {
		f.write(id, "A")
	}
	f.expect(Result{Written: 5})
	elsewhere := t.TempDir()
	for _, id := range []string{"b.md", "guides", "unmounted"} {
		f.must(os.Rename(f.path(id), filepath.Join(elsewhere, id)))
		f.must(os.Symlink(filepath.Join(elsewhere, id), f.path(id)))
	}
	f.must(os.RemoveAll(filepath.Join(elsewhere, "unmounted")))
	f.must(os.RemoveAll(f.path("guides-old")))
	f.Prune = true
	f.expect(Result{Unchanged: 1, Deleted: 1}, "guides-old/a.md: deleted", "kept 3 documents",
		"skipped the link b.md\n", "skipped the link guides\n", "skipped the link unmounted\n")
}

func TestFolderThatIsALink(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	f.write("a.md", "A")
	link := filepath.Join(t.TempDir(), ".current")
	f.must(os.Symlink(f.Folder, link))
	f.Folder = link
	f.expect(Result{Written: 1})
	f.expectDocuments(map[string]string{"a.md": `{"title":"a","source":".current","text":"A"}`})
}

func TestFolderRejectsFiles(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	long := strings.Repeat("n", 130) + ".md"
	for _, id := range []string{"a.md", "foreign.md", "large.md", "list.md", "huge.md", long, "plain.md", "z.md"} {
		f.write(id, "text")
	}
	f.write("large.md", strings.Repeat("text ", 1<<18))
	f.must(os.Truncate(f.path("huge.md"), maxTextFileBytes+1))
	f.put("foreign.md", map[string]any{"source": "other"})
	f.put("plain.md", map[string]any{"text": "text"})
	f.put("list.md", []int{1})
	f.put("large.md", map[string]any{"source": "manual"})
	f.put("gone.md", map[string]any{"source": "manual"})
	f.Prune = true
	f.expect(Result{Written: 2, Deleted: 1, Failed: 6},
		`foreign.md: the id is in use by a document of the source "other"`,
		"plain.md: the id is in use by a document without a source",
		"list.md: the id is in use by a document without a source",
		"large.md: body too large", long+": ", "MAX_ID_LEN", "huge.md: the file has more than 64 MiB")
	f.expectDocuments(map[string]string{
		"a.md": `{"title":"a","source":"manual","text":"text"}`, "z.md": `{"title":"z","source":"manual","text":"text"}`,
		"foreign.md": `{"source":"other"}`, "plain.md": `{"text":"text"}`, "list.md": `[1]`, "large.md": `{"source":"manual"}`,
	})
}

func TestFolderIsNotPrunedInDoubt(t *testing.T) {
	t.Parallel()
	f := newTextFolder(t, start(t))
	f.Prune = true
	f.put("gone.md", map[string]any{"source": "manual"})
	f.write("picture.png", "")
	f.expect(Result{}, "found no .md, .mdx, .markdown, .rst or .txt file")
	f.write("a.md", "A")
	f.write("b.md", "A\xf1o")
	f.expect(Result{Written: 1, Failed: 1}, "b.md: the text is not UTF-8", "--prune has deleted nothing")
	f.Encoding = "windows-1252"
	// Not even root can read a folder whose path is too long.
	root, err := os.OpenRoot(f.Folder)
	f.must(err)
	defer root.Close()
	f.must(root.MkdirAll("deep/"+strings.Repeat(strings.Repeat("d", 250)+"/", 17), 0o700))
	f.expect(Result{Written: 1, Unchanged: 1, Failed: 1}, "deep/", "--prune has deleted nothing")
	f.must(root.RemoveAll("deep"))
	f.expect(Result{Unchanged: 2, Deleted: 1})
}

// beforeCommit calls a function before each transaction is sent.
type beforeCommit func()

func (before beforeCommit) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/tx" {
		before()
	}
	return http.DefaultTransport.RoundTrip(r)
}

// watchCommits gives the import a client that calls before ahead of each transaction.
func (f *textFolder) watchCommits(cluster *clienttest.Cluster, before func()) {
	f.t.Helper()
	c, err := client.Open(client.Config{Endpoints: cluster.URLs(), HTTP: &http.Client{Transport: beforeCommit(before)}})
	f.must(err)
	f.t.Cleanup(c.Close)
	f.Client = c
}

func TestFolderBesideOtherWriters(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	f, other := newTextFolder(t, cluster.Client()), newTextFolder(t, cluster.Client())
	for _, id := range []string{"edited.md", "moved.md", "removed.md", "gone.md", "kept.md"} {
		f.put(id, map[string]any{"source": "manual"})
	}
	for _, id := range []string{"edited.md", "moved.md", "removed.md", "taken.md"} {
		f.write(id, "A")
	}
	interfered := false
	f.watchCommits(cluster, func() {
		if interfered {
			return
		}
		interfered = true
		other.put("edited.md", map[string]any{"source": "manual", "stars": 5})
		for _, id := range []string{"moved.md", "taken.md", "kept.md"} {
			other.put(id, map[string]any{"source": "other"})
		}
		_, err := other.Client.Documents("texts").DeleteMatching(t.Context(),
			client.Filter{"$id": client.Filter{"$in": []string{"removed.md", "gone.md"}}})
		other.must(err)
	})
	f.Prune = true
	f.expect(Result{Written: 2, Failed: 3}, "moved.md: the id is in use", "taken.md: the id is in use",
		"kept.md: the document was not deleted: it has changed")
	f.expectDocuments(map[string]string{
		"edited.md":  `{"source":"manual","stars":5,"title":"edited","text":"A"}`,
		"removed.md": `{"title":"removed","source":"manual","text":"A"}`,
		"moved.md":   `{"source":"other"}`, "taken.md": `{"source":"other"}`, "kept.md": `{"source":"other"}`,
	})
}

func TestFolderIsWrittenInBatches(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	f, commits := newTextFolder(t, nil), 0
	f.watchCommits(cluster, func() { commits++ })
	const files = 2*bulk.BatchRows + 1
	for i := range files {
		f.write(fmt.Sprintf("many/%d.md", i), "text")
	}
	f.expect(Result{Written: files})
	f.expect(Result{Unchanged: files})
	f.must(os.RemoveAll(f.path("many")))
	f.write("a.md", "text")
	f.Prune = true
	f.expect(Result{Written: 1, Deleted: files})
	if want := 3 + 1 + 3; commits != want {
		t.Errorf("%d transactions, want %d", commits, want)
	}
}

func start(t *testing.T) *client.Client {
	t.Helper()
	return clienttest.Start(t, 1).Client()
}
