package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// policyTicks is the number of ticks after which settings and ACLs are copied again.
const policyTicks = 10

// discovery is the only loop that adds and removes topics and partitions, and that replaces the metadata.
type discovery struct {
	*run
	began, policyCopied time.Time
	sourceLevel6        bool                       // some broker has said so; another may lag, but the level never falls
	ownSettings         map[string]policy.Settings // what the operator had set on the copies that are made anew
}

// discover reads the source's metadata, reviews the known topics, admits new ones, and copies settings and ACLs. Once
// both sides have been read, an error of one of these steps does not skip the others.
func (d *discovery) discover(ctx context.Context) error {
	retry.Sleep(ctx, d.tick/10-time.Since(d.began)) // every failed fetch wakes it
	d.began = time.Now()

	md, err := d.Source.Metadata(ctx)
	if err == nil {
		err = d.checkCluster(d.metadata.ClusterID, md.ClusterID)
	}
	if err != nil {
		return err
	}

	d.locked(func() {
		d.metadata = md
		d.followInternal()
		d.startLanes(ctx)
		d.interruptLanes()
	})

	has, err := d.Target.Topics(ctx)
	if err != nil {
		return fmt.Errorf("the target: %w", err)
	}
	if has[target.JournalTopic(d.Name)].Owner != d.journal.Owner {
		d.stop(target.ErrFenced)
		return target.ErrFenced
	}

	for _, name := range slices.Sorted(maps.Keys(d.topics)) {
		err = cmp.Or(err, d.review(ctx, d.topics[name], has[name]))
	}
	return cmp.Or(d.admit(ctx, has), d.copyPolicy(ctx), err, d.measure(ctx), d.checkTransactions(ctx))
}

// followInternal adds the feeds of the internal topics, which Kafka creates on first use.
func (d *discovery) followInternal() {
	for _, id := range d.metadata.Internal() {
		if d.feeds[id] == nil && !d.Loose {
			d.feeds[id] = &feed{id: id, lost: true}
		}
	}
}

// review compares a topic of the mirror with what both sides have now.
func (d *discovery) review(ctx context.Context, t *topic, has target.Topic) error {
	now, exists := d.metadata.Topics[t.Name]
	same := exists && now.ID == t.SourceID

	// The decision is made under mu, and the requests that it calls for are sent afterwards.
	var ask, grow, anew bool
	d.locked(func() {
		switch {
		case len(t.parts) == 0:
			if !exists {
				delete(d.topics, t.Name)
				d.finder.Forget(t.Name)
			}
		case t.removed, has.ID != t.TargetID:
			d.remove(t)
		case has.Owner.Name != d.Name:
			d.fail(t, "it no longer belongs to the mirror on the target")
		case t.Deleted && exists:
			d.fail(t, "it was deleted and created again on the source")
		case t.followed():
			ask = !same
			grow = same && len(now.Partitions) > len(t.parts)
			anew = same && t.mixed != nil
			d.sourceLevel6 = d.sourceLevel6 || now.QueueRules
			t.OldQueues = same && !d.sourceLevel6
		}
	})

	if anew {
		return d.copyAnew(ctx, t, has)
	}
	if grow {
		return d.grow(ctx, t, has, int32(len(now.Partitions)))
	}
	if !ask {
		return nil
	}

	// One broker's view may be old, so a topic counts as deleted only when all of them say so.
	gone, err := d.Source.Gone(ctx, d.metadata, t.Name, t.SourceID)
	if !gone {
		return err
	}

	return d.save(ctx, func() bool {
		if exists {
			d.fail(t, "it was deleted and created again on the source")
		} else if t.followed() {
			t.Deleted = true
			d.finder.Forget(t.Name)
			d.Log.Warn("a topic was deleted on the source; its copy stays", "topic", t.Name)
		}
		return true
	})
}

func (d *discovery) grow(ctx context.Context, t *topic, has target.Topic, total int32) error {
	if has.Partitions < total {
		if err := d.journal.Target.Grow(ctx, t.Name, total); err != nil {
			return fmt.Errorf("add partitions to %s on the target: %w", t.Name, err)
		}
	}

	return d.save(ctx, func() bool {
		for len(t.parts) < int(total) {
			t.addPartition(journal.Partition{})
		}
		return true
	})
}

