// Package tierbackup takes backups of tiered topics, which refer to the bucket for old records, and restores them.
package tierbackup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
)

// listed is a backup in a tier's bucket.
type listed struct {
	tierformat.Stamp
	finished bool
}

// list returns the backups of a tier, oldest first.
func list(ctx context.Context, bucket blob.Store) ([]listed, error) {
	objects, err := bucket.List(ctx, tierformat.BackupsPrefix)
	return stampsOf(objects), err
}

func stampsOf(objects []blob.Object) (all []listed) {
	for _, o := range objects {
		stamp, file, ok := tierformat.ParseBackup(o.Name)
		if !ok {
			continue
		}
		if len(all) == 0 || all[len(all)-1].Stamp != stamp {
			all = append(all, listed{Stamp: stamp})
		}
		if file == store.ManifestFile && o.Size > 0 { // an upload that failed may leave it empty
			all[len(all)-1].finished = true
		}
	}

	slices.SortFunc(all, func(a, b listed) int { return a.Compare(b.Stamp) })
	return all
}

func finished(all []listed) []listed {
	return slices.DeleteFunc(all, func(b listed) bool { return !b.finished })
}

// ByHand names the backup that is the whole of a prefix or a directory.
const ByHand = "."

// Entry describes a backup in a bucket.
type Entry struct {
	Name    string `json:"name"`
	ByHand  bool   `json:"by_hand,omitempty"` // the tier neither took it nor deletes it
	Taken   string `json:"taken,omitempty"`   // RFC 3339
	Bytes   int64  `json:"bytes"`             // without the objects that it refers to
	Problem string `json:"problem,omitempty"` // why it cannot be restored, as far as a listing shows
}

// entries returns the finished backups by name: those by hand, and then the tier's, oldest first.
func entries(ctx context.Context, bucket blob.Store) (all []Entry, _ error) {
	// A listing, since some stores deny the GET of a missing object.
	top, err := bucket.List(ctx, store.ManifestFile)
	if err != nil {
		return nil, err
	}
	if len(top) > 0 && top[0].Name == store.ManifestFile {
		all = append(all, Entry{Name: ByHand, ByHand: true})
	}

	objects, err := bucket.List(ctx, tierformat.BackupsPrefix)
	for _, o := range objects {
		dir, ok := strings.CutSuffix(o.Name, "/"+store.ManifestFile)
		if _, _, own := tierformat.ParseBackup(o.Name); ok && !own {
			all = append(all, Entry{Name: dir, ByHand: true})
		}
	}
	for _, b := range finished(stampsOf(objects)) {
		all = append(all, Entry{Name: b.String()})
	}
	return all, err
}

func (e Entry) in(bucket blob.Store) backup.Location {
	switch {
	case e.Name == ByHand:
		return backup.Location{Bucket: bucket}
	case e.ByHand:
		return backup.Location{Bucket: bucket, Prefix: e.Name + "/"}
	}
	return backup.Location{Bucket: bucket, Prefix: tierformat.BackupsPrefix + e.Name + "/"}
}

// List describes the finished backups in a bucket: those by hand, and then the tier's, oldest first.
func List(ctx context.Context, bucket blob.Store) ([]Entry, error) {
	all, err := entries(ctx, bucket)
	if err != nil {
		return nil, err
	}

	for i := range all {
		switch source, err := all[i].in(bucket).Open(ctx); {
		case err == nil:
			all[i].Taken, all[i].Bytes = source.Manifest.Taken, source.Size
		case IsDamage(err):
			all[i].Problem = err.Error()
		default:
			return nil, err
		}
	}
	return all, nil
}

// Before returns the newest of the tier's backups that precedes one of them and shows no damage, or "".
func Before(ctx context.Context, at backup.Location) (name string) {
	all, _ := List(ctx, at.Bucket) // it only adds to the report of another error
	for _, e := range all {
		if e.in(at.Bucket).Prefix == at.Prefix {
			return name
		}
		if !e.ByHand && e.Problem == "" {
			name = e.Name
		}
	}
	return ""
}

// ErrAmbiguous means that a URL is a backup and also has a tier's backups, so that neither is the obvious one.
var ErrAmbiguous = errors.New("holds both a backup that was taken by hand and the backups of a tier")

// Find returns the finished backup of that name in a bucket. Without a name it returns the newest of the tier's, or the
// bucket itself if that is a backup.
func Find(ctx context.Context, bucket blob.Store, name string) (at backup.Location, _ error) {
	all, err := entries(ctx, bucket)
	if err != nil {
		return at, err
	}
	if len(all) == 0 {
		return at, fmt.Errorf("%s: %w, and it holds none", bucket, backup.ErrNone)
	}

	switch first, last := all[0], all[len(all)-1]; {
	case name != "":
	case first.Name == ByHand && !last.ByHand:
		return at, fmt.Errorf("%s %w. Choose by --backup %s for the tier's newest, or --backup %s for the other", bucket,
			ErrAmbiguous, last.Name, ByHand)
	case first.Name == ByHand:
		name = ByHand
	case !last.ByHand:
		name = last.Name
	}

	var names []string
	for _, e := range all {
		names = append(names, e.Name)
		if e.Name == name {
			return e.in(bucket), nil
		}
	}
	if name == "" {
		return at, fmt.Errorf("%s: %w; choose by --backup among: %s", bucket, backup.ErrNone, strings.Join(names, ", "))
	}
	return at, fmt.Errorf("%s has no backup %q, only: %s", bucket, name, strings.Join(names, ", "))
}

// Overlaps reports whether a backup by hand at one URL would lie where the tier at another keeps or seeks its own.
func Overlaps(target, tierURL string) bool {
	below, ok := strings.CutPrefix(strings.TrimSuffix(target, "/")+"/", strings.TrimSuffix(tierURL, "/")+"/")
	return ok && (below == "" || slices.ContainsFunc([]string{
		tierformat.BackupsPrefix, tierformat.SegmentsPrefix, tierformat.ClaimsPrefix, tierformat.DeadPrefix,
	}, func(prefix string) bool { return strings.HasPrefix(below, prefix) }))
}
