package tier

import (
	"context"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
	"sekali/store"
)

const backupsKept = 2

// census finds what is dead. It takes nothing for dead without proof: an object of a partition that has no key stays,
// since the key may have been lost, and so does any name that sekali does not give.
type census struct {
	catalog
	bucket blob.Store
	listed []blob.Object
	state  *meta.State
	claim  claim

	live    map[string]bool // what a key or a kept backup names
	dead    []string        // objects and keys, each before those that it vouches for
	unknown int
}

// takeCensus lists before it reads the metadata, so that it knows the key from which each listed upload began.
func (t *Tier) takeCensus(ctx context.Context) (c *census, err error) {
	c = &census{bucket: t.c.Bucket, live: map[string]bool{}}
	for _, prefix := range []string{
		tierformat.ClaimsPrefix, tierformat.DeadPrefix, tierformat.SegmentsPrefix, tierformat.BackupsPrefix,
	} {
		listed, err := t.c.Bucket.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		c.listed = append(c.listed, listed...)
	}
	if c.state, c.claim, err = t.verify(ctx); err != nil {
		return nil, err
	}
	if c.catalog, err = t.readCatalog(c.state); err != nil {
		return nil, err
	}
	for _, id := range c.ids {
		if k := c.keys[id]; c.topics[id.Topic] {
			m, err := tierformat.LoadManifest(ctx, c.bucket, k)
			if err != nil {
				return nil, err
			}
			c.live[k.Manifest] = k.Holds()
			c.keep(m)
		}
	}
	if err := c.judgeBackups(ctx); err != nil {
		return nil, err
	}
	c.judgeSegments()
	return c, nil
}

func (c *census) keep(m tierformat.Manifest) {
	for _, o := range m.Objects {
		c.live[o.Log(m.ID)], c.live[o.Index(m.ID)] = true, true
	}
}

// keptBackups returns the newest finished backups, and the very newest, which may be under way.
func (c *census) keptBackups() []tierformat.Stamp {
	var finished []tierformat.Stamp
	var newest tierformat.Stamp
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		if ok && file == store.ManifestFile && o.Size > 0 { // an upload that failed may leave it empty
			finished = append(finished, b)
		}
		if ok && b.Compare(newest) > 0 {
			newest = b
		}
	}
	slices.SortFunc(finished, tierformat.Stamp.Compare)
	return append(finished[max(len(finished)-backupsKept, 0):], newest)
}

func (c *census) judgeBackups(ctx context.Context) error {
	kept := c.keptBackups()
	var files []string
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		manifest, isManifest := strings.CutPrefix(file, store.ManifestsDir+"/")
		switch keep := slices.Contains(kept, b); {
		case !ok:
		case !keep && file == store.ManifestFile:
			c.dead = append(c.dead, o.Name)
		case !keep:
			files = append(files, o.Name)
		case isManifest && strings.HasSuffix(manifest, tierformat.ManifestSuffix):
			m, err := tierformat.LoadNamed(ctx, c.bucket, strings.TrimSuffix(o.Name, manifest), manifest)
			if err != nil {
				return err
			}
			c.keep(m)
		}
	}
	c.dead = append(c.dead, files...)
	return nil
}

func (c *census) judgeSegments() {
	var rest []string
	used := map[tierformat.ID]bool{}
	for _, o := range c.listed {
		n, ok := tierformat.ParseName(o.Name)
		if !ok {
			continue
		}
		used[n.ID] = true
		k, known := c.keys[n.ID]
		past := n.Seq < max(k.Seq, c.claim.Void) || known && !c.topics[n.ID.Topic]
		switch {
		case c.live[o.Name]:
		case past && n.Suffix == tierformat.ManifestSuffix:
			c.dead = append(c.dead, o.Name)
		case past:
			rest = append(rest, o.Name)
		case !known:
			c.unknown++
		}
	}
	for _, id := range c.ids {
		if !c.topics[id.Topic] && !used[id] { // it waits for the delay too, for the sake of late uploads
			rest = append(rest, id.Key())
		}
	}
	c.dead = append(c.dead, rest...)
}

func (c *census) oldClaims() (names []string) {
	for _, o := range c.listed {
		if !strings.HasPrefix(o.Name, tierformat.ClaimsPrefix) {
			continue
		}
		if g := generationOf(o.Name); g > 0 && g < generationOf(c.claim.Confirmed) {
			names = append(names, o.Name)
		}
	}
	return names
}