// copyPolicy copies the ACLs and the settings, at once for topics whose records wait for that.
func (d *discovery) copyPolicy(ctx context.Context) error {
	due := time.Since(d.policyCopied) > policyTicks*d.tick
	var names []string
	d.locked(func() {
		for name, t := range d.topics {
			if t.followed() && d.metadata.Topics[name].ID == t.SourceID && (due || t.settings == nil) {
				names = append(names, name)
			}
		}
	})
	if !due && len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	aclErr := d.copyACLs(ctx)
	want, uncopied := d.copySettings(ctx, names)
	err := aclErr

	d.locked(func() {
		for _, name := range names {
			t, failed := d.topics[name], uncopied[name]
			if errors.Is(failed, policy.ErrMirrored) {
				d.fail(t, failed.Error())
			}

			err = cmp.Or(err, failed)

			// Settings that are set let the lanes fetch. So a topic gets its first ones only after the ACLs are copied
			// (M13).
			if failed == nil && (aclErr == nil || t.settings != nil) {
				for _, change := range want[name].KeepsLess(t.settings) {
					d.Log.Warn("the source keeps less of a topic, and the copy follows", "topic", name, "setting", change)
				}
				t.settings = want[name]
				_, compacted := t.History.Since(t.caughtUp())
				d.finder.SetDeduplicated(name, t.settings.Deduplicated() && !compacted)
			}
		}
	})

	if due && err == nil {
		d.policyCopied = time.Now()
	}
	return err
}

// settingsShelfLife is how long after a read of the source's settings they may still be written to the target.
const settingsShelfLife = 30 * time.Second

// copySettings gives the copies of some topics the source's settings. It returns those, and the topics that failed.
func (d *discovery) copySettings(ctx context.Context, names []string) (map[string]policy.Settings, map[string]error) {
	copied, unread := policy.ReadCopied(ctx, d.Target.Kafka(), names)

	asked := time.Now()
	want, failed := policy.ReadSettings(ctx, d.Source, names)
	for name, err := range unread {
		failed[name] = cmp.Or(failed[name], err)
		delete(want, name)
	}

	if err := cmp.Or(d.noteChanges(ctx, copied, want), d.observe(ctx, want, asked)); err != nil {
		for name := range want {
			failed[name] = err
		}
		return nil, failed
	}

	// A mirror that wakes from a pause must not write what the source may have taken back meanwhile.
	ctx, cancel := context.WithDeadline(ctx, asked.Add(settingsShelfLife))
	defer cancel()
	maps.Copy(failed, policy.SyncSettings(ctx, d.journal.Target, want))
	return want, failed
}

func (d *discovery) copyACLs(ctx context.Context) error {
	if d.NoACLs {
		return nil
	}

	want, err := policy.ReadACLs(ctx, d.Source, policy.Scope{Topic: d.filter.Topic, Group: d.filter.Group})
	if err != nil {
		return err
	}

	return policy.SyncACLs(ctx, d.journal.Target, want, d.state.ACLs, func(copied []policy.ACL) error {
		return d.save(ctx, func() bool {
			d.state.ACLs = copied
			return true
		})
	})
}

// measure reads the bounds of the source's partitions, each of which is copied only from then on.
func (d *discovery) measure(ctx context.Context) error {
	var parts []*partition
	var ids []cut.Partition
	d.locked(func() {
		for p := range d.followed() {
			if d.metadata.Topics[p.At.Topic].ID == p.topic.SourceID {
				parts, ids = append(parts, p), append(ids, p.id())
			}
		}
	})

	bounds := d.readBounds(ctx, ids)
	// ListOffsets names no topic id, and a limit or log start of another topic would destroy the copy.
	after, err := d.Source.Metadata(ctx)
	if err != nil {
		return err
	}

	var unmeasured error // a partition's lane reports its errors only once it has been measured
	d.locked(func() {
		for _, p := range parts {
			if !p.measured {
				p.measureErr = bounds[p.id()].Err
				unmeasured = cmp.Or(unmeasured, p.measureErr)
			}
		}
	})

	parts = slices.DeleteFunc(parts, func(p *partition) bool {
		return bounds[p.id()].Err != nil || after.Topics[p.At.Topic].ID != p.topic.SourceID
	})
	err = d.save(ctx, func() bool { return d.noteBounds(parts, bounds) })
	d.locked(func() {
		for _, p := range parts {
			if !p.measured {
				p.measured = true
				p.firstEnd = bounds[p.id()].End
			}
		}
	})
	return cmp.Or(err, unmeasured)
}

// firstCopyPatience is how long a round of a mirror without a cut may wait for its data.
const firstCopyPatience = 5 * time.Second

// noteBounds reports whether it raised limits. Without a cut there is nothing to protect, and every later round ends
// above the present ends. So the first copy goes straight to the partitions until it is near enough for a round.
func (d *discovery) noteBounds(parts []*partition, bounds map[cut.Partition]source.Bounds) (raised bool) {
	free := d.state.Cut == nil && !d.Loose && time.Since(d.rounds.reset) > firstCopyPatience+d.Interval
	for _, p := range parts {
		b := bounds[p.id()]
		p.sourceStart, p.sourceEnd = b.Start, b.End
		p.IDFloor = b.IDFloor
		if free && p.topic.followed() && b.End != p.Limit {
			p.Limit = b.End
			raised = true
		}
	}

	if raised {
		d.rounds.begun = nil
		d.rounds.reset = time.Now()
	}
	return raised
}
