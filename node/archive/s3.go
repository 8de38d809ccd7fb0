package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// Target is the location of backups.
type Target struct {
	Name     string // a directory, or s3://BUCKET/PREFIX
	Endpoint string // the URL of the S3 service, or empty for Amazon S3
	KeyFile  string // the path of the encryption key, or empty for no encryption
	// Stream, if not nil, is read instead of the file that Name refers to.
	Stream io.Reader

	// stall and renewal override stallLimit and lockRenewal in tests.
	stall, renewal time.Duration
}

const s3Scheme = "s3://"

// readAttempts is the maximum number of attempts to download an object whose body breaks off.
const readAttempts = 5

// IsRepository reports whether a target is, or is meant to be, a repository and not a file:
// a bucket, an existing directory, or a name that ends in a slash.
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
	var objects store = directory(t.Name)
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
	if _, err := findSource(); err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	secure := address.Scheme == "https"
	transport, err := newTransport(secure, cmp.Or(t.stall, stallLimit))
	if err != nil {
		return nil, err
	}
	options := &minio.Options{
		Creds: credentials.New(&credentialChain{}), Region: os.Getenv("AWS_REGION"),
		Secure: secure, Transport: uploadGuard{transport},
	}
	// Some providers give the bucket's URL as the endpoint, so a path that is just the bucket name is
	// ignored.
	if base := strings.TrimRight(address.Path, "/"); base != "" && base != "/"+name {
		options.BucketLookup = minio.BucketLookupPath
		options.Transport = basePath{options.Transport, base, options.Creds}
	}
	client, err := minio.New(address.Host, options)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	if prefix != "" {
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	return &bucket{client: client, name: name, prefix: prefix, renewal: cmp.Or(t.renewal, lockRenewal)}, nil
}

// basePath is a transport for an endpoint with a path, which the S3 library does not support.
// It prepends the path and signs the request again.
type basePath struct {
	next http.RoundTripper
	path string
	keys *credentials.Credentials
}

// RoundTrip implements http.RoundTripper.
func (t basePath) RoundTrip(r *http.Request) (*http.Response, error) {
	keys, err := t.keys.GetWithContext(&credentials.CredContext{Context: r.Context()})
	if err != nil {
		return nil, err
	}
	// Take the region from the library's signature, which contains
	// Credential=KEY/DATE/REGION/s3/aws4_request.
	scope, _, _ := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request")
	r = r.Clone(r.Context())
	r.URL.Path = t.path + r.URL.Path
	r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
	signed := signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, path.Base(scope))
	return t.next.RoundTrip(signed)
}

// bucket is a store in an S3 service.
type bucket struct {
	client *minio.Client
	name   string
	// prefix is prepended to all object names. It is empty or ends in a slash.
	prefix  string
	renewal time.Duration         // how often a held lock is renewed
	lease   atomic.Pointer[lease] // nil while no lock is held
}

// do calls fn with the S3 key of the named object. While the bucket is locked, fn is canceled if the lease
// is lost. A missing object is reported as fs.ErrNotExist.
func (b *bucket) do(ctx context.Context, name string, fn func(ctx context.Context, key string) error) error {
	err := b.lease.Load().guard(ctx, func(ctx context.Context) error { return fn(ctx, b.prefix+name) })
	var answer minio.ErrorResponse
	switch {
	case err == nil:
		return nil
	case errors.As(err, &answer) && answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return fmt.Errorf("s3://%s/%s%s: %w", b.name, b.prefix, name, err)
}

func (b *bucket) get(ctx context.Context, name string, buf []byte) (data []byte, err error) {
	err = b.do(ctx, name, func(ctx context.Context, key string) error {
		for try := 1; ; try++ {
			// The S3 client retries failed requests, but not a response whose body breaks off, so this loop
			// does.
			body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, key, minio.GetObjectOptions{})
			if err != nil {
				return err
			}
			data, err = readAll(body, buf)
			body.Close()
			if err == nil || try == readAttempts {
				return err
			}
		}
	})
	return data, err
}

func (b *bucket) has(ctx context.Context, name string) (bool, error) {
	err := b.do(ctx, name, func(ctx context.Context, key string) error {
		_, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// put implements store. It sends Content-MD5, because all S3 services accept that checksum, and it meets the
// requirement of S3 Object Lock. The request's signature covers that header instead of the payload, so that the
// basePath transport can sign the request again without reading the body.
func (b *bucket) put(ctx context.Context, name string, data []byte) error {
	return b.do(ctx, name, func(ctx context.Context, key string) error {
		options := minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true, DisableMultipart: true}
		_, err := b.client.PutObject(ctx, b.name, key, bytes.NewReader(data), int64(len(data)), options)
		return err
	})
}

func (b *bucket) batch() (put putFunc, end func() error) {
	return b.put, func() error { return nil }
}

func (b *bucket) list(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	var stopped error // the error that fn returned
	err := b.walk(ctx, prefix, func(name string, object minio.ObjectInfo) bool {
		if !strings.HasPrefix(name, locksPrefix) {
			stopped = fn(name, object.Size)
		}
		return stopped == nil
	})
	return cmp.Or(stopped, err)
}

// walk calls fn with the objects below prefix, except folder markers, until it returns false.
func (b *bucket) walk(ctx context.Context, prefix string, fn func(name string, object minio.ObjectInfo) bool) error {
	return b.do(ctx, prefix, func(ctx context.Context, prefix string) error {
		options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true}
		for object := range b.client.ListObjectsIter(ctx, b.name, options) {
			if object.Err != nil {
				return object.Err
			}
			if !isFolderMarker(object.Key) && !fn(strings.TrimPrefix(object.Key, b.prefix), object) {
				return nil
			}
		}
		return ctx.Err()
	})
}

// isFolderMarker reports whether key is a placeholder that web consoles and file systems create for an
// empty folder.
func isFolderMarker(key string) bool {
	suffixes := []string{"/", "_$folder$", ".bzEmpty", ".emptyFolderPlaceholder"}
	return slices.ContainsFunc(suffixes, func(suffix string) bool {
		return strings.HasSuffix(key, suffix)
	})
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return b.do(ctx, name, func(ctx context.Context, key string) error {
		return b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{})
	})
}
