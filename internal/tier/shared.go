package tier

import (
	"context"
	"errors"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

// PartsOf returns the names of the shared parts that a backup refers to. It must have a tierformat.ReferencesFile.
func PartsOf(ctx context.Context, bucket blob.Store, backup tierformat.Stamp) (names []string, _ error) {
	refs, err := twice(func() (tierformat.References, error) {
		b, err := blob.GetAll(ctx, bucket, tierformat.BackupsPrefix+backup.String()+"/"+tierformat.ReferencesFile)
		if err != nil {
			return tierformat.References{}, err
		}
		return tierformat.DecodeReferences(b)
	})

	for _, f := range refs.Files {
		names = append(names, f.Parts...)
	}
	return names, err
}

// judgeParts adds the dead shared parts to the census: those that no backup in the bucket has uploaded or refers to.
// Dead backups count too, so whatever keeps a backup keeps its parts.
//
// A backup under way has not listed its references yet. But it uses only its own parts and those of the newest finished
// backup, which is kept.
func (c *census) judgeParts(ctx context.Context) error {
	present, named := map[tierformat.Stamp]bool{}, map[string]bool{}
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		if !ok {
			continue
		}
		present[b] = true
		if file != tierformat.ReferencesFile {
			continue
		}

		parts, err := PartsOf(ctx, c.bucket, b)
		if errors.Is(err, tierformat.ErrDamaged) { // it may name any part, until it goes with its backup
			return nil
		} else if err != nil {
			return err
		}
		for _, name := range parts {
			named[name] = true
		}
	}

	_, newest := c.backups()
	for _, o := range c.listed {
		p, ok := tierformat.ParsePart(o.Name)
		uploaderGone := !present[p.Backup] && p.Backup.Compare(newest) < 0 // a later one may have only just begun
		if ok && uploaderGone && !named[o.Name] {
			c.dead = append(c.dead, o.Name)
			c.deadSizes[o.Name] = o.Size
		}
	}
	return nil
}
