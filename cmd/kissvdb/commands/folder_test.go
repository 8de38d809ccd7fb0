package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// importTexts imports the path into doc/texts on the node at port, and checks the exit code and the standard error.
func importTexts(t *testing.T, port, path string, wantCode int, wantErr string, flags ...string) {
	t.Helper()
	_, stderr, code := runOnce(append([]string{"import", "doc/texts", path, "--port", port}, flags...)...)
	if code != wantCode || stderr != wantErr {
		t.Errorf("import %s %s: exit %d, %q, want %q", path, strings.Join(flags, " "), code, stderr, wantErr)
	}
}

// writeTexts returns a new folder with the given name, which contains the files.
func writeTexts(t *testing.T, folder string, files ...string) string {
	t.Helper()
	tree := fstest.MapFS{}
	for _, name := range files {
		tree[name] = &fstest.MapFile{Data: []byte("text")}
	}
	dir := filepath.Join(t.TempDir(), folder)
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestImportFolderNotesFilesThatAreGone(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	importTexts(t, port, writeTexts(t, "acme", "a.md", "b.md", "c.md"), exitOK, "")
	importTexts(t, port, writeTexts(t, "bolt", "d.md"), exitOK, "")
	dir := writeTexts(t, "acme", "a.md")
	importTexts(t, port, dir, exitOK,
		"note: the folder has no file for 2 documents of the source \"acme\", such as b.md; --prune deletes such documents\n")
	importTexts(t, port, dir, exitOK, "b.md: deleted\nc.md: deleted\n", "--prune")
	importTexts(t, port, dir, exitOK, "")
}

func TestImportFolderNotesOtherFiles(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	dir := writeTexts(t, "acme", "a.md", "b.adoc", "c/d.PNG", "c/e.png", "LICENSE", ".hidden.rst", ".git/config")
	importTexts(t, port, dir, exitOK, "note: skipped 4 files of other types: 2 .png, 1 without an extension, 1 .adoc\n")
}

func TestImportFolderExcludes(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	dir := writeTexts(t, "acme", "a.md", "b,c.png", "d/e.png")
	importTexts(t, port, dir, exitOK, "", "--exclude", "b,c.png", "--exclude", "d/")
	importTexts(t, port, dir, exitUsage,
		"kissvdb: --exclude: \"[d\" is not a valid pattern; write [[] for a plain [\n", "--exclude", "[d")
	file := filepath.Join(dir, "a.md")
	importTexts(t, port, file, exitUsage,
		"kissvdb: --source, --prune, --exclude: are for a folder, which "+file+" is not\n", "--exclude", "d")
}

func TestImportOfOneTextNamesItsFolder(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	file := filepath.Join(writeTexts(t, "acme", "a.md"), "a.md")
	importTexts(t, port, file, exitUsage, "kissvdb: --format: is required, because the name "+file+
		" does not tell the format; to store a text as one document, import its folder\n")
}

func TestImportOfRenamedFolderNamesSource(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	importTexts(t, port, writeTexts(t, "acme", "a.md"), exitOK, "")
	renamed := writeTexts(t, "bolt", "a.md")
	importTexts(t, port, renamed, exitError, "a.md: the id is in use by a document of the source \"acme\"; "+
		"if this is the same folder, pass that name as --source\nkissvdb: failed for 1 path\n")
	importTexts(t, port, renamed, exitOK, "", "--source", "acme")
}
