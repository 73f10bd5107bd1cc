package tiersim

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"

	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// imageKey tells a restore which of world.images it has.
const imageKey = "image"

// image is a backup under way, and the cluster as it must come back.
type image struct {
	*plog.Image
	then cluster
	ids  []int64 // the offsets of the ids that the leader remembered
}

func (m *image) Metadata() *meta.State { return m.then.state }

func (m *image) Close() { m.Release() }

func (m *image) Files(put plog.PutFile) error {
	into := new(store.Store).Collect(put)
	if err := into.Partition(store.TP{Topic: "t", ID: partition.Topic}, filesOf(m.Image)); err != nil {
		return err
	}
	return into.Finish(m.then.state, m.then.rev, []string{feature.Tiering})
}

// takeImage reads the metadata after the log, as a cluster does, so that an upload may come in between.
func (c *cluster) takeImage(context.Context, bool) (tierbackup.Image, error) {
	w, n := c.w, c.leader()
	n.learn()
	m, err := n.log.Image()
	w.must(err)
	plog.Tiered(n.log).Shorten(m)
	start, ids := m.Start, n.rememberedIDs(m.End)
	plog.Tiered(n.log).OmitWindow(m)
	if m.Start > start {
		w.saw("windows omitted")
	}

	if pick(w, true, false) {
		c.produce()
		w.calmly(func() { w.must(n.upload()) })
	}
	c.set(meta.Op{Key: imageKey, Value: []byte(strconv.Itoa(len(w.images)))})
	w.images = append(w.images, &image{m, *c, ids})
	return w.images[len(w.images)-1], nil
}

func (n *node) rememberedIDs(end int64) (offsets []int64) {
	for offset := range end {
		found, _ := n.log.FindID(idAt(offset))
		offsets = append(offsets, found...)
	}
	return offsets
}

func (c *cluster) backUp() {
	w, n := c.w, c.leader()
	defer func(quiet bool) { w.quiet = quiet }(w.quiet)
	w.quiet = pick(w, true, false) // few of its many requests would all succeed
	name, err := tierbackup.New(tierbackup.Config{
		Bucket: n.bucket, Clock: w.clock, Log: slog.New(slog.DiscardHandler), Image: c.takeImage, Generation: n.tier.Check,
	}).Take(n.ctx, func(int64, int64) {})
	if w.note(err); err == nil || w.quiet {
		w.must(err)
		w.quiet = true
		drill := w.restore(name)
		drill.checkAll()
		w.checkReadOnly(drill.leader())
	}
}

// finishedBackups returns their names, oldest first.
func (w *world) finishedBackups() (names []string) {
	var all []tierformat.Stamp
	for _, name := range w.bucket.names(tierformat.BackupsPrefix) {
		if b, file, _ := tierformat.ParseBackup(name); file == store.ManifestFile {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, tierformat.Stamp.Compare)
	for _, b := range all {
		names = append(names, b.String())
	}
	return names
}

func (w *world) restore(name string) *cluster {
	w.saw("restores")
	ctx, fs := context.Background(), vfs.NewMem()
	from, err := tierbackup.Find(ctx, w.bucket, name)
	w.must(err)
	from.Serial = true
	if _, err := tierbackup.Restore(ctx, tierbackup.Options{From: from, FS: fs, Dir: dataDir}); err != nil {
		w.fail("B7", "backup %s does not restore: %v", name, err)
	}
	state, rev, err := meta.Read(dataDir, fs)
	w.must(err)
	item, _ := state.Get(imageKey)
	i, err := strconv.Atoi(string(item.Value))
	w.must(err)
	m := w.images[i]
	c := &cluster{w: w, state: state, rev: rev, policy: m.then.policy, epoch: w.owner.epoch, history: m.then.history,
		least: m.then.least, most: m.then.most, place: vfs.Place{Inode: w.rng.Uint64()}}
	c.rewind(m.End)
	offset := func(file string) int64 {
		all, err := store.ReadOffsets(fs, dataDir, file)
		w.must(err)
		return all[store.Place{Topic: "t"}]
	}
	c.nodes[0] = c.open(fs, store.Marks{
		Start: offset(store.StartFile), End: offset(store.MarkFile), Recovery: offset(store.RecoveryFile),
	}, m.End)
	c.lead(0)

	restored := c.leader().rememberedIDs(m.End)
	for _, offset := range m.ids {
		if offset >= c.key().Start && !slices.Contains(restored, offset) {
			w.fail("ids", "backup %s has forgotten the id at offset %d", name, offset)
		}
	}
	return c
}

// disaster goes on from one of the kept backups. Then the former owner returns.
func (w *world) disaster() {
	w.deliver()
	names := w.finishedBackups()
	if len(names) == 0 {
		return
	}
	w.saw("takeovers")
	w.calmly(func() {
		old := w.owner
		w.owner = w.restore(pick(w, names[max(len(names)-2, 0):]...))
		n := w.owner.leader()
		w.must(errors.Join(stored.Republish(n.ctx, n.fs, dataDir, w.bucket, false), n.tier.TakeOver(n.ctx),
			stored.Republish(n.ctx, n.fs, dataDir, w.bucket, true)))
		w.use(w.owner.named())
		old.produce()
		w.checkReadOnly(old.leader())
	})
}
