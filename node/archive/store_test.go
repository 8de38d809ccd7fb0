package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestListOfChangingFolder checks that a listing skips no entries after a file that has disappeared. A
// running cluster renames and removes files while a restore lists them.
func TestListOfChangingFolder(t *testing.T) {
	f := directory(t.TempDir())
	all := []string{"log/a", "log/b", "log/c"}
	for _, name := range all {
		if err := f.put(t.Context(), name, []byte(name)); err != nil {
			t.Fatal(err)
		}
	}
	var listed []string
	err := f.list(t.Context(), "log/", func(name string, _ int64) error {
		if listed = append(listed, name); name == "log/a" {
			return f.remove(t.Context(), "log/b")
		}
		return nil
	})
	if err != nil || !slices.Equal(listed, all) {
		t.Errorf("listed %q, %v", listed, err)
	}
}

// TestFolderOnAVolume uses a target that is a symbolic link to the root of a file system.
func TestFolderOnAVolume(t *testing.T) {
	t.Parallel()
	volume, to := t.TempDir(), Target{Name: filepath.Join(t.TempDir(), "backups")}
	if err := errors.Join(os.Symlink(volume, to.Name), directory(volume).put(t.Context(), "lost+found/#12", nil)); err != nil {
		t.Fatal(err)
	}
	add(t, to, backup(1, noise(1000)))
	add(t, to, backup(2, noise(1000)))
	if _, freed, err := Prune(t.Context(), to, Retention{Newest: 1}); err != nil || freed < 1000 {
		t.Errorf("%d bytes freed, %v", freed, err)
	}
}

func TestFolderWithShortName(t *testing.T) {
	for _, name := range []string{".", "b", "b/", "b/../c/d/"} {
		t.Chdir(t.TempDir())
		add(t, Target{Name: name}, backup(1, []byte("all")))
		if got := contents(t, Target{Name: name}); len(got) != 1 || string(got[0]) != "all" {
			t.Errorf("%s has %q", name, got)
		}
	}
}

// TestPruneWithLinkedChunks checks that a prune keeps the chunks behind a symbolic link, and leaves unrelated
// files and links alone.
func TestPruneWithLinkedChunks(t *testing.T) {
	t.Parallel()
	to, content := Target{Name: t.TempDir()}, noise(1000)
	add(t, to, backup(1, content))
	link := filepath.Dir(filepath.Join(to.Name, chunkName(sumOf(content), "")))
	moved := filepath.Join(t.TempDir(), "moved")
	unrelated := filepath.Join(moved, filepath.Base(link)+"-notes.tmp")
	if err := os.Symlink("absent", filepath.Join(to.Name, backupsPrefix, "latest")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Rename(link, moved), os.Symlink(moved, link), os.WriteFile(unrelated, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	_, _, pruneErr := Prune(t.Context(), to, Retention{Newest: 1})
	_, statErr := os.Stat(unrelated)
	if err := errors.Join(pruneErr, statErr, create(t, to).Verify(t.Context())); err != nil {
		t.Error(err)
	}
}
