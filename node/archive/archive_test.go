package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// noise returns n random, incompressible bytes.
func noise(n int) []byte { return noiseOf(rand.Uint64(), n) }

// noiseOf returns n incompressible bytes that are determined by seed.
func noiseOf(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte(binary.LittleEndian.AppendUint64(make([]byte, 24), seed))).Read(b) // Read never fails.
	return b
}

// backup returns a backup of these files.
func backup(offset uint64, files ...[]byte) *Backup {
	b := &Backup{Info: Info{Cluster: "0123456789abcdef", Offset: offset}}
	for _, f := range files {
		b.Parts = append(b.Parts, int64(len(f)))
	}
	b.ReadCloser = io.NopCloser(iotest.HalfReader(bytes.NewReader(bytes.Join(files, nil))))
	return b
}

// inEach runs test against a directory, an encrypted directory, and a bucket of an in-process S3 server.
func inEach(t *testing.T, test func(t *testing.T, to Target)) {
	// Short mode skips the plain directory, because the encrypted case uses a directory too.
	if !testing.Short() {
		t.Run("folder", func(t *testing.T) { test(t, Target{Name: filepath.Join(t.TempDir(), "new") + "/"}) })
	}
	t.Run("encrypted", func(t *testing.T) {
		test(t, Target{Name: filepath.Join(t.TempDir(), "new") + "/", KeyFile: newKey(t)})
	})
	t.Run("s3", func(t *testing.T) {
		backend := s3mem.New()
		if err := backend.CreateBucket("backups"); err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(gofakes3.New(backend).Server())
		t.Cleanup(server.Close)
		test(t, Target{Name: "s3://backups/kissvdb", Endpoint: server.URL})
	})
}

func addTo(ctx context.Context, r *Repository, b *Backup) (stored int64, err error) {
	_, stored, err = r.Save(ctx, func(Stored) (*Backup, error) { return b, nil })
	return stored, err
}

func add(t *testing.T, to Target, b *Backup) (stored int64) {
	t.Helper()
	f, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if stored, err = addTo(t.Context(), f, b); err != nil {
		t.Fatal(err)
	}
	return stored
}

// contents returns what each backup of a directory holds.
func contents(t *testing.T, from Target) (all [][]byte) {
	t.Helper()
	f, err := Open(t.Context(), from)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	list, err := f.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		content, err := readAll(f.Open(t.Context(), &e), make([]byte, e.Parts[0]+bytes.MinRead))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, content)
	}
	return all
}

// TestRepository checks that every backup is restored unchanged, and stores only its new data.
func TestRepository(t *testing.T) {
	t.Parallel()
	inEach(t, testRepository)
}

func testRepository(t *testing.T, to Target) {
	state, vectors := noiseOf(1, 1000), noiseOf(2, 3*maxChunk+100)
	add(t, to, backup(1, state, nil, vectors))
	grown := append(bytes.Clone(vectors), noise(500)...)
	changed := noise(2000)
	if stored := add(t, to, backup(2, changed, nil, grown)); stored > 4000 {
		t.Errorf("%d bytes are stored again", stored)
	}
	if stored := add(t, to, backup(2, changed, nil, grown)); stored != 0 {
		t.Errorf("of the same: %d bytes", stored)
	}
	got := contents(t, to)
	if len(got) != 2 || !bytes.Equal(got[0], append(state, vectors...)) || !bytes.Equal(got[1], append(changed, grown...)) {
		t.Errorf("%d backups, or other content", len(got))
	}

	// An interrupted backup leaves the others intact, and its next attempt resumes.
	more := noise(5 * maxChunk)
	cut := backup(3, more)
	cut.ReadCloser = io.NopCloser(io.MultiReader(bytes.NewReader(more[:4*maxChunk]), iotest.ErrReader(errors.New("cut"))))
	f, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := addTo(t.Context(), f, cut); err == nil {
		t.Error("half a backup was added")
	}
	f.Close()
	if len(contents(t, to)) != 2 {
		t.Error("half a backup is listed")
	}
	if stored := add(t, to, backup(3, more)); stored > 2*maxChunk+10000 {
		t.Errorf("the next try stores %d bytes", stored)
	}

	// The second backup still needs most chunks of the first backup.
	for _, c := range []struct{ keep, freed int }{{2, 0}, {1, len(vectors)}} {
		removed, freed, err := Prune(t.Context(), to, Retention{Newest: c.keep})
		if err != nil || removed != 1 || freed < int64(c.freed) {
			t.Errorf("%d removed, %d bytes freed, %v", removed, freed, err)
		}
		if after := contents(t, to); len(after) != c.keep || !bytes.Equal(after[0], [][]byte{more, got[1]}[c.keep-1]) || !bytes.Equal(after[c.keep-1], more) {
			t.Error("pruning has changed what is left")
		}
	}
}

// TestDamagedRepository checks that corruption is detected, and reported with the backups that it affects.
func TestDamagedRepository(t *testing.T) {
	t.Parallel()
	inEach(t, testDamagedRepository)
}

func testDamagedRepository(t *testing.T, to Target) {
	add(t, to, backup(1, noise(100)))
	shared := noise(100)
	add(t, to, backup(2, shared))
	add(t, to, backup(3, shared, noise(50)))
	f, err := Open(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Verify(t.Context()); err != nil {
		t.Error(err)
	}
	list, err := f.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	name := chunkName(f.id(list[1].Chunks[0]), "")
	compressed, err := f.objects.get(t.Context(), name, nil)
	if err != nil {
		t.Fatal(err)
	}
	compressed[len(compressed)/2] ^= 1
	if err := f.objects.put(t.Context(), name, compressed); err != nil {
		t.Fatal(err)
	}
	err = f.Verify(t.Context())
	if err == nil || strings.Contains(err.Error(), "offset 1 ") || !strings.Contains(err.Error(), "offset 2 ") || !strings.Contains(err.Error(), "offset 3 ") {
		t.Error(err)
	}
	if _, err := io.ReadAll(f.Open(t.Context(), &list[1])); err == nil {
		t.Error("a damaged backup was read")
	}
	add(t, to, backup(4, shared))
	if err := f.Verify(t.Context()); err != nil {
		t.Errorf("after another backup of the same: %v", err)
	}
	if _, err := Create(t.Context(), Target{Name: strings.TrimSuffix(to.Name, "/") + "/chunks", Endpoint: to.Endpoint}); err == nil {
		t.Error("a folder of something else was taken")
	}
}

// TestDamagedBase corrupts a chunk that is the base of a delta.
func TestDamagedBase(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir()}
	base := noise(100000)
	changed := bytes.Clone(base)
	copy(changed[5000:], "something else")
	add(t, to, backup(1, base))
	if stored := add(t, to, backup(2, changed)); stored > 1000 {
		t.Errorf("the difference has %d bytes", stored)
	}
	add(t, to, backup(3, noise(100)))
	path := filepath.Join(to.Name, filepath.FromSlash(chunkName(sumOf(base), "")))
	if err := os.WriteFile(path, noise(100), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := Open(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, c := range []struct {
		content []byte // the content of an earlier backup to add again, if any
		damaged []string
	}{{nil, []string{"1", "2"}}, {changed, []string{"1"}}, {base, nil}} {
		if c.content != nil {
			add(t, to, backup(4, c.content))
		}
		err := fmt.Sprint(r.Verify(t.Context()))
		for _, offset := range []string{"1", "2", "3", "4"} {
			if strings.Contains(err, "offset "+offset+" ") != slices.Contains(c.damaged, offset) {
				t.Errorf("damaged are %q, not: %s", c.damaged, err)
			}
		}
	}
}
