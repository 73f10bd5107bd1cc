package tierbackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"sekali/backup"
	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
	"sekali/store"
)

// ErrObjectsMissing rejects the restore of a backup whose old records are not all in the bucket.
var ErrObjectsMissing = errors.New("objects of the backup are missing")

const (
	listedMax = 10 // losses that an error names
	// outlineDir holds, in memory, the files of a backup that say what it needs of the bucket.
	outlineDir = "/backup"
)

// Options say what Restore restores, and where.
type Options struct {
	From backup.Location
	// OpenTier returns the tier's bucket, or nil if none was named. It is needed only if the backup lies elsewhere and
	// lacks the objects.
	OpenTier func() (blob.Store, error)
	FS       vfs.FS
	Dir      string // missing or empty
	Now      int64  // wall milliseconds

	AcceptLoss  bool // go on in spite of ErrObjectsMissing
	VerifyFirst bool // read everything once before anything is written

	// Begin is told how many bytes will be read, Count how many more have been. Both or neither are nil.
	Begin, Count func(bytes int64)
}

// Result describes a restored directory.
type Result struct {
	Taken  string
	Tiered bool     // it needs a claim
	URL    string   // of the bucket, unless that is the default one or was not needed
	Lost   []string // the offsets whose objects are missing
}

// Restore makes a data directory of any backup. It has no claim, and its tiers end where its logs begin. Nothing is
// written to a bucket, and no object of a tier is downloaded.
func Restore(ctx context.Context, o Options) (Result, error) {
	if o.Count == nil {
		o.Begin, o.Count = func(int64) {}, func(int64) {}
	}
	if err := backup.Vacant(o.FS, o.Dir); err != nil {
		return Result{}, err
	}
	source, err := o.From.Open(ctx)
	if err != nil {
		return Result{}, err
	}
	r := &restore{o: o, source: source, outline: vfs.NewMem(), Result: Result{Taken: source.Manifest.Taken}}
	if err := r.plan(ctx); err != nil {
		return Result{}, err
	}
	if len(r.Lost) > 0 && !o.AcceptLoss {
		return Result{}, fmt.Errorf("%w in %s, in %d places:\n%s\nif this is the right bucket, take a newer backup or give "+
			"--accept-data-loss", ErrObjectsMissing, r.URL, len(r.Lost),
			strings.Join(r.Lost[:min(len(r.Lost), listedMax)], "\n"))
	}
	if err := r.begin(ctx); err != nil {
		return Result{}, err
	}
	return r.Result, source.Restore(ctx, o.FS, o.Dir, o.Now, o.Count, r.amend)
}

// restore is one Restore under way.
type restore struct {
	Result
	o       Options
	source  *backup.Source
	outline *vfs.Mem

	hasObjects bool       // the backup includes the default bucket
	bucket     blob.Store // once it is needed
	state      *meta.State
	rev        meta.Rev
}

func (r *restore) begin(ctx context.Context) error {
	if !r.o.VerifyFirst {
		r.o.Begin(r.source.Size)
		return nil
	}
	r.o.Begin(2 * r.source.Size)
	return r.source.Files(ctx, func(string) bool { return true }, func(_ string, content io.Reader) error {
		n, err := io.Copy(io.Discard, content)
		r.o.Count(n)
		return err
	})
}

func (r *restore) readOutline(ctx context.Context) error {
	files := blob.NewDir(r.outline, outlineDir)
	return r.source.Files(ctx, func(name string) bool {
		top, _, nested := strings.Cut(name, "/")
		r.hasObjects = r.hasObjects || top == store.RemoteDir
		return !nested || top == store.ManifestsDir
	}, func(name string, content io.Reader) error {
		b, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		return blob.PutBytes(ctx, files, name, b)
	})
}

