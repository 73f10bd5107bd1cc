package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

var errRejected = errors.New("exists on the target")

func rejection(topic, why string) error { return fmt.Errorf("topic %s %w %s", topic, errRejected, why) }

const needsAdopt = "already; give --adopt if the source continues it, or leave it out of --topics"

// mayTake rejects a topic of the target that the mirror must not touch.
func (r *run) mayTake(name string, has target.Topic) error {
	switch {
	case has.Owner.Name == "" && !r.Adopt:
		return rejection(name, needsAdopt+r.adviseDiscard(name))
	case has.Owner.Name != "" && has.Owner.Name != r.Name:
		return rejection(name, "and belongs to the mirror "+has.Owner.Name)
	}
	return nil
}

// checkOriginals fails unless the source's topics can be mirrored. If they are copies, the two sides may have been
// swapped, and the target's topics must be neither fenced nor deleted.
func (r *run) checkOriginals(ctx context.Context, names ...string) (err error) {
	_, unread := policy.ReadSettings(ctx, r.Source, names)
	for _, name := range names {
		err = cmp.Or(err, unread[name])
	}
	return err
}

// admit creates or adopts the matching topics that the mirror lacks.
func (d *discovery) admit(ctx context.Context, has map[string]target.Topic) (err error) {
	if err := d.noteUncovered(ctx); err != nil {
		return err
	}

	var missing []string
	var unadopted []error
	for _, name := range slices.Sorted(maps.Keys(d.metadata.Topics)) {
		t := d.topics[name]
		wanted := d.filter.Topic(name) && len(d.metadata.Topics[name].Partitions) > 0
		admitted := t != nil && len(t.parts) > 0
		if !wanted || admitted {
			continue
		}

		// A topic that this run has rejected is tried again only once the target has another one of that name.
		if found, ok := has[name]; !ok {
			missing = append(missing, name)
		} else if t == nil || t.rejected != found.ID {
			unadopted = append(unadopted, d.adopt(ctx, name, found))
		}
	}

	d.stopIfFatal(errors.Join(unadopted...)) // it names them all
	err = cmp.Or(unadopted...)
	if len(missing) == 0 {
		return err
	}
	return cmp.Or(err, d.create(ctx, missing))
}

// create makes the copies of some topics with the source's settings, and enters those that the mirror then owns into
// the state. It goes on after a topic's error, and returns the first.
func (d *discovery) create(ctx context.Context, names []string) (err error) {
	settings, unread := policy.ReadSettings(ctx, d.Source, names)
	var topics []target.NewTopic
	for _, name := range names {
		err = cmp.Or(err, unread[name])
		if unread[name] == nil {
			maps.Copy(settings[name], d.ownSettings[name])
			count := int32(len(d.metadata.Topics[name].Partitions))
			topics = append(topics, target.NewTopic{Name: name, Partitions: count, Settings: settings[name]})
		}
	}

	errs := d.journal.Target.Create(ctx, topics)
	has, unlisted := d.Target.Topics(ctx)

	unsaved := d.save(ctx, func() (changed bool) {
		for i, t := range topics {
			if unacceptable(errs[i]) { // cuts go on without it, and admit keeps trying
				d.addTopic(journal.Topic{Name: t.Name, Failed: "the target cannot create it: " + errs[i].Error()})
			}
			if errs[i] != nil {
				err = cmp.Or(err, fmt.Errorf("create topic %s on the target: %w", t.Name, errs[i]))
			} else if has[t.Name].Owner == d.journal.Owner {
				d.enter(t.Name, has[t.Name], make([]journal.Partition, t.Partitions))
				d.topics[t.Name].Created = true
				delete(d.ownSettings, t.Name)
				changed = true
			}
		}
		return changed
	})
	return cmp.Or(unsaved, err, unlisted)
}

// unacceptable reports whether a creation fails until somebody changes the topic or a limit of the target.
func unacceptable(err error) bool {
	return errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.InvalidTopicException) ||
		errors.Is(err, kerr.InvalidPartitions) || errors.Is(err, kerr.PolicyViolation)
}

// enter adds a topic to the state. An empty copy of a new one leaves the cut intact for the others.
func (d *discovery) enter(name string, has target.Topic, parts []journal.Partition) {
	empty := !slices.ContainsFunc(parts, func(p journal.Partition) bool { return p.End > 0 })
	if !empty {
		d.voidCut("it does not cover topic " + name)
	} else if d.topics[name] != nil { // it had been rejected, and cuts have left it out
		d.rounds.begun = nil
		d.uncover(name)
	}

	d.addTopic(journal.Topic{
		Name: name, SourceID: d.metadata.Topics[name].ID, TargetID: has.ID, Partitions: parts, New: empty,
		OldQueues: !d.sourceLevel6 && !d.metadata.Topics[name].QueueRules,
	})
	d.Log.Info("copying a topic", "topic", name, "partitions", len(parts))
}

