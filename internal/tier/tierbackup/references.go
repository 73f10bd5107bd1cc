package tierbackup

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"path"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

const (
	// sharedFrom is the size of the smallest run. A smaller file of ids is not worth requests of its own.
	sharedFrom = 8 << 10
	partBytes  = 16 << 20
	// putAttempts is how often a part is sent before it fails the backup.
	putAttempts = 3
)

// An earlier release would ignore the references, and restore a directory that stores repeats. But each release parses
// this key of the metadata as a number before it finishes a restore, and then overwrites it. With a text there it fails
// and shows that text, while its sweeps and claims still read the backup.
const (
	barrierKey  = "renewed"
	barrierText = "this backup needs a newer release of sekali"
)

// referring is an image on its way into the tier's bucket. It replaces the files of message ids, and the notes of
// omitted windows, by one tierformat.ReferencesFile.
type referring struct {
	Image
	ctx    context.Context
	bucket blob.Store
	stamp  tierformat.Stamp
	count  func(bytes int64) // of the shared files

	stored map[partContent]string // the names of the parts that need no upload
	reused int64                  // bytes
	refs   tierformat.References
}

// partContent identifies a part. The name of a run would not: replicas and restored copies use the same numbers.
type partContent struct {
	sum  [sha256.Size]byte
	size int64
}

// reusableParts returns the parts of the newest finished backup that the bucket lists. A sweep may be deleting others.
func reusableParts(ctx context.Context, bucket blob.Store) (map[partContent]string, error) {
	objects, err := bucket.List(ctx, tierformat.BackupsPrefix)
	reusable, all := map[partContent]string{}, finished(stampsOf(objects))
	if err != nil || len(all) == 0 {
		return reusable, err
	}

	sizes := map[string]int64{}
	for _, o := range objects {
		sizes[o.Name] = o.Size
	}
	newest := all[len(all)-1].Stamp
	if sizes[tierformat.BackupsPrefix+newest.String()+"/"+tierformat.ReferencesFile] == 0 {
		return reusable, nil
	}

	names, err := tier.PartsOf(ctx, bucket, newest)
	if err != nil && !errors.Is(err, tierformat.ErrDamaged) {
		return nil, err
	}
	for _, name := range names {
		if p, ok := tierformat.ParsePart(name); ok {
			reusable[partContent{p.Sum, sizes[name]}] = name // one that is missing or cut short matches nothing
		}
	}
	return reusable, nil
}

// Files relies on the order of an image: the partitions come before the metadata.
func (r *referring) Files(put plog.PutFile) error {
	r.refs.Windows = map[string]tierformat.Window{}
	err := r.Image.Files(func(name string, size int64, content io.Reader) error {
		switch file := path.Base(name); {
		case file == tierformat.WindowFile:
			return r.noteWindow(path.Dir(name), content)
		case strings.HasPrefix(file, idmap.FilePrefix) && size >= sharedFrom:
			return r.share(name, size, content)
		case name == meta.SnapshotName && !r.refs.Empty():
			return putBarrier(put, content)
		case name == meta.LogName && !r.refs.Empty(): // putBarrier has replaced it
			return nil
		}
		return put(name, size, content)
	})

	if err != nil || r.refs.Empty() {
		return err
	}
	return putBytes(put, tierformat.ReferencesFile, r.refs.Encode())
}

func (r *referring) noteWindow(dir string, note io.Reader) error {
	var w tierformat.Window
	err := json.NewDecoder(note).Decode(&w)
	r.refs.Windows[dir] = w
	return err
}

// share refers to a file by its parts, and uploads those that are new.
func (r *referring) share(name string, size int64, content io.Reader) error {
	if r.stored == nil {
		stored, err := reusableParts(r.ctx, r.bucket)
		if err != nil {
			return err
		}
		r.stored = stored
	}

	file := tierformat.SharedFile{Name: name, Size: size}
	for left := size; left > 0; left -= partBytes {
		b := make([]byte, min(left, partBytes)) // not reused: an HTTP client may read on after its request has failed
		if _, err := io.ReadFull(content, b); err != nil {
			return err
		}

		part, err := r.store(b)
		if err != nil {
			return err
		}
		file.Parts = append(file.Parts, part)
		r.count(int64(len(b)))
	}

	r.refs.Files = append(r.refs.Files, file)
	return nil
}

// store returns the name of a part with this content. It reads back the end of one that it uploads.
func (r *referring) store(b []byte) (name string, err error) {
	content := partContent{sha256.Sum256(b), int64(len(b))}
	if name, ok := r.stored[content]; ok {
		r.reused += content.size
		return name, r.ctx.Err()
	}

	name = tierformat.Part{Backup: r.stamp, Sum: content.sum}.String()
	for range putAttempts {
		err = blob.PutBytes(r.ctx, r.bucket, name, b)
		if err == nil {
			_, err = r.bucket.Get(r.ctx, name, content.size-1, 1)
		}
		if err == nil {
			r.stored[content] = name
			break
		}
	}
	return name, err
}

// putBarrier puts both files of the metadata, with barrierKey added to an image's snapshot.
func putBarrier(put plog.PutFile, content io.Reader) error {
	b, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	state, rev, err := meta.DecodeSnapshot(meta.SnapshotName, b)
	if err != nil {
		return err
	}

	barrier := meta.Change{Rev: rev + 1, Ops: []meta.Op{{Key: barrierKey, Value: []byte(barrierText)}}}
	log, snapshot := meta.Image(state.With(barrier), barrier.Rev)
	if err := putBytes(put, meta.SnapshotName, snapshot); err != nil {
		return err
	}
	return putBytes(put, meta.LogName, log)
}
