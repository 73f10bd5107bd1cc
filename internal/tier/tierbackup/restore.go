package tierbackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/vfs"
	"sekali/meta"
)

// ErrObjectsMissing rejects the restore of a backup whose old records are not all in the bucket.
var ErrObjectsMissing = errors.New("objects of the backup are missing")

// ErrForked rejects the newest backup of a tier, since it may be a test copy's.
var ErrForked = errors.New("two directories have gone on from one snapshot of the cluster, so this backup may be a " +
	"test copy's")

// Options say what Restore restores, and where.
type Options struct {
	From backup.Location
	// OpenTier returns the tier's bucket, or nil if none was named. It is needed only if the backup lies elsewhere and
	// lacks the objects.
	OpenTier func() (blob.Store, error)
	FS       vfs.FS
	Dir      string // missing or empty
	Now      int64  // wall milliseconds

	Chosen      bool // the user has named the backup, so there is no ErrForked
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
	Doubts []string // why the backup may be of another history than the user wants

	Later    []tierstatus.Loss // what the tier's bucket has beyond the backup, and a claim gives up
	Newer    string            // the tier's newest backup, if that has some of it
	LaterErr error             // why those two are not known
}

// Restore makes a data directory of any backup. It has no claim, and its tiers end where the backup's logs begin.
// Nothing is written to a bucket, and of a tier only the window of message ids is downloaded. ErrObjectsMissing comes
// with the result's URL.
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

	r := &restore{o: o, source: source, Result: Result{Taken: source.Manifest.Taken}}
	if err := r.plan(ctx); err != nil {
		return Result{}, err
	}
	if len(r.Lost) > 0 && !o.AcceptLoss {
		return r.Result, fmt.Errorf("%w in %s, in %d places:\n%s\nIf this is the right bucket, put the objects back or try "+
			"other backups before you give --accept-data-loss: an older one may hold these records itself, although it "+
			"lacks what was written after it", ErrObjectsMissing, r.URL, len(r.Lost), strings.Join(r.Lost, "\n"))
	}

	if err := r.begin(ctx); err != nil {
		return Result{}, err
	}
	source.Size += r.referredBytes() // a disk that is too small is refused before the download
	if err := source.Restore(ctx, o.FS, o.Dir, o.Now, o.Count, func() error { return r.amend(ctx) }); err != nil {
		return Result{URL: r.URL}, err
	}

	r.LaterErr = r.compare(ctx)
	return r.Result, nil
}

// compare finds what a claim by the new directory would give up.
func (r *restore) compare(ctx context.Context) (err error) {
	if r.bucket == nil && r.Tiered && !r.hasObjects && r.o.OpenTier != nil {
		r.bucket, err = r.o.OpenTier()
	}
	if err != nil {
		return err
	}
	if r.bucket == nil {
		r.bucket = r.o.From.Bucket // a tier may have begun beside a backup by hand
	}

	survey, err := newSurvey(ctx, r.bucket, tier.Fork{}, r.o.From.Serial)
	if err != nil {
		return err
	}

	var behind bool
	r.Later, behind, err = survey.Losses(ctx, Claimant{State: r.state, Log: func(id tierformat.ID) Log {
		log := r.logs[id]
		return Log{Start: log.Start, End: log.End, EpochAt: log.EpochAt}
	}})
	if behind {
		r.Newer = survey.Backup
	}
	return err
}

// restore is one Restore under way.
type restore struct {
	Result
	*outline // plan changes its metadata into that of the new directory
	o        Options
	source   *backup.Source
	bucket   blob.Store // once it is needed

	refs    tierformat.References
	windows []*window
}

func (r *restore) begin(ctx context.Context) error {
	if !r.o.VerifyFirst {
		r.o.Begin(r.source.Size + r.referredBytes())
		return nil
	}

	r.o.Begin(2*r.source.Size + r.referredBytes())
	return r.source.Files(ctx, func(string) bool { return true }, func(_ string, content io.Reader) error {
		n, err := io.Copy(io.Discard, content)
		r.o.Count(n)
		return err
	})
}

