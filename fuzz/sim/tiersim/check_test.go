package tiersim

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
)

// allowRetention raises the bound of the log start by what the settings permit now, batch by batch.
func (c *cluster) allowRetention() {
	n := c.leader()
	if !c.policy.Tier.On || !n.policy.Tier.On || !c.key().Holds() && n.key.Holds() {
		c.most = max(c.most, n.log.Offsets().Start)
	}
	for _, p := range []*tier.Policy{&c.policy, &n.policy} {
		newer, stable := sizeFrom(c.history, 0)+sizeFrom(c.tail, 0), n.log.Offsets().Stable
		for _, v := range c.history {
			newer -= int64(len(v))
			expired := p.RetainBytes >= 0 && newer >= p.RetainBytes ||
				p.RetainMs >= 0 && c.w.clock.Wall()-v.MaxTime() > p.RetainMs
			if expired && v.BaseOffset() <= c.most && v.LastOffset() < stable {
				c.most = max(c.most, v.LastOffset()+1)
			}
		}
	}
}

func sizeFrom(batches []batch.View, offset int64) (n int64) {
	for _, v := range batches {
		if v.BaseOffset() >= offset {
			n += int64(len(v))
		}
	}
	return n
}

// checkRetained allows a segment more than the limit, and one for each object that a restore or a partial replacement
// has cut: retention does not count those, since it cannot tell how much of them is live.
func (c *cluster) checkRetained() {
	const segmentBytesMax = 900
	p, kept := &c.policy, sizeFrom(c.history, c.key().Start)
	slack := segmentBytesMax * int64(1+c.w.seen["takeovers"]+c.w.seen["lost keys"]+c.w.seen["objects split"])
	if p.Tier.On && (p.RetainBytes >= 0 && kept > p.RetainBytes+slack ||
		p.RetainMs >= 0 && p.RetainMs < deleteDelay.Milliseconds() && kept > 0) || !p.Tier.On && c.key().Holds() {
		c.w.fail("progress", "retention keeps %d bytes", kept)
	}
}

func (c *cluster) checkSwap(by *node, before tierformat.Key) {
	w, k := c.w, c.key()
	if k == before || asIn(c.state, topicKey).Rev == 0 {
		return
	}
	w.logf("key: %d to %d, number %d", k.Start, k.End, k.Seq)
	c.allowRetention()
	switch {
	case by != c.leader():
		w.fail("B4", "a deposed leader has changed the key")
	case k.Seq < before.Seq || k.End > before.End && k.Holds() && !c.policy.Tier.On:
		w.fail("B4", "the key goes from %+v to %+v", before, k)
	case k.Holds() && k.End > by.log.Offsets().Stable:
		w.fail("B1", "the tier ends at %d, above the stable offset", k.End)
	}
	if k.Holds() && k.Manifest != before.Manifest && k.Start < k.Oldest.Next {
		m, err := tierformat.LoadManifest(context.Background(), contents(w.bucket.objects), k)
		if err == nil && k != k.Summing(m) {
			w.fail("B15", "the key %+v does not sum up %+v", k, m)
		}
	}
	c.earlier = append(c.earlier, k)
	w.use(c.named())
}

// named returns the objects that the key needs, all of which must exist.
func (c *cluster) named() (names []string) {
	if k := c.key(); k.Holds() {
		names = append(c.w.listed(k.Manifest, k.Start, k.End), k.Manifest)
		root, err := tierformat.DecodeRoot(k.Manifest, c.w.bucket.objects[k.Manifest])
		c.w.must(err)
		for _, page := range root.Pages {
			c.w.saw("pages")
			names = append(names, page.Name(partition))
		}
	}
	for _, name := range names {
		if c.w.bucket.objects[name] == nil && name != c.w.spoiled {
			c.w.fail("B7", "the key needs %s, which is gone", name)
		}
		if c.w.torn[name] {
			c.w.fail("B3", "the key needs %s, which is torn", name)
		}
	}
	return names
}

