package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

const backupsKept = 2

// objectsPerReading is how many listed objects the sweep collects before it reads the metadata and judges them. With
// more keys than that it collects as many as there are keys, so that the readings cost no more than the listing.
const objectsPerReading = 2000

// census finds what is dead. It takes nothing for dead without proof: an object of a partition that has no key stays,
// since the key may have been lost, and so does any name that sekali does not give.
type census struct {
	catalog
	bucket blob.Store
	listed []blob.Object // all but the objects of partitions
	state  *meta.State
	claim  claim

	dead      []string // objects and keys, each before those that it vouches for
	deadSizes map[string]int64
	unknown   int

	copies  map[tierformat.ID][]string // the manifests in kept backups
	missing map[tierformat.ID]int      // objects that a key names and the bucket lacks
	damaged []tierformat.Stamp         // backups
}

// takeCensus lists an object before it reads the metadata by which it judges that, so that it knows the key from which
// each listed upload began.
func (t *Tier) takeCensus(ctx context.Context) (*census, error) {
	c := &census{bucket: t.c.Bucket, deadSizes: map[string]int64{}, missing: map[tierformat.ID]int{}}
	for _, prefix := range []string{tierformat.ClaimsPrefix, tierformat.DeadPrefix, tierformat.BackupsPrefix} {
		listed, err := t.c.Bucket.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		c.listed = append(c.listed, listed...)
	}

	if err := t.findDamagedBackups(ctx, c); err != nil {
		return nil, err
	}
	old := c.judgeBackups()
	if err := c.judgeParts(ctx); err != nil {
		return nil, err
	}
	if err := t.judgePartitions(ctx, c); err != nil {
		return nil, err
	}

	if c.missingObjects() == 0 { // otherwise an old backup may have the missing records as a segment
		c.dead = append(old, c.dead...)
	}
	return c, nil
}