// plan works out the metadata of the new directory.
func (r *restore) plan(ctx context.Context) (err error) {
	r.outline, err = readOutline(ctx, r.source)
	if err != nil {
		return err
	}
	if err := r.readReferences(); err != nil {
		return err
	}

	r.Tiered = stored.InUse(r.state) || !r.refs.Empty()
	if !r.Tiered {
		return nil
	}

	if _, _, own := tierformat.ParseBackup(r.o.From.Prefix); own {
		r.bucket, r.URL = r.o.From.Bucket, r.o.From.Bucket.String()
		if err := r.judgeHistory(ctx); err != nil {
			return err
		}
	}

	tiers, err := stored.Sorted(r.state)
	if err != nil {
		return err
	}
	ops := []meta.Op{tier.Disown(r.state, true)}
	for _, p := range tiers {
		p, err = r.fit(ctx, p, r.logs[p.ID()].Start, r.logs[p.ID()].End)
		if err == nil {
			err = r.planWindow(ctx, p)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p.TP, err)
		}
		ops = append(ops, p.Op())
	}

	r.rev++
	r.state = r.state.With(meta.Change{Rev: r.rev, Ops: ops})
	return nil
}

// judgeHistory finds out whether a backup of the tier's may be that of a copy of the cluster (B16).
func (r *restore) judgeHistory(ctx context.Context) error {
	p, err := tier.PedigreeOf(ctx, r.bucket, r.state)
	if p.Ousted {
		r.Doubts = append(r.Doubts, "the bucket was taken over after this backup, so it may be of a history that was "+
			"given up")
	}

	this, _, _ := tierformat.ParseBackup(r.o.From.Prefix)
	if err != nil || p.Fork.Generation == 0 || this.Generation <= p.Fork.Generation {
		return err
	}

	all, err := list(ctx, r.bucket)
	if err != nil {
		return err
	}
	other := "The bucket has no backup from before that"
	for _, b := range finished(all) {
		if b.Generation <= p.Fork.Generation {
			other = "The last one from before that is --backup " + b.String()
		}
	}

	switch {
	case p.Fork.Protest == "":
		r.Doubts = append(r.Doubts, "no claim has confirmed since the upgrade from 0.3.0 that this backup is not a test "+
			"copy's. "+other)
	case r.o.Chosen:
		r.Doubts = append(r.Doubts, ErrForked.Error()+". "+other)
	default:
		return fmt.Errorf("%w. %s, and the newest is --backup %s", ErrForked, other, this)
	}
	return nil
}

// fit cuts a tier to what lies before the log [start, end) of the backup. The key was read after the log's image, so it
// may hold later records, and the outcomes of transactions that are open in the image.
func (r *restore) fit(ctx context.Context, p stored.Partition, start, end int64) (stored.Partition, error) {
	if !p.Holds() || p.Start >= start {
		return p.Holding("", tierformat.Manifest{Start: min(max(p.Start, start), end)}), nil
	}

	m, err := tierformat.LoadManifest(ctx, stored.Bucket(r.files, outlineDir, nil), p.Key)
	if err != nil {
		return p, err
	}
	m = m.Within(p.Start, start)
	if !r.hasObjects {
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
		for i+1 < len(m.Objects) && !there(m.Objects[i+1]) { // missing objects in a row are one loss
			i++
		}

		from, next := max(first.From, m.Start), m.Objects[i].Next
		if from == m.Start {
			start = next
		}
		lost := extend(tierstatus.Loss{Topic: tp.Topic, Partition: tp.Partition, Last: -1}, m, from, next)
		r.Lost = append(r.Lost, fmt.Sprintf("%s, from %s on", lost, first.Log(m.ID)))
	}
	return m.Within(start, m.End), nil
}

// openBucket finds the tier's bucket. It stays nil if none was named.
func (r *restore) openBucket() (err error) {
	if r.bucket == nil && r.o.OpenTier != nil {
		r.bucket, err = r.o.OpenTier()
	}
	return err
}

// list returns the sizes of objects in the tier's bucket.
func (r *restore) list(ctx context.Context, prefix string) (map[string]int64, error) {
	if err := r.openBucket(); err != nil {
		return nil, err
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

// amend adds what the backup refers to, and replaces the restored metadata by what plan has made of it.
func (r *restore) amend(ctx context.Context) error {
	if !r.Tiered {
		return nil
	}
	if err := r.resolve(ctx); err != nil {
		return err
	}

	log, snapshot := meta.Image(r.state, r.rev)
	return errors.Join(vfs.WriteFileAtomic(r.o.FS, r.o.Dir, meta.SnapshotName, snapshot),
		vfs.WriteFileAtomic(r.o.FS, r.o.Dir, meta.LogName, log))
}
