package archive

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

// newKey returns a new key file.
func newKey(t *testing.T) string {
	t.Helper()
	text, _, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return keyFile(t, text)
}

func keyFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// publicOf returns a key file with only the public key.
func publicOf(t *testing.T, secret string) string {
	t.Helper()
	k, err := Target{KeyFile: secret}.key()
	if err != nil {
		t.Fatal(err)
	}
	return keyFile(t, k.public.(*age.X25519Recipient).String()+"\n")
}

// TestKeys checks that encrypted backups can be read only with their key, and that every other attempt
// fails with an explanation.
func TestKeys(t *testing.T) {
	t.Parallel()
	secret, other := newKey(t), newKey(t)
	public := publicOf(t, secret)
	content := bytes.Repeat([]byte("well known "), 1000)
	for _, place := range []struct {
		name  string
		write func(t *testing.T, to Target)
		read  func(t *testing.T, from Target) error
	}{
		{"file", func(t *testing.T, to Target) {
			var file bytes.Buffer
			b := backup(1, content)
			if err := Write(&file, b.Info, b); err != nil {
				t.Fatal(err)
			}
			if _, err := Save(to, &file); err != nil {
				t.Fatal(err)
			}
		}, func(t *testing.T, from Target) error {
			b, err := OpenFile(from)
			if err != nil {
				return err
			}
			got, err := io.ReadAll(b)
			if !bytes.Equal(got, content) {
				t.Error("other content")
			}
			return errors.Join(err, b.Close())
		}},
		{"folder", func(t *testing.T, to Target) { add(t, to, backup(1, content)) }, func(t *testing.T, from Target) error {
			r, err := Open(t.Context(), from)
			if err != nil {
				return err
			}
			defer r.Close()
			return r.Verify(t.Context())
		}},
	} {
		for _, c := range []struct{ name, written, read, want string }{
			{"plain", "", "", ""},
			{"a key for a plain one", "", secret, "is not encrypted"},
			{"same key", secret, secret, ""},
			{"written with the public key", public, secret, ""},
			{"read with the public key", secret, public, "needs the secret one"},
			{"another key", secret, other, "a different key"},
			{"no key", secret, "", "--key-file"},
			{"no such file", secret, secret + "x", "no such file"},
			{"not a key", secret, keyFile(t, "hello\n"), "is not a key file"},
			{"no keys", secret, keyFile(t, "# none\n"), "is not a key file"},
			{"two keys", secret, keyFile(t, read(t, secret)+read(t, other)), "has 2 keys"},
		} {
			t.Run(place.name+"/"+c.name, func(t *testing.T) {
				name := filepath.Join(t.TempDir(), "backup")
				place.write(t, Target{Name: name, KeyFile: c.written})
				err := place.read(t, Target{Name: name, KeyFile: c.read})
				if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
					t.Errorf("%v, want %q", err, c.want)
				}
			})
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestEncryptedNames checks that writers with the same key share chunks, and that without the key, chunk
// names do not reveal whether known content is stored.
func TestEncryptedNames(t *testing.T) {
	t.Parallel()
	content := noise(1000)
	secret := newKey(t)
	to := Target{Name: t.TempDir(), KeyFile: secret}
	add(t, to, backup(1, content))
	to.KeyFile = publicOf(t, secret)
	if stored := add(t, to, backup(2, content)); stored != 0 {
		t.Errorf("%d bytes are stored again", stored)
	}
	plain := Target{Name: t.TempDir()}
	add(t, plain, backup(1, content))
	known := map[string]bool{}
	walk(t, plain.Name, func(path string) { known[filepath.Base(path)] = true })
	walk(t, to.Name, func(path string) {
		if name := filepath.Base(path); name == repositoryFile || strings.HasSuffix(name, ".json") {
			return
		} else if known[name] {
			t.Errorf("%s tells what is in it", name)
		}
	})
}

func walk(t *testing.T, dir string, fn func(path string)) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			fn(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