// listed returns the objects of a manifest that have offsets in [start, end).
func (w *world) listed(manifest string, start, end int64) (names []string) {
	own := manifest[strings.Index(manifest, tierformat.SegmentsPrefix):]
	m, err := tierformat.LoadNamed(context.Background(), contents(w.bucket.objects),
		strings.TrimSuffix(manifest, own), own)
	w.must(err)
	for _, o := range m.Objects {
		if o.Next > start && o.From < end {
			names = append(names, o.Log(partition), o.Index(partition))
		}
	}
	return names
}

// use notes which objects are needed from now on.
func (w *world) use(names []string) {
	for _, name := range w.used {
		w.lastUsed[name] = w.clock.Mono()
	}
	w.used = names
}

func (w *world) checkDeletion(name string) {
	at, once := w.lastUsed[name]
	if slices.Contains(w.used, name) || once && w.clock.Mono()-at < deleteDelay {
		w.fail("B7", "%s is deleted, although it was in use within the delay", name)
	}
}

func (w *world) checkOrphans() {
	needed := w.owner.named()
	if k := w.owner.key(); k.Holds() && len(w.listed(k.Manifest, 0, 1<<62)) > len(w.listed(k.Manifest, k.Start, k.End)) {
		w.fail("orphan", "the manifest lists dead objects, which every backup would keep")
	}
	backups := map[tierformat.Stamp]bool{}
	for _, name := range w.bucket.names(tierformat.BackupsPrefix) {
		if _, shared := tierformat.ParsePart(name); shared {
			continue
		}
		b, _, _ := tierformat.ParseBackup(name)
		if backups[b] = true; strings.HasSuffix(name, tierformat.ManifestSuffix) {
			needed = append(needed, w.listed(name, 0, 1<<62)...)
		}
	}
	for _, name := range w.bucket.names(tierformat.SegmentsPrefix) {
		if !slices.Contains(needed, name) {
			w.fail("orphan", "%s remains", name)
		}
	}
	if finished := len(w.finishedBackups()); finished > 2 || len(backups) > finished+1 {
		w.fail("orphan", "the backups %v remain", backups)
	}
	w.checkOrphanedParts(backups)
}

// checkOrphanedParts allows a shared part only if one of the backups has uploaded it or refers to it, or if its
// uploader is later than all of them and so may be under way.
func (w *world) checkOrphanedParts(backups map[tierformat.Stamp]bool) {
	var newest tierformat.Stamp
	var referred []string
	for b := range backups {
		if b.Compare(newest) > 0 {
			newest = b
		}

		content, has := w.bucket.objects[tierformat.BackupsPrefix+b.String()+"/"+tierformat.ReferencesFile]
		if !has {
			continue
		}
		refs, err := tierformat.DecodeReferences(content)
		w.must(err)
		for _, f := range refs.Files {
			referred = append(referred, f.Parts...)
		}
	}

	for _, name := range w.bucket.names(tierformat.SharedPrefix) {
		p, _ := tierformat.ParsePart(name)
		if !backups[p.Backup] && p.Backup.Compare(newest) < 0 && !slices.Contains(referred, name) {
			w.fail("orphan", "%s remains", name)
		}
	}
}

// checkReadOnly tries everything with a node of a cluster that does not own the bucket.
func (w *world) checkReadOnly(n *node) {
	writes, t := w.bucket.writes, n.newTier(w.bucket)
	if n.log != nil {
		w.note(n.upload())
	}
	_, err := t.Check(n.ctx)
	if _, sweepErr := t.Sweep(n.ctx, 0); !errors.Is(err, tier.ErrNotOwner) || w.bucket.writes > writes {
		w.fail("B8", "another cluster makes %d writes: %v, %v", w.bucket.writes-writes, err, sweepErr)
	}
}

