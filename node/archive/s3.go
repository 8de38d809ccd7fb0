package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Target is where backups are.
type Target struct {
	Name     string    // a folder, or s3://BUCKET/PREFIX
	Endpoint string    // URL of the S3 service; empty = Amazon's
	KeyFile  string    // key that encrypts the backups; empty = they are not encrypted
	Stream   io.Reader // is read in place of the file; nil = none

	stall time.Duration // instead of stallLimit, for tests
}

const s3Scheme = "s3://"

// tries is how often an object is read that arrives incomplete.
const tries = 5

// IsRepository reports whether a target is, or is meant to be, a repository and not a file:
// a bucket, an existing folder, or a name that ends in a slash.
func (t Target) IsRepository() bool {
	if strings.HasPrefix(t.Name, s3Scheme) || strings.HasSuffix(t.Name, "/") {
		return true
	}
	info, err := os.Stat(t.Name)
	return err == nil && info.IsDir()
}

// Check returns an error if the settings of a target cannot work. It does not connect.
func (t Target) Check() error {
	_, _, err := t.store()
	return err
}

// store opens the objects of a repository, and reads the key that encrypts them.
func (t Target) store() (store, *key, error) {
	k, err := t.key()
	if err != nil {
		return nil, nil, err
	}
	var objects store = folder(t.Name)
	if strings.HasPrefix(t.Name, s3Scheme) {
		if objects, err = t.bucket(); err != nil {
			return nil, nil, err
		}
	}
	if k != nil {
		objects = encrypted{objects, k}
	}
	return objects, k, nil
}

// bucket opens the bucket of a target.
func (t Target) bucket() (*bucket, error) {
	rest := strings.TrimPrefix(t.Name, s3Scheme)
	name, prefix, _ := strings.Cut(rest, "/")
	endpoint := t.Endpoint
	if endpoint == "" {
		endpoint = "https://s3.amazonaws.com"
	}
	address, err := url.Parse(endpoint)
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return nil, fmt.Errorf("--s3-endpoint must be a URL such as https://s3.example.com, not %q", endpoint)
	}
	keys := credentials.NewEnvAWS()
	if value, err := keys.GetWithContext(nil); err != nil || value.AccessKeyID == "" {
		return nil, fmt.Errorf("%s needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", t.Name)
	}
	secure := address.Scheme == "https"
	transport, err := newTransport(secure, cmp.Or(t.stall, stallLimit))
	if err != nil {
		return nil, err
	}
	client, err := minio.New(address.Host, &minio.Options{
		Creds: keys, Secure: secure, Transport: uploadEnder{transport}, Region: os.Getenv("AWS_REGION"),
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	if prefix != "" {
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	return &bucket{client: client, name: name, prefix: prefix}, nil
}

// bucket is a store in an S3 service.
type bucket struct {
	client *minio.Client
	name   string
	prefix string // of all names; empty or with a slash at its end
}

func (b *bucket) get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	for try := 1; ; try++ {
		object, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return nil, b.wrap(name, err)
		}
		data, err := readAll(object, buf)
		incomplete := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, os.ErrDeadlineExceeded)
		if incomplete && try < tries { // the client repeats all other failures
			_ = object.Close()
			continue
		}
		return data, b.wrap(name, errors.Join(err, object.Close()))
	}
}

func (b *bucket) has(ctx context.Context, name string) (bool, error) {
	_, err := b.client.StatObject(ctx, b.name, b.prefix+name, minio.StatObjectOptions{})
	if isMissing(err) {
		return false, nil
	}
	return err == nil, b.wrap(name, err)
}

func (b *bucket) put(ctx context.Context, name string, data []byte) error {
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
	return b.wrap(name, err)
}

func (b *bucket) batch() (put putFunc, end func() error) {
	return b.put, func() error { return nil }
}

func (b *bucket) list(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for object := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if object.Err != nil {
			return b.wrap(prefix, object.Err)
		}
		name := strings.TrimPrefix(object.Key, b.prefix)
		if strings.HasPrefix(name, locksPrefix) {
			continue
		}
		if err := fn(name, object.Size); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return b.wrap(name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// isMissing reports whether the service has no such object.
func isMissing(err error) bool {
	var answer minio.ErrorResponse
	return errors.As(err, &answer) && answer.Code == minio.NoSuchKey
}

// wrap says what an error is about. A missing object is fs.ErrNotExist.
func (b *bucket) wrap(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case isMissing(err):
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return fmt.Errorf("s3://%s/%s%s: %w", b.name, b.prefix, name, err)
}

// S3 has no locks. An object locks/add-ID or locks/remove-ID says that somebody adds or
// removes, and is renewed while that goes on. Everybody first writes their own and then
// looks for others, so at least one of two notices the other.
const (
	locksPrefix = "locks/"
	lockRenewed = time.Minute
	lockStale   = 5 * time.Minute // one that was not renewed for so long is left over
	lockRetry   = 2 * time.Second
)

// lockText is in each of these objects, as some services refuse empty ones.
var lockText = []byte("somebody uses these backups\n")

// lock implements store. Reading needs no lock, and no permission to write: a backup that is
// removed meanwhile is an error to its reader.
func (b *bucket) lock(ctx context.Context, use use) (unlock func(), err error) {
	if use == toRead {
		return func() {}, nil
	}
	own := locksPrefix + "add-" + rand.Text()
	if use == toRemove {
		own = locksPrefix + "remove-" + rand.Text()
	}
	for {
		if err := b.put(ctx, own, lockText); err != nil {
			return nil, err
		}
		free, err := b.noConflict(ctx, own, use)
		if err != nil {
			return nil, err
		}
		if free {
			break
		}
		if err := b.remove(ctx, own); err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("another process uses the backups: %w", ctx.Err())
		case <-time.After(lockRetry):
		}
	}
	held, release := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-held.Done():
				return
			case <-time.After(lockRenewed):
				_ = b.put(held, own, lockText) // the next try is soon enough
			}
		}
	}()
	return func() {
		release()
		<-done
		_ = b.remove(context.WithoutCancel(ctx), own) // or it gets stale
	}, nil
}

// noConflict reports whether nobody else holds a lock that excludes this use. Ages are
// compared by the clock of the service.
func (b *bucket) noConflict(ctx context.Context, own string, use use) (bool, error) {
	var now time.Time
	others := map[string]time.Time{}
	for object := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + locksPrefix, Recursive: true}) {
		if object.Err != nil {
			return false, b.wrap(locksPrefix, object.Err)
		}
		if name := strings.TrimPrefix(object.Key, b.prefix); name == own {
			now = object.LastModified
		} else {
			others[name] = object.LastModified
		}
	}
	for name, renewed := range others {
		if now.Sub(renewed) < lockStale && (use == toRemove || strings.HasPrefix(name, locksPrefix+"remove-")) {
			return false, nil
		}
	}
	return true, nil
}
