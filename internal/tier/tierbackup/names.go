// Package tierbackup takes backups of tiered topics, which refer to the bucket for old records, and restores them.
package tierbackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/backup"
	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/store"
)

// listed is a backup in a tier's bucket.
type listed struct {
	tierformat.Stamp
	finished bool
}

// list returns the backups of a tier, oldest first.
func list(ctx context.Context, bucket blob.Store) (all []listed, err error) {
	objects, err := bucket.List(ctx, tierformat.BackupsPrefix)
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
	return all, err
}

func finished(all []listed) []listed {
	return slices.DeleteFunc(all, func(b listed) bool { return !b.finished })
}

// Find returns the finished backup of that name in a tier's bucket. Without a name it returns the newest, or the bucket
// itself if that is a backup.
func Find(ctx context.Context, bucket blob.Store, name string) (backup.Location, error) {
	at := backup.Location{Bucket: bucket}
	if name == "" {
		if _, err := bucket.Get(ctx, store.ManifestFile, 0, 1); !errors.Is(err, blob.ErrNotFound) {
			return at, err
		}
	}
	all, err := list(ctx, bucket)
	if err != nil {
		return at, err
	}
	var names []string
	for _, b := range finished(all) {
		names = append(names, b.String())
	}
	if len(names) == 0 {
		return at, fmt.Errorf("%s: %w, and it holds none", bucket, backup.ErrNone)
	}
	if name = cmp.Or(name, names[len(names)-1]); !slices.Contains(names, name) {
		return at, fmt.Errorf("%s has no backup %q, only: %s", bucket, name, strings.Join(names, ", "))
	}
	at.Prefix = tierformat.BackupsPrefix + name + "/"
	return at, nil
}
