//go:build linux

package disk

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestImages replaces a file without syncing its content first, and checks what could remain before each step.
func TestImages(t *testing.T) {
	d := open(t)
	in := func(name string) string { return filepath.Join(d.Path(), name) }
	write(t, in("a"), "old", true)
	var steps []Step
	var images []*Image
	d.Observe(func(next Step, capture func() (*Image, error)) {
		image, err := capture()
		if err != nil {
			t.Error(err)
		}
		steps, images = append(steps, next), append(images, image)
	})
	write(t, in("b"), "new", false)
	must(t, os.Rename(in("b"), in("a")), os.Link(in("a"), in("c")))
	syncDir(t, d.Path())
	must(t, os.Remove(in("c")))
	d.Observe(nil)

	files := func(write func(dir string) error) string {
		dir := t.TempDir()
		must(t, write(dir))
		return strings.Join([]string{read(t, dir+"/a"), read(t, dir+"/b"), read(t, dir+"/c")}, ",")
	}
	var got []string
	for i, image := range images {
		got = append(got, steps[i].String()+": all "+files(image.WriteAll)+" synced "+files(image.WriteSynced))
	}
	want := []string{
		"create b: all old,-,- synced old,-,-",
		"rename b: all old,new,- synced old,-,-",
		"link c: all new,-,- synced old,-,-",
		"sync .: all new,-,new synced old,-,-",
		"remove c: all new,-,new synced ,-,",
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the images hold\n%q, want\n%q", got, want)
	}
	r, seen := rand.New(rand.NewPCG(1, 1)), map[string]bool{}
	for range 200 {
		seen[files(func(dir string) error { return images[3].WriteCut(dir, r) })] = true
	}
	for _, outcome := range []string{"old,-,-", "old,new,-", ",-,-", "new,-,new"} {
		if !seen[outcome] {
			t.Errorf("no power cut before the sync has left %q; the outcomes are %v", outcome, seen)
		}
	}
}
