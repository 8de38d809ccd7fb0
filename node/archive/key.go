package archive

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"filippo.io/age"
)

// ageHeader starts all encrypted data.
const ageHeader = "age-encryption.org/v1\n"

// key is the key pair that encrypts backups. The public key is enough to write backups, but not to read
// them.
type key struct {
	file   string // the path of the key file
	public age.Recipient
	secret age.Identity // nil if the file has only the public key
	// nameKey is the HMAC key for chunk names. It is derived from the public key, which the age format does
	// not reveal in its ciphertext. So a name reveals nothing about a chunk to someone without the key.
	nameKey []byte
}

// NewKey generates a key pair. It returns the text of the key file and the public key.
func NewKey() (text, public string, err error) {
	secret, err := age.GenerateX25519Identity() //nolint:staticcheck // versions of age before 1.3 read only these keys
	if err != nil {
		return "", "", err
	}
	public = secret.Recipient().String()
	created := time.Now().UTC().Format(time.RFC3339)
	return fmt.Sprintf("# created: %s\n# public key: %s\n%s\n", created, public, secret), public, nil
}

// key reads the key file of a target. It returns nil if there is none.
func (t Target) key() (*key, error) {
	if t.KeyFile == "" {
		return nil, nil
	}
	text, err := os.ReadFile(t.KeyFile)
	if err != nil {
		return nil, err
	}
	k := &key{file: t.KeyFile}
	var public []age.Recipient
	if secret, parseErr := age.ParseIdentities(bytes.NewReader(text)); parseErr == nil {
		k.secret = secret[0]
		for _, s := range secret {
			switch s := s.(type) {
			case *age.X25519Identity:
				public = append(public, s.Recipient())
			case *age.HybridIdentity:
				public = append(public, s.Recipient())
			}
		}
	} else if public, err = age.ParseRecipients(bytes.NewReader(text)); err != nil { //nolint:staticcheck // users have X25519 keys
		return nil, fmt.Errorf("%s is not a key file: kissvdb backup keygen makes one", t.KeyFile)
	}
	if len(public) != 1 {
		return nil, fmt.Errorf("%s has %d keys: it must have one", t.KeyFile, len(public))
	}
	k.public = public[0]
	k.nameKey = mac([]byte("KissVDB chunk names"), []byte(fmt.Sprint(k.public)))
	return k, nil
}

func mac(secret, data []byte) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write(data)
	return h.Sum(nil)
}

// id returns a fingerprint that only holders of the key can compute.
func (k *key) id() string { return hex.EncodeToString(mac(k.nameKey, []byte("id"))[:8]) }

// errDamaged is wrapped by errors about an object whose content is corrupt.
var errDamaged = errors.New("it is damaged")

// ErrPublicKey is wrapped by errors about a key that cannot decrypt.
var ErrPublicKey = errors.New("only the public key")

// decrypt returns a reader for the plaintext of r.
func (k *key) decrypt(r io.Reader) (io.Reader, error) {
	if k.secret == nil {
		return nil, fmt.Errorf("%s has %w, which can write backups: reading needs the secret one", k.file, ErrPublicKey)
	}
	plain, err := age.Decrypt(r, k.secret)
	if other := (*age.NoIdentityMatchError)(nil); errors.As(err, &other) {
		return nil, fmt.Errorf("it is encrypted with a different key than the one in %s", k.file)
	}
	return plain, err
}

// encrypt returns a writer that encrypts. What was written is complete once the writer is
// closed; that does not close w.
func (k *key) encrypt(w io.Writer) (io.WriteCloser, error) {
	if k == nil {
		return plainWriter{w}, nil
	}
	return age.Encrypt(w, k.public)
}

type plainWriter struct{ io.Writer }

func (plainWriter) Close() error { return nil }

// encrypted is a store that encrypts all objects except repositoryFile. The names and sizes of objects are
// not hidden.
type encrypted struct {
	store
	key *key
}

func (e encrypted) get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	data, err := e.store.get(ctx, name, nil)
	if err != nil || name == repositoryFile {
		return data, err
	}
	plain, err := e.key.decrypt(bytes.NewReader(data))
	if err == nil {
		data, err = readAll(plain, buf)
	}
	if err != nil && e.key.secret != nil {
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	return data, err
}

func (e encrypted) put(ctx context.Context, name string, data []byte) error {
	return e.encrypting(e.store.put)(ctx, name, data)
}

func (e encrypted) batch() (put putFunc, end func() error) {
	put, end = e.store.batch()
	return e.encrypting(put), end
}

// encrypting returns a putFunc that encrypts the data and passes it to put.
func (e encrypted) encrypting(put putFunc) putFunc {
	return func(ctx context.Context, name string, data []byte) error {
		if name == repositoryFile {
			return put(ctx, name, data)
		}
		var compressed bytes.Buffer
		w, err := e.key.encrypt(&compressed)
		if err == nil {
			_, err = w.Write(data)
		}
		if err == nil {
			err = w.Close()
		}
		if err != nil {
			return err
		}
		return put(ctx, name, compressed.Bytes())
	}
}

// magic returns the content of the file that identifies a repository.
func (k *key) magic() string {
	if k == nil {
		return repositoryMagic
	}
	return repositoryMagic + encryptedFor + k.id() + "\n"
}

const encryptedFor = "encrypted for "

// check returns an error if k is the wrong key for the named repository. magic is the content of its
// repositoryFile.
func (k *key) check(name, magic string) error {
	isEncrypted := strings.HasPrefix(magic, repositoryMagic+encryptedFor)
	switch {
	case magic == k.magic():
		return nil
	case isEncrypted && k == nil:
		return fmt.Errorf("%s is encrypted: --key-file (BACKUP_KEY_FILE) is required", name)
	case isEncrypted:
		return fmt.Errorf("%s is encrypted with a different key than the one in %s", name, k.file)
	case magic == repositoryMagic:
		return fmt.Errorf(
			"%s is not encrypted: leave out --key-file (BACKUP_KEY_FILE), or use another place for encrypted backups",
			name)
	}
	return fmt.Errorf("%s was written by a newer version of KissVDB", name)
}
