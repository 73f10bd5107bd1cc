package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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

	missing int                    // objects that a key names and the bucket lacks
	lacking map[tierformat.ID]bool // partitions whose dead objects stay, since they may replace what is missing
	damaged []tierformat.Stamp     // backups
}

// takeCensus lists before it reads the metadata, so that it knows the key from which each listed upload began.
func (t *Tier) takeCensus(ctx context.Context) (c *census, err error) {
	c = &census{bucket: t.c.Bucket, live: map[string]bool{}, lacking: map[tierformat.ID]bool{}}
	for _, prefix := range []string{
		tierformat.ClaimsPrefix, tierformat.DeadPrefix, tierformat.SegmentsPrefix, tierformat.BackupsPrefix,
	} {
		listed, err := t.c.Bucket.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		c.listed = append(c.listed, listed...)
	}
	slices.SortFunc(c.listed, func(a, b blob.Object) int { return strings.Compare(a.Name, b.Name) })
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
			if err := c.lookFor(ctx, m); err != nil {
				return nil, err
			}
		}
	}
	if err := t.findDamagedBackups(ctx, c); err != nil {
		return nil, err
	}
	if err := c.judgeBackups(ctx); err != nil {
		return nil, err
	}
	c.judgeSegments()
	return c, nil
}

// sizeOf is -1 for an object that was not listed.
func (c *census) sizeOf(name string) int64 {
	byName := func(o blob.Object, name string) int { return strings.Compare(o.Name, name) }
	if i, ok := slices.BinarySearchFunc(c.listed, name, byName); ok {
		return c.listed[i].Size
	}
	return -1
}

// lookFor counts the missing objects of a manifest. It lists again for them, since they may be newer than c.listed.
func (c *census) lookFor(ctx context.Context, m tierformat.Manifest) error {
	if !slices.ContainsFunc(m.Objects, func(o tierformat.Object) bool {
		return c.sizeOf(o.Log(m.ID)) < o.Size || c.sizeOf(o.Index(m.ID)) < o.IndexSize
	}) {
		return nil
	}
	flaws, err := Absent(ctx, c.bucket, m)
	c.missing, c.lacking[m.ID] = c.missing+len(flaws), len(flaws) > 0
	return err
}

func (c *census) keep(m tierformat.Manifest) {
	for _, o := range m.Objects {
		c.live[o.Log(m.ID)], c.live[o.Index(m.ID)] = true, true
	}
}

// backups returns the finished backups, newest first, and the very newest, which may be under way.
func (c *census) backups() (finished []tierformat.Stamp, newest tierformat.Stamp) {
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		if ok && file == store.ManifestFile && o.Size > 0 { // an upload that failed may leave it empty
			finished = append(finished, b)
		}
		if ok && b.Compare(newest) > 0 {
			newest = b
		}
	}
	slices.SortFunc(finished, func(a, b tierformat.Stamp) int { return b.Compare(a) })
	return finished, newest
}

// findDamagedBackups reads the backups that are to replace older ones, until enough of them are sound.
func (t *Tier) findDamagedBackups(ctx context.Context, c *census) error {
	finished, _ := c.backups()
	if len(finished) <= backupsKept || t.c.ReadBackup == nil {
		return nil
	}
	for i := 0; i < len(finished) && i < backupsKept+len(c.damaged); i++ {
		_, err := twice(func() (any, error) {
			return nil, t.c.ReadBackup(ctx, c.bucket, tierformat.BackupsPrefix+finished[i].String()+"/")
		})
		if errors.Is(err, tierformat.ErrDamaged) {
			c.damaged = append(c.damaged, finished[i])
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *census) damageText() string {
	if len(c.damaged) == 0 {
		return ""
	}
	return fmt.Sprintf("the backup %s is damaged, so what it would replace stays until newer ones are sound", c.damaged[0])
}

// keptBackups returns the finished backups from the oldest of the sound ones that are kept, and the very newest.
func (c *census) keptBackups() []tierformat.Stamp {
	finished, newest := c.backups()
	kept := finished[:min(len(finished), backupsKept+len(c.damaged))]
	slices.Reverse(kept)
	return append(kept, newest)
}

func (c *census) judgeBackups(ctx context.Context) error {
	kept := c.keptBackups()
	var files []string
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		manifest, isManifest := strings.CutPrefix(file, store.ManifestsDir+"/")
		switch keep := slices.Contains(kept, b); {
		case !ok, !keep && c.missing > 0: // an old backup may have the missing records as a segment
		case !keep && file == store.ManifestFile:
			c.dead = append(c.dead, o.Name)
		case !keep:
			files = append(files, o.Name)
		case isManifest && strings.HasSuffix(manifest, tierformat.ManifestSuffix):
			m, err := twice(func() (tierformat.Manifest, error) {
				return tierformat.LoadNamed(ctx, c.bucket, strings.TrimSuffix(o.Name, manifest), manifest)
			})
			if n, _ := tierformat.ParseName(manifest); errors.Is(err, tierformat.ErrDamaged) {
				c.lacking[n.ID], c.damaged = true, append(c.damaged, b)
			} else if err != nil {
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
		case c.live[o.Name], c.lacking[n.ID]:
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

// judgeClaims returns the claims and knocks that may go at once, and the delete delay that counts: the longest that any
// of the others states (B13). Those are dead like any object, so a longer delay counts once more after it was lowered.
// As long as a twin's object is there, nothing else is dead, nor is what a fork spares. held explains these cases.
func (c *census) judgeClaims(own time.Duration, lineage string) (old []string, delay time.Duration, held string) {
	knocks := map[string]bool{} // of this cluster's nodes: whether they are over
	for _, h := range c.claim.Guests {
		knocks[h.Knock] = false
	}
	for _, h := range c.claim.Homes {
		knocks[h.Knock] = true
	}
	finished, _ := c.backups()
	// Until the owner has a backup of its own, a restore needs the protests against the former one.
	succeeded := len(finished) == 0 || finished[0].Generation >= c.claim.Taken
	var twins []string
	delay = own
	for _, o := range c.listed {
		if !strings.HasPrefix(o.Name, tierformat.ClaimsPrefix) {
			continue
		}
		m := parseMark(o.Name)
		over, ours := knocks[o.Name]
		outdated := !m.twin && m.generation > 0 && m.generation < generationOf(c.claim.Confirmed)
		switch {
		case m.protest && m.lineage != lineage && !succeeded:
			continue
		case over, m.twin && m.lineage != lineage, outdated && m.delay <= own:
			old = append(old, o.Name)
			continue
		case outdated:
			c.dead = append(c.dead, o.Name)
		case m.twin && !ours:
			twins = append(twins, o.Name)
		}
		if m.delay > delay {
			delay, held = m.delay, fmt.Sprintf("the delete delay is %v, not %v, until it has passed for %s", m.delay, own,
				o.Name)
		}
	}
	if len(twins) > 0 {
		c.dead, held = twins, fmt.Sprintf("a snapshot of this cluster, or its original, has been started on the same "+
			"bucket: nothing is deleted there until it has been stopped for %v", delay)
	}
	if f := c.claim.fork(c.listed); f.Generation > 0 {
		c.dead, held = slices.DeleteFunc(c.dead, f.spares), f.String()
	}
	return old, delay, held
}
