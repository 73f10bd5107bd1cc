// Package s3 provides blob.Store on S3 and compatible servers. It uses plain PUT, ranged GET, DELETE and LIST, follows
// no redirect and repeats a request that fails for a passing reason.
package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// objectMax is S3's limit for a single PUT.
const objectMax = 5 << 30

type store struct {
	bucket.Location
	client *minio.Core
	clk    clock.Clock
}

// Open returns the store at an s3 URL. It checks the files that c names, and sends no request.
func Open(c bucket.Config, fs vfs.FS, clk clock.Clock, getenv func(string) string) (blob.Store, error) {
	at, err := bucket.Parse(c.URL)
	err = cmp.Or(err, c.Check())
	if err != nil {
		return nil, err
	}
	endpoint, err := url.Parse(cmp.Or(c.Endpoint, "https://s3.amazonaws.com"))
	if err != nil {
		return nil, err
	}

	transport, err := newTransport(fs, c.CAFile, clk)
	if err != nil {
		return nil, fmt.Errorf("sekali.tier.ca.file: %w", err)
	}
	keys, err := newKeySource(c, fs, transport, getenv)
	if err != nil {
		return nil, err
	}

	options := &minio.Options{
		Creds: credentials.New(keys), Secure: endpoint.Scheme == "https", Transport: pageRetrier{transport},
		Region:     cmp.Or(c.Region, "us-east-1"),
		MaxRetries: 1, // one attempt: the client would also repeat a PUT that may still be running
	}
	if c.Endpoint != "" {
		options.BucketLookup = minio.BucketLookupPath
	}
	client, err := minio.NewCore(endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("sekali.tier.endpoint: %w", err)
	}
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return &store{at, client, clk}, nil
}

func (s *store) String() string { return strings.TrimSuffix("s3://"+s.Bucket+"/"+s.Prefix, "/") }

func (s *store) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := blob.CheckName(name); err != nil {
		return err
	}

	// A PUT is repeated only if the server has said that it is done with it. After any other failure the attempt may
	// still be writing, and could tear what the next has stored (B3).
	var err error
	retry(ctx, s.clk, func() bool {
		err = s.put(ctx, name, body, size)
		return timedOut(err) || busy(minio.ToErrorResponse(err).StatusCode)
	})
	return s.explain("put", name, err)
}

func (s *store) put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if size > objectMax {
		return fmt.Errorf("%d bytes exceed the limit of 5 GiB for one object", size)
	}

	lent := &borrowed{ctx: ctx, body: body}
	defer lent.release()
	sum := md5.New()
	if n, err := io.Copy(sum, io.NewSectionReader(lent, 0, size)); err != nil || n != size {
		return cmp.Or(err, io.ErrUnexpectedEOF)
	}

	// The signature covers Content-MD5, so the body needs no second hash.
	stored, err := s.client.PutObject(ctx, s.Bucket, s.Prefix+name, io.NewSectionReader(lent, 0, size), size,
		base64.StdEncoding.EncodeToString(sum.Sum(nil)), "", minio.PutObjectOptions{DisableContentSha256: true})
	if err == nil && stored.ETag == "" {
		return errors.New("the response has no ETag; check that sekali.tier.endpoint names an S3 server")
	}
	return err
}

// borrowed keeps net/http from reading a body after Put has returned, when its owner may have unmapped it.
type borrowed struct {
	ctx  context.Context
	mu   sync.Mutex
	body io.ReaderAt
}

func (b *borrowed) ReadAt(p []byte, off int64) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.body == nil || b.ctx.Err() != nil {
		return 0, cmp.Or(b.ctx.Err(), http.ErrBodyReadAfterClose)
	}
	return b.body.ReadAt(p, off)
}

func (b *borrowed) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.body = nil
}

