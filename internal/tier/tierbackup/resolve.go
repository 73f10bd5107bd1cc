package tierbackup

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// readReferences learns what the backup has left elsewhere in the bucket, and lifts the barrier to earlier releases.
func (r *restore) readReferences() error {
	b, err := vfs.ReadFileMax(r.files, path.Join(outlineDir, tierformat.ReferencesFile), vfs.ListFileMax)
	if err != nil {
		return vfs.IgnoreMissing(err)
	}
	r.refs, err = tierformat.DecodeReferences(b)
	if err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}

	r.rev++
	r.state = r.state.With(meta.Change{Rev: r.rev, Ops: []meta.Op{{Key: barrierKey}}})
	return nil
}

// referredBytes is about how much resolve downloads.
func (r *restore) referredBytes() (n int64) {
	for _, f := range r.refs.Files {
		n += f.Size
	}
	for _, w := range r.windows {
		for _, o := range w.tier.Objects {
			n += o.Size
		}
	}
	return n
}

// resolve downloads what the backup refers to, durably. The directory is then as if the backup had held all of it.
func (r *restore) resolve(ctx context.Context) error {
	if r.refs.Empty() {
		return nil
	}
	if err := r.openBucket(); err != nil {
		return err
	}

	for _, f := range r.refs.Files {
		// The start finds the file missing, and rebuilds the ids from the log.
		if err := r.downloadShared(ctx, f); stored.IsLoss(err) {
			r.Doubts = append(r.Doubts, fmt.Sprintf("the first start rebuilds the message ids of %s from its records, and "+
				"keeps them for a whole window from now: %v", path.Dir(f.Name), err))
		} else if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}

	if err := r.downloadWindows(ctx); err != nil {
		return err
	}
	return r.o.FS.Remove(path.Join(r.o.Dir, tierformat.ReferencesFile))
}

func (r *restore) downloadShared(ctx context.Context, f tierformat.SharedFile) error {
	if r.bucket == nil {
		return fmt.Errorf("sekali.tier.url is not set: %w", blob.ErrNotFound)
	}

	return writeFile(r.o.FS, path.Join(r.o.Dir, f.Name), func(to io.Writer) error {
		for _, name := range f.Parts {
			b, err := blob.GetAll(ctx, r.bucket, name)
			if err != nil {
				return err
			}
			if part, _ := tierformat.ParsePart(name); sha256.Sum256(b) != part.Sum {
				return fmt.Errorf("object %s is %w", name, tierformat.ErrDamaged)
			}

			if _, err := to.Write(b); err != nil {
				return err
			}
			r.o.Count(int64(len(b)))
		}
		return nil
	})
}

// downloadWindows extends the logs backwards, and lowers their starts.
func (r *restore) downloadWindows(ctx context.Context) error {
	starts, err := store.ReadOffsets(r.o.FS, r.o.Dir, store.StartFile)
	if err != nil {
		return err
	}

	for _, w := range r.windows {
		start, err := w.download(ctx)
		switch {
		case err == nil:
		case !stored.IsLoss(err):
			return fmt.Errorf("%s: %w", w.partition.TP, err)
		case !r.o.AcceptLoss:
			return fmt.Errorf("%w or damaged: %s: %w. Put the object back or try another backup. With --accept-data-loss, "+
				"repeats of the records below offset %d are stored again", ErrObjectsMissing, w.partition.TP, err, start)
		default:
			r.Lost = append(r.Lost, fmt.Sprintf("%s: the message ids below offset %d, whose repeats are stored again: %v",
				w.partition.TP, start, err))
		}

		starts[w.partition.Place()] = start
	}
	return store.WriteOffsets(r.o.FS, r.o.Dir, store.StartFile, starts)
}

// writeFile makes a new, durable file of what fill writes. After an error there is none.
func writeFile(fs vfs.FS, name string, fill func(io.Writer) error) error {
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	to := bufio.NewWriterSize(io.NewOffsetWriter(f, 0), 256<<10)
	err = fill(to)
	if err == nil {
		err = errors.Join(to.Flush(), f.Datasync())
	}
	if err := cmp.Or(f.Close(), err); err != nil {
		return cmp.Or(fs.Remove(name), fs.SyncDir(path.Dir(name)), err)
	}
	return fs.SyncDir(path.Dir(name))
}
