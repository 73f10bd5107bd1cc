package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// Image is where the files of a copy come from: a *store.Image.
type Image interface {
	Files(put plog.PutFile) error
}

// Send writes the files of an image to w as a tar archive, the manifest last. An archive without one is not whole.
// taken is when the image was taken, RFC 3339.
func Send(w io.Writer, image Image, taken string) error {
	out := tar.NewWriter(w)
	m := Manifest{Taken: taken}
	piece := make([]byte, pieceLen)
	put := func(name string, size int64, content io.Reader) error {
		if err := out.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600}); err != nil {
			return err
		}
		hash := sha256.New()
		if _, err := io.CopyBuffer(io.MultiWriter(out, hash), content, piece); err != nil {
			return err
		}
		m.files = append(m.files, entry{name, sum(hash.Sum(nil))})
		return out.Flush() // an error if size bytes did not come
	}
	if err := image.Files(put); err != nil {
		return err
	}
	b := m.encode()
	if err := put(store.ManifestFile, int64(len(b)), bytes.NewReader(b)); err != nil {
		return err
	}
	return out.Close()
}

// Receive writes what Send sends into a directory that is missing or empty, and returns when it is durable there and
// its checksums are those of the manifest. count is told of bytes as they are written, about need in all. After an
// error the directory is no backup; what is in it may be removed.
func Receive(r io.Reader, fs vfs.FS, dir string, need int64, count func(bytes int64)) (*Manifest, error) {
	t, err := newTarget(fs, dir, need, count)
	if err != nil {
		return nil, err
	}
	defer t.abandon()
	m, err := receive(tar.NewReader(r), func(name string, _ int64, content io.Reader) (sum, error) {
		return t.put(name, content)
	})
	if err == nil {
		err = t.sync()
	}
	if err == nil {
		err = vfs.WriteFileAtomic(fs, dir, store.ManifestFile, m.encode())
	}
	if err != nil {
		return nil, fmt.Errorf("backup: %s is not finished and may be removed: %w", dir, err)
	}
	return m, nil
}

func receive(in *tar.Reader, put func(name string, size int64, content io.Reader) (sum, error)) (*Manifest, error) {
	got := map[string]sum{}
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF // the manifest has not come
		}
		if err != nil {
			return nil, err
		}
		if h.Name == store.ManifestFile {
			return compare(in, got)
		}
		if !plain(h.Name) {
			return nil, fmt.Errorf("a file named %q has no place in a backup", h.Name)
		}
		if got[h.Name], err = put(h.Name, h.Size, in); err != nil {
			return nil, fmt.Errorf("%s: %w", h.Name, err)
		}
	}
}

// compare reads the manifest and holds what was written against it.
func compare(r io.Reader, got map[string]sum) (*Manifest, error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(b)
	if err != nil {
		return nil, err
	}
	for _, e := range m.files {
		if s, ok := got[e.name]; !ok || s != e.sum {
			return nil, fmt.Errorf("%w: %s is not what was sent", ErrDamaged, e.name)
		}
	}
	if len(got) != len(m.files) {
		return nil, fmt.Errorf("%w: %d files came, %d were sent", ErrDamaged, len(got), len(m.files))
	}
	return m, nil
}