// plan works out the metadata of the new directory.
func (r *restore) plan(ctx context.Context) error {
	if err := r.readOutline(ctx); err != nil {
		return err
	}
	state, rev, err := meta.Read(outlineDir, r.outline)
	if err != nil {
		return err
	}
	if r.Tiered = stored.InUse(state); !r.Tiered {
		return nil
	}
	if r.o.From.Prefix != "" {
		r.bucket, r.URL = r.o.From.Bucket, r.o.From.Bucket.String()
	}
	tiers, err := stored.Sorted(state)
	starts, startsErr := store.ReadOffsets(r.outline, outlineDir, store.StartFile)
	ends, endsErr := store.ReadOffsets(r.outline, outlineDir, store.MarkFile)
	if err := errors.Join(err, startsErr, endsErr); err != nil {
		return err
	}
	ops := []meta.Op{tier.Disown(true)}
	for _, p := range tiers {
		if p, err = r.fit(ctx, p, starts[p.Place()], ends[p.Place()]); err != nil {
			return fmt.Errorf("%s: %w", p.TP, err)
		}
		ops = append(ops, p.Op())
	}
	r.state, r.rev = state.With(meta.Change{Rev: rev + 1, Ops: ops}), rev+1
	return nil
}

// fit cuts a tier to what lies before the log [start, end) of the backup. The key was read after the log's image, so it
// may hold later records, and the outcomes of transactions that are open in the image.
func (r *restore) fit(ctx context.Context, p stored.Partition, start, end int64) (stored.Partition, error) {
	if !p.Holds() || p.Start >= start {
		return p.Holding("", tierformat.Manifest{Start: min(max(p.Start, start), end)}), nil
	}
	m, err := tierformat.LoadManifest(ctx, stored.Bucket(r.outline, outlineDir, nil), p.Key)
	if err != nil {
		return p, err
	}
	if m = m.Within(p.Start, start); !r.hasObjects {
		m, err = r.present(ctx, p.TP, m)
	}
	if p.End < start {
		r.Lost = append(r.Lost, fmt.Sprintf("%s: offsets %d to %d, which were never uploaded", p.TP, p.End, start-1))
	}
	return p.Holding(p.Manifest, m), err
}

// present notes the objects of m that the bucket lacks, and returns m without those at its beginning.
func (r *restore) present(ctx context.Context, tp store.TP, m tierformat.Manifest) (tierformat.Manifest, error) {
	sizes, err := r.list(ctx, m.ID.Prefix())
	if err != nil {
		return m, err
	}
	there := func(o tierformat.Object) bool {
		return sizes[o.Log(m.ID)] == o.Size && sizes[o.Index(m.ID)] == o.IndexSize
	}
	start := m.Start
	for i := 0; i < len(m.Objects); i++ {
		first := m.Objects[i]
		if there(first) {
			continue
		}
		for i+1 < len(m.Objects) && !there(m.Objects[i+1]) {
			i++
		}
		from, next := max(first.From, m.Start), m.Objects[i].Next
		if from == m.Start {
			start = next
		}
		r.Lost = append(r.Lost, fmt.Sprintf("%s: offsets %d to %d, from %s on", tp, from, next-1, first.Log(m.ID)))
	}
	return m.Within(start, m.End), nil
}

// list returns the sizes of objects in the tier's bucket.
func (r *restore) list(ctx context.Context, prefix string) (_ map[string]int64, err error) {
	if r.bucket == nil && r.o.OpenTier != nil {
		if r.bucket, err = r.o.OpenTier(); err != nil {
			return nil, err
		}
	}
	if r.bucket == nil {
		return nil, errors.New("its old records are in a bucket: give the daemon's sekali.tier.url by --config or --set")
	}
	r.URL = r.bucket.String()
	objects, err := r.bucket.List(ctx, prefix)
	sizes := make(map[string]int64, len(objects))
	for _, o := range objects {
		sizes[o.Name] = o.Size
	}
	return sizes, err
}

func (r *restore) amend() error {
	if !r.Tiered {
		return nil
	}
	log, snapshot := meta.Image(r.state, r.rev)
	return errors.Join(vfs.WriteFileAtomic(r.o.FS, r.o.Dir, meta.SnapshotName, snapshot),
		vfs.WriteFileAtomic(r.o.FS, r.o.Dir, meta.LogName, log))
}