func (s *store) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if err := blob.CheckName(name); err != nil {
		return nil, err
	}
	if n > 0 || off == 0 {
		b, err := s.get(ctx, name, off, n)
		return b, s.explain("get", name, err)
	}

	// HTTP has no empty range, so one that may be empty starts a byte earlier.
	if n == 0 {
		n = 1
	}
	b, err := s.get(ctx, name, off-1, n)
	if len(b) == 0 {
		return nil, s.explain("get", name, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return b[1:], nil
}

func (s *store) get(ctx context.Context, name string, off, n int64) (b []byte, err error) {
	retry(ctx, s.clk, func() bool {
		b, err = s.getOnce(ctx, name, off, n)
		return transient(err)
	})
	return b, err
}

func (s *store) getOnce(ctx context.Context, name string, off, n int64) ([]byte, error) {
	var options minio.GetObjectOptions
	switch {
	case off < 0:
		return nil, errors.New("negative position")
	case n > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	case off > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-", off))
	}

	body, info, header, err := s.client.GetObject(ctx, s.Bucket, s.Prefix+name, options)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	if n < 0 {
		n = info.Size
	}
	switch {
	case off > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", off)):
		return nil, errors.New("the server ignored the range")
	case info.Size < 0 || n > objectMax:
		return nil, errors.New("the response has no usable Content-Length")
	case info.Size < n:
		return nil, io.ErrUnexpectedEOF
	}

	b := make([]byte, n)
	if got, err := io.ReadFull(body, b); err != nil {
		return nil, cmp.Or(ctx.Err(), cutShort(got, n, err))
	}
	return b, nil
}

func (s *store) List(ctx context.Context, prefix string) ([]blob.Object, error) {
	return blob.Collect(ctx, s, prefix)
}

func (s *store) Walk(ctx context.Context, prefix string, visit func(blob.Object) error) error {
	options := minio.ListObjectsOptions{Prefix: s.Prefix + prefix, Recursive: true, FetchOwner: new(false)}
	for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
		if o.Err != nil {
			return s.explain("list", prefix, o.Err)
		}

		// The check of the name drops the markers that some tools store for folders.
		name := strings.TrimPrefix(o.Key, s.Prefix)
		if strings.HasPrefix(o.Key, options.Prefix) && blob.CheckName(name) == nil {
			if err := visit(blob.Object{Name: name, Size: o.Size}); err != nil {
				return err
			}
		}
	}
	return s.explain("list", prefix, ctx.Err()) // the iterator ends early without an error when ctx does
}

func (s *store) Delete(ctx context.Context, name string) error {
	if err := blob.CheckName(name); err != nil {
		return err
	}

	var err error
	retry(ctx, s.clk, func() bool {
		err = s.client.RemoveObject(ctx, s.Bucket, s.Prefix+name, minio.RemoveObjectOptions{})
		return transient(err)
	})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return s.explain("delete", name, err)
}

// advice names the setting behind an error code of S3.
var advice = map[string]string{
	"NoSuchBucket":                 "create the bucket, or check its name and sekali.tier.endpoint",
	"InvalidAccessKeyId":           "check " + accessKeyName,
	"SignatureDoesNotMatch":        "check " + secretKeyName,
	"ExpiredToken":                 "renew " + sessionTokenName,
	"AccessDenied":                 "the key must be allowed to list the bucket, and to get, put and delete objects",
	"PermanentRedirect":            "check sekali.tier.region",
	"AuthorizationHeaderMalformed": "check sekali.tier.region",
	"RequestTimeTooSkewed":         "check this machine's clock",
}

// explain names the request in its error, and translates S3's codes into the errors of blob.Store.
func (s *store) explain(verb, name string, err error) error {
	if err == nil {
		return nil
	}

	switch r := minio.ToErrorResponse(err); {
	case r.Code == minio.NoSuchKey && verb == "get":
		err = blob.ErrNotFound
	case r.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		err = io.ErrUnexpectedEOF
	case r.Code == minio.AccessDenied: // only the text names the right, which may be that to an encryption key
		err = fmt.Errorf("%s responded with %s: %.500q; unless that names another cause, %s", s.client.EndpointURL(),
			r.Code, r.Message, advice[r.Code])
	case advice[r.Code] != "":
		err = fmt.Errorf("%s responded with %s; %s", s.client.EndpointURL(), r.Code, advice[r.Code])
	case r.StatusCode != 0:
		err = fmt.Errorf("%s responded with %.60s: %.200q", s.client.EndpointURL(), r.Code, r.Message)
	}

	if failed, ok := errors.AsType[*url.Error](err); ok { // its text would repeat the object's name
		err = fmt.Errorf("%s: %w", s.client.EndpointURL(), failed.Err)
	}
	return fmt.Errorf("%s %s/%s: %w", verb, s, name, err)
}
