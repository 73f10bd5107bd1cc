package backup

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// An image can be read only once, and a Put must know its checksum first. So that an upload needs no disk and little
// memory, a large file goes as the parts NAME.parts/000000, NAME.parts/000001 and so on, which a restore joins.
const (
	partLen     = 16 << 20
	partsSuffix = ".parts/"
	partDigits  = 6
)

// Requests to a bucket run side by side, for at most this many objects and this many large ones.
const (
	requestsMax = 16
	largeMax    = 3
	largeFrom   = 1 << 20
)

// attempts is how often a request is made before it fails the whole copy. A repeated Put carries the same bytes, so it
// does not matter which one lands last.
const attempts = 3

// retryPause precedes the second attempt, and four times as much the third.
const retryPause = 200 * time.Millisecond

// persist makes a request, and repeats it after a failure. A missing object is a result, and is not asked for again.
func (l Location) persist(ctx context.Context, request func() error) (err error) {
	for n := range time.Duration(attempts) {
		if n > 0 && !l.Serial && !clock.SleepUnless(clock.Real(), n*n*retryPause, ctx.Done()) {
			return ctx.Err()
		}
		err = request()
		if err == nil || ctx.Err() != nil || errors.Is(err, blob.ErrNotFound) {
			break
		}
	}
	return err
}

// wholeName returns the name of the file of which name is a part, or name itself.
func wholeName(name string) string {
	whole, number, cut := strings.Cut(name, partsSuffix)
	if !cut || len(number) != partDigits || strings.Trim(number, "0123456789") != "" {
		return name
	}
	return whole
}

// Location is a backup in a bucket.
type Location struct {
	Bucket blob.Store
	Prefix string // empty, or with a slash at its end
	Serial bool   // one request at a time, from the caller's goroutine, and no pause before a retry
}

// String returns the URL.
func (l Location) String() string { return strings.TrimSuffix(l.Bucket.String()+"/"+l.Prefix, "/") }

// Vacant returns nil if there is no object, and ErrTarget if there is one.
func (l Location) Vacant(ctx context.Context) error {
	there, err := l.Bucket.List(ctx, l.Prefix)
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	if len(there) > 0 {
		return fmt.Errorf("backup: %s: %w, it holds %s", l, ErrTarget, there[0].Name)
	}
	return nil
}

// Upload stores an image where there is nothing yet, the manifest last. After an error the objects are no backup. taken
// is when the image was taken, RFC 3339; count is told of the bytes read.
func (l Location) Upload(ctx context.Context, image Image, taken string, count func(int64)) (*Manifest, error) {
	return l.upload(ctx, count, func(put plog.PutFile) (string, error) { return taken, image.Files(put) })
}

// Receive is Upload for what Send sends.
func (l Location) Receive(ctx context.Context, r io.Reader, count func(int64)) (*Manifest, error) {
	return l.upload(ctx, count, func(put plog.PutFile) (string, error) {
		sent, err := receive(tar.NewReader(r), func(name string, size int64, content io.Reader) (sum, error) {
			hash := sha256.New()
			err := put(name, size, io.TeeReader(content, hash))
			return sum(hash.Sum(nil)), err
		})
		if err != nil {
			return "", err
		}
		return sent.Taken, nil
	})
}

// upload stores the files that fill puts, checks that the bucket lists them, and only then stores the manifest, which
// makes them a backup. fill returns when the image was taken.
func (l Location) upload(ctx context.Context, count func(int64), fill func(plog.PutFile) (string, error),
) (*Manifest, error) {
	err := l.Vacant(ctx)
	if err != nil {
		return nil, err
	}

	u := &upload{to: l, count: count, requests: make(chan struct{}, requestsMax), large: make(chan struct{}, largeMax)}
	u.ctx, u.fail = context.WithCancelCause(ctx)
	defer u.fail(nil)

	u.manifest.Taken, err = fill(u.file)
	if err != nil {
		u.fail(err)
	}
	u.wg.Wait()

	err = context.Cause(u.ctx)
	if err == nil {
		err = l.persist(u.ctx, u.checkListing)
	}
	if err == nil {
		err = u.put(store.ManifestFile, u.manifest.encode())
	}
	if err != nil {
		return nil, fmt.Errorf("backup: %s is not finished and may be removed: %w", l, err)
	}
	return &u.manifest, nil
}

// upload is a backup on its way into a bucket. The first error ends ctx.
type upload struct {
	to       Location
	ctx      context.Context
	fail     context.CancelCauseFunc
	count    func(int64)
	manifest Manifest
	sent     []blob.Object

	wg              sync.WaitGroup
	requests, large chan struct{} // semaphores
}

func (u *upload) file(name string, size int64, content io.Reader) error {
	if size <= partLen {
		return u.object(name, size, content)
	}
	for n := 0; size > 0; n, size = n+1, size-partLen {
		part := fmt.Sprintf("%s%s%0*d", name, partsSuffix, partDigits, n)
		if err := u.object(part, min(size, partLen), content); err != nil {
			return err
		}
	}
	return nil
}

// object reads one object into memory and begins to store it. Unless the location is Serial, it waits only for a free
// slot, so its error may be that of an earlier object.
func (u *upload) object(name string, size int64, content io.Reader) error {
	b := make([]byte, size)
	if _, err := io.ReadFull(content, b); err != nil {
		return err
	}

	u.count(size)
	u.manifest.files = append(u.manifest.files, entry{name, sha256.Sum256(b)})
	u.sent = append(u.sent, blob.Object{Name: name, Size: size})
	if u.to.Serial {
		return u.put(name, b)
	}

	slots := u.requests
	if size >= largeFrom {
		slots = u.large
	}
	slots <- struct{}{}
	u.wg.Go(func() {
		if err := u.put(name, b); err != nil {
			u.fail(err)
		}
		<-slots
	})
	return context.Cause(u.ctx)
}

// put stores an object and reads its end back. A server may acknowledge an object and then not serve it: rclone shows
// it as empty if several requests have created its folder at once.
func (u *upload) put(name string, b []byte) error {
	size := int64(len(b))
	return u.to.persist(u.ctx, func() error {
		if err := blob.PutBytes(u.ctx, u.to.Bucket, u.to.Prefix+name, b); err != nil {
			return err
		}
		if _, err := u.to.Bucket.Get(u.ctx, u.to.Prefix+name, max(size-1, 0), min(size, 1)); err != nil {
			// Not wrapped, because persist gives up on a missing object.
			return cmp.Or(u.ctx.Err(), fmt.Errorf("%s was stored but cannot be read back: %s", name, err.Error()))
		}
		return nil
	})
}

// checkListing verifies the sizes on which a restore will rely.
func (u *upload) checkListing() error {
	sizes, err := u.to.sizes(u.ctx)
	if err != nil {
		return err
	}

	for _, o := range u.sent {
		if size, listed := sizes[o.Name]; !listed || size != o.Size {
			return fmt.Errorf("%s was stored but is not listed with its %d bytes", o.Name, o.Size)
		}
	}
	return nil
}