// adopt takes a topic that the target has. It may be one that an interrupted run created or began to adopt. The topic
// is fenced before it is compared, since a client could write to it meanwhile.
func (d *discovery) adopt(ctx context.Context, name string, has target.Topic) error {
	var parts []journal.Partition
	err := d.mayTake(name, has)
	if err == nil && has.Owner != d.journal.Owner {
		if err := d.checkOriginals(ctx, name); err != nil {
			return err
		}

		err = d.journal.Target.Claim(ctx, []target.Claim{{Topic: name, From: has.Owner}})[0]
		if err == nil {
			var all map[string]target.Topic
			all, err = d.Target.Topics(ctx) // it may have grown before the fence
			has = all[name]
		}
		if err != nil || has.Owner != d.journal.Owner {
			return err
		}
	}

	if err == nil {
		parts, err = d.compare(ctx, name, has)
		if errors.Is(err, errRejected) {
			err = fmt.Errorf("%w%s", err, d.adviseDiscard(name))
		}

		// A topic that turns out not to fit gets its fence taken off again, so that clients can go on writing it.
		if misconfigured(err) && d.Adopt {
			err = cmp.Or(d.journal.Target.Release(ctx, []string{name})[0], err)
		}
	}

	return cmp.Or(d.save(ctx, func() bool {
		if err == nil {
			d.enter(name, has, parts)
		} else if errors.Is(err, errRejected) {
			d.addTopic(journal.Topic{Name: name, Failed: err.Error()}).rejected = has.ID
		}
		return true
	}), err)
}

// compare returns the state of a fenced topic's partitions, if the source continues each of them.
func (d *discovery) compare(ctx context.Context, name string, has target.Topic) ([]journal.Partition, error) {
	if int(has.Partitions) > len(d.metadata.Topics[name].Partitions) {
		return nil, rejection(name, "with more partitions than on the source")
	}

	fetcher, err := d.Source.NewFetcher()
	if err != nil {
		return nil, err
	}
	defer fetcher.Close()

	at := make([]target.Partition, has.Partitions)
	for i := range at {
		at[i] = target.Partition{Topic: name, Partition: int32(i)}
	}
	ends := d.journal.Target.Ends(ctx, at)
	open, errs := d.Target.OpenTransactions(ctx, at)

	parts := make([]journal.Partition, len(at))
	for i, end := range ends {
		err = standby.About(at[i], cmp.Or(end.Err, errs[i]))
		switch {
		case err != nil, end.End == 0:
		case !d.Adopt:
			err = rejection(name, "as a copy that the journal does not know; give --adopt to continue it")
		case len(open[i]) > 0:
			err = rejection(name, "with an open transaction in "+standby.Name(at[i]))
		default:
			parts[i], err = d.compareEnd(ctx, fetcher, at[i], end.End)
		}
		if err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// compareEnd returns the state of an adopted partition that ends at end. It rejects the topic unless the source has the
// same last batch, or neither side has a record below that end.
func (d *discovery) compareEnd(
	ctx context.Context, f *source.Fetcher, at target.Partition, end int64,
) (journal.Partition, error) {
	var p journal.Partition
	has := d.Target.Bounds(ctx, []target.Partition{at})[0]
	p.End, p.Stored = end, end
	p.Floor = has.Start

	last, err := d.lastBatch(ctx, at, end)
	err = cmp.Or(err, standby.About(at, has.Err))
	if err != nil {
		return p, err
	}

	id := cut.Partition{Topic: at.Topic, Index: at.Partition}
	compared, err := f.Verify(ctx, d.metadata, id, source.Tail{End: end, Epoch: -1, Batch: last})
	switch {
	case errors.Is(err, source.ErrDiverged):
		return p, rejection(at.Topic, "and cannot be adopted: "+err.Error())
	case err != nil:
		return p, err
	case last == nil:
		// The target has deleted all its records, so it lacks those that the source still has below its end.
		b := d.Source.Bounds(ctx, d.metadata, []cut.Partition{id})[id]
		if b.Err != nil || b.Start >= end {
			return p, b.Err
		}
	case compared:
		p.Last = last
		p.Fresh = min(time.Now().UnixMilli(), last.MaxTime())
		return p, nil
	}
	return p, rejection(at.Topic, "and cannot be adopted: one side has deleted the last batch of "+id.String())
}