func (c *census) missingObjects() (n int) {
	for _, count := range c.missing {
		n += count
	}
	return n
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

// judgeBackups notes the manifests of the kept backups, and returns the objects of the others.
func (c *census) judgeBackups() []string {
	kept := c.keptBackups()
	c.copies = map[tierformat.ID][]string{}

	var marks, files []string
	for _, o := range c.listed {
		b, file, ok := tierformat.ParseBackup(o.Name)
		manifest, isManifest := strings.CutPrefix(file, store.ManifestsDir+"/")
		switch keep := slices.Contains(kept, b); {
		case !ok:
		case !keep && file == store.ManifestFile:
			marks = append(marks, o.Name)
			c.deadSizes[o.Name] = o.Size
		case !keep:
			files = append(files, o.Name)
			c.deadSizes[o.Name] = o.Size
		case isManifest && strings.HasSuffix(manifest, tierformat.ManifestSuffix):
			n, _ := tierformat.ParseName(manifest)
			c.copies[n.ID] = append(c.copies[n.ID], o.Name)
		}
	}

	// A backup's manifest goes first, so that one which is partly deleted does not pass for finished.
	return append(marks, files...)
}

// listing is the objects of one partition, with their sizes.
type listing struct {
	id    tierformat.ID
	sizes map[string]int64
}

// judgePartitions walks through the partitions' objects, and holds only a few partitions at a time. A store that does
// not list a partition's objects together costs more requests, since each object is judged by itself.
func (t *Tier) judgePartitions(ctx context.Context, c *census) error {
	var held []listing
	count := 0
	seen := map[tierformat.ID]bool{}
	err := c.bucket.Walk(ctx, tierformat.SegmentsPrefix, func(o blob.Object) (err error) {
		n, ok := tierformat.ParseName(o.Name)
		if !ok {
			return nil
		}

		if len(held) == 0 || held[len(held)-1].id != n.ID {
			if count >= max(objectsPerReading, len(c.ids)) {
				err = t.judgeListings(ctx, c, held)
				held, count = nil, 0
			}
			held = append(held, listing{n.ID, map[string]int64{}})
			seen[n.ID] = true
		}

		held[len(held)-1].sizes[o.Name] = o.Size
		count++
		return err
	})
	if err == nil {
		err = t.judgeListings(ctx, c, held)
	}

	// The walk has not shown the partitions that have a key and no objects.
	for _, id := range c.ids {
		switch {
		case seen[id] || err != nil:
		case c.topics[id.Topic]:
			err = c.judgeListing(ctx, listing{id: id}) // all its objects may be missing
		default: // the key of a deleted topic waits for the delay too, for the sake of late uploads
			c.dead = append(c.dead, id.Key())
		}
	}
	return err
}

// judgeListings judges partitions that have been listed, by metadata that it reads only now.
func (t *Tier) judgeListings(ctx context.Context, c *census, held []listing) (err error) {
	c.state, c.claim, err = t.verify(ctx)
	if err == nil {
		c.catalog, err = t.readCatalog(c.state)
	}

	for i := 0; i < len(held) && err == nil; i++ {
		err = c.judgeListing(ctx, held[i])
	}
	return err
}

// judgeListing adds a partition's dead objects to the census: those that neither its key nor a kept backup names, and
// that can no longer be published or belong to a deleted topic. Manifests go before the objects that they list.
func (c *census) judgeListing(ctx context.Context, l listing) error {
	k, known := c.keys[l.id]
	if known && c.topics[l.id.Topic] {
		if err := c.dropNamedByKey(ctx, l, k); err != nil {
			return err
		}
	}
	if c.missing[l.id] > 0 { // the dead objects stay, since they may replace what is missing
		return nil
	}

	if err := c.dropNamedByBackups(ctx, l); err != nil {
		return err
	}

	// An upload since the restore shows that the partition has had a key. That may have named older objects too, so
	// nothing is void while it is lost.
	keyLost := !known && l.reaches(c.claim.Void)

	var rest []string
	for _, name := range slices.Sorted(maps.Keys(l.sizes)) {
		n, _ := tierformat.ParseName(name)
		superseded := !keyLost && n.Seq < max(k.Seq, c.claim.Void)
		topicDeleted := known && !c.topics[n.ID.Topic]
		switch past := superseded || topicDeleted; {
		case past && n.Suffix == tierformat.ManifestSuffix:
			c.dead = append(c.dead, name)
			c.deadSizes[name] = l.sizes[name]
		case past:
			rest = append(rest, name)
			c.deadSizes[name] = l.sizes[name]
		case !known:
			c.unknown++
		}
	}
	c.dead = append(c.dead, rest...)
	return nil
}

// reaches reports whether an object has that sequence number or a higher one.
func (l listing) reaches(seq int64) bool {
	for name := range l.sizes {
		if n, _ := tierformat.ParseName(name); n.Seq >= seq {
			return true
		}
	}
	return false
}

// drop takes a manifest's objects out of the listing, and reports whether it had them all in full.
func (l listing) drop(m tierformat.Manifest) (complete bool) {
	complete = true
	for _, o := range m.Objects {
		for _, want := range []blob.Object{{Name: o.Log(m.ID), Size: o.Size}, {Name: o.Index(m.ID), Size: o.IndexSize}} {
			size, found := l.sizes[want.Name]
			complete = complete && found && size >= want.Size
			delete(l.sizes, want.Name)
		}
	}
	return complete
}

// dropNamedByKey takes what a key needs out of the listing, and counts the objects that are missing. It lists again for
// those, since they may be newer than the listing.
func (c *census) dropNamedByKey(ctx context.Context, l listing, k tierformat.Key) error {
	root, err := tierformat.LoadRoot(ctx, c.bucket, k)
	if err != nil || !k.Holds() {
		return err
	}

	delete(l.sizes, k.Manifest)
	for _, page := range root.Pages {
		delete(l.sizes, page.Name(l.id))
	}

	// Pages outside the key's offsets are read too: a backup copies them, so their loss must show.
	m, err := root.Load(ctx, c.bucket, root.Start, root.Tail.End)
	m = m.Within(k.Start, k.End)
	if err != nil || l.drop(m) {
		return err
	}

	flaws, err := Absent(ctx, c.bucket, m)
	c.missing[l.id] = len(flaws)
	return err
}

// dropNamedByBackups takes what the kept backups need out of the listing. It empties the listing if a backup's manifest
// is damaged, since that may name anything.
func (c *census) dropNamedByBackups(ctx context.Context, l listing) error {
	for _, name := range c.copies[l.id] {
		b, file, _ := tierformat.ParseBackup(name)
		manifest := strings.TrimPrefix(file, store.ManifestsDir+"/")
		m, err := twice(func() (tierformat.Manifest, error) {
			return tierformat.LoadNamed(ctx, c.bucket, strings.TrimSuffix(name, manifest), manifest)
		})
		if errors.Is(err, tierformat.ErrDamaged) {
			clear(l.sizes)
			if finished, _ := c.backups(); slices.Contains(finished, b) { // otherwise its pages may be on their way
				c.damaged = append(c.damaged, b)
			}
		} else if err != nil {
			return err
		}
		l.drop(m)
	}
	return nil
}

// judgeClaims returns the claims and knocks that may go at once, and the delete delay that counts: the longest that any
// of the others states (B13). Those are dead like any object, so a longer delay counts once more after it was lowered.
// As long as a twin's object is there, nothing else is dead, nor is what a fork keeps. held explains these cases.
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
			delay = m.delay
			held = fmt.Sprintf("the delete delay is %v, not %v, until it has passed for %s", m.delay, own, o.Name)
		}
	}

	if len(twins) > 0 {
		c.dead = twins
		held = fmt.Sprintf("a snapshot of this cluster, or its original, has been started on the same "+
			"bucket: nothing is deleted there until it has been stopped for %v", delay)
	}
	if f := c.claim.fork(c.listed); f.Generation > 0 {
		c.dead = slices.DeleteFunc(c.dead, f.keeps)
		held = f.String()
	}

	return old, delay, held
}