// check compares the offsets, one read and one lookup of each kind with the twin's.
func (c *cluster) check() {
	w, n := c.w, c.leader()
	c.allowRetention()
	n.learn()
	at := n.whole().Offsets()
	if at.Start < c.least || at.Start > c.most {
		w.fail("B6", "the log starts at %d, and should between %d and %d", at.Start, c.least, c.most)
	}
	c.least = at.Start
	w.must(c.twin.DeleteBefore(at.Start))
	if at.High != c.end() {
		w.fail("twin", "the offsets are %+v, and the twin ends at %d", at, c.end())
	}
	if local := n.log.Offsets().Start; local > at.Start {
		c.checkRead(plog.ReadIn{
			From: at.Start + w.rng.Int64N(local-at.Start), BytesMax: w.rng.IntN(600), AtLeast1: true,
			Committed: pick(w, true, false), SkipEmpty: pick(w, true, false),
		})
		c.checkLookups(pick(w, c.history...))
	}
}

// checkAll also reads the whole partition.
func (c *cluster) checkAll() {
	c.w.clock.Advance(time.Second) // the cache forgets its failures
	c.check()
	c.tick()
	c.check()
	for from := c.least; from < c.twin.Offsets().Stable; {
		from = c.checkRead(plog.ReadIn{From: from, BytesMax: 1 << 20, Committed: true})
	}
}

func (c *cluster) checkRead(in plog.ReadIn) (next int64) {
	w, n := c.w, c.leader()
	var got, want plog.Fetch
	defer got.Release()
	defer want.Release()
	if c.failed(n.whole().Read(n.ctx, in, &got)) {
		return in.From
	}
	if got.Size == 0 {
		w.fail("B11", "a read of offset %d gives neither records nor an error", in.From)
	}
	if in.From < n.log.Offsets().Start {
		w.saw("remote reads")
	}
	in.BytesMax = min(in.BytesMax, got.Size)
	w.must(c.twin.Read(in, &want))
	records := slices.Concat(got.Parts...)
	if !bytes.Equal(records, slices.Concat(want.Parts...)) {
		w.fail("B10", "read %+v gives other bytes than the twin", in)
	}
	for _, v := range tierformat.Batches(records, 0, c.end()) {
		if next = v.LastOffset() + 1; aborted(got.Aborted, v) != aborted(want.Aborted, v) {
			w.fail("B2", "read %+v lists the aborted transactions %v, the twin %v", in, got.Aborted, want.Aborted)
		}
	}
	return next
}

func aborted(list []index.AbortedTxn, v batch.View) bool {
	pid, _ := v.Producer()
	return slices.ContainsFunc(list, func(t index.AbortedTxn) bool { return t.PID == pid && t.First <= v.BaseOffset() })
}

// failed accepts only errors that clients retry, and only while there are faults.
func (c *cluster) failed(err error) bool {
	if err != nil && (c.w.quiet || errors.Is(err, plog.ErrRange) || c.leader().log.Err() != nil) {
		c.w.fail("B11", "a read fails: %v", err)
	}
	return err != nil
}

func (c *cluster) checkLookups(v batch.View) {
	n, l := c.leader(), c.leader().whole()
	same := func(what string, got, want [2]int64, err error) {
		if !c.failed(err) && got != want {
			c.w.fail("twin", "%s gives %v, the twin %v", what, got, want)
		}
	}
	twin := func(offset, ms int64, err error) [2]int64 {
		c.w.must(err)
		return [2]int64{offset, ms}
	}
	offset, ms, err := l.OffsetForTime(n.ctx, v.MaxTime())
	same("a time", [2]int64{offset, ms}, twin(c.twin.OffsetForTime(v.MaxTime())), err)
	offset, ms, err = l.OffsetOfMaxTime(n.ctx)
	same("the largest time", [2]int64{offset, ms}, twin(c.twin.OffsetOfMaxTime()), err)
	if v.BaseOffset() < c.least {
		return
	}
	if at := l.EpochAt(v.BaseOffset()); at >= 0 {
		same("the epoch of an offset", [2]int64{int64(at)}, [2]int64{int64(v.LeaderEpoch())}, nil)
	}
	if asked := v.LeaderEpoch() + c.w.rng.Int32N(2); asked < c.epoch {
		epoch, end, err := l.EpochEnd(n.ctx, asked)
		wantEpoch, wantEnd := c.twin.EpochEnd(asked)
		same("the end of an epoch", [2]int64{int64(epoch), end}, [2]int64{int64(wantEpoch), wantEnd}, err)
	}
}
