// Package keep saves the records that a takeover or a new copy overrides. They go to a topic of their own on the same
// cluster, at their old partitions and offsets, with their transactions' outcomes.
//
// Such a topic has the name and the owner of a journal. So it is read-only, never expires, is never mirrored, and needs
// the same right to be read, since the ACLs of the original do not cover it.
package keep

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// nameMax leaves room for a prefix and a suffix in the name of a topic.
const nameMax = 200

// ErrUnreadable means that damaged entries of the journal have a part of the tails. All else was measured or kept. The
// journal has the only copy of that part, so it must not be shortened.
var ErrUnreadable = errors.New(journal.Damaged + ", so these held records cannot be kept until it is mended")

func unreadable(losses []standby.Loss) error {
	if len(losses) == 0 {
		return nil
	}

	names := make([]string, len(losses))
	for i, l := range losses {
		names[i] = l.String()
	}
	return fmt.Errorf("%w: %s", ErrUnreadable, strings.Join(names, "; "))
}

// readable ends tails before their losses. That also gives them another kept topic, so the aborts which close that one
// do not take the offsets of records that a repeat can read.
func readable(tails []journal.Tail, losses []standby.Loss) []journal.Tail {
	tails = slices.Clone(tails)
	for _, l := range losses {
		t := &tails[slices.IndexFunc(tails, func(t journal.Tail) bool { return t.At() == l.At })]
		t.Next = max(l.End, t.From)
	}
	return tails
}

// Keeper reads tails from a cluster, and from a journal on it.
type Keeper struct {
	Client  *target.Client
	Journal *journal.Reader // only needed for tails that are Held
	// Unapplied serves a preview. It has the state of partitions that do not reach the From of their tails yet.
	Unapplied map[target.Partition]journal.Partition
}

// Measure returns the records of the tails, and where Keep puts them. A tail that has only the records of open
// transactions is not kept, since those would be aborted there too.
func (k Keeper) Measure(ctx context.Context, tails []journal.Tail) ([]journal.Range, error) {
	return k.aroundLosses(ctx, tails, Keeper.measure)
}

func (k Keeper) measure(ctx context.Context, tails []journal.Tail) (all []journal.Range, _ []standby.Loss, _ error) {
	sizes := map[target.Partition]*journal.Range{}
	losses, err := k.scan(ctx, tails, func(appends []target.Append) error {
		for _, a := range appends {
			if sizes[a.Partition] == nil {
				sizes[a.Partition] = &journal.Range{Topic: a.Topic, Partition: a.Partition.Partition}
			}
			for v, rest, err := batch.Next(a.Batches); err == nil; v, rest, err = batch.Next(rest) {
				sizes[a.Partition].Add(v)
			}
		}
		return nil
	})

	tails = readable(tails, losses)
	names := keptNames(tails)
	for _, t := range tails {
		if r := sizes[t.At()]; r != nil && r.Bytes > 0 {
			if t.From < t.Next {
				r.KeptIn = names[t.Topic]
			}
			all = append(all, *r)
		}
	}
	return all, losses, err
}

// keptNames gives the same tails the same topic, so that a repeat continues it, and others another.
func keptNames(tails []journal.Tail) map[string]string {
	described := map[string][]byte{}
	for _, t := range tails {
		if t.From < t.Next {
			described[t.Topic] = fmt.Appendln(described[t.Topic], t.TopicID, t.Partition, t.From, t.Next)
		}
	}

	names := map[string]string{}
	for topic, text := range described {
		sum := sha256.Sum256(text)
		names[topic] = fmt.Sprintf("%s%s.%x", owner.KeptPrefix, topic[:min(len(topic), nameMax)], sum[:6])
	}
	return names
}

// Keep makes one attempt to save the tails, and returns the same ranges as Measure. A repeat goes on where it stopped.
func (k Keeper) Keep(ctx context.Context, tails []journal.Tail) ([]journal.Range, error) {
	return k.aroundLosses(ctx, tails, Keeper.keep)
}

func (k Keeper) keep(ctx context.Context, tails []journal.Tail) ([]journal.Range, []standby.Loss, error) {
	ranges, losses, err := k.measure(ctx, tails)
	if err != nil {
		return nil, nil, err
	}

	w := writer{c: k.Client, w: k.Client.As(owner.OfKept), into: map[target.Partition]*kept{}}
	if err := w.open(ctx, ranges); err != nil {
		return ranges, nil, err
	}

	tails = slices.DeleteFunc(readable(tails, losses), func(t journal.Tail) bool { return w.into[t.At()] == nil })
	later, err := k.scan(ctx, tails, func(appends []target.Append) error { return w.write(ctx, appends) })
	if err != nil {
		return ranges, nil, err
	}
	if len(later) > 0 {
		return nil, nil, fmt.Errorf("%s could be measured, but not read again", later[0])
	}
	return ranges, losses, w.close(ctx)
}

// writer fills the kept topics.
type writer struct {
	c    *target.Client
	w    *target.Writer
	into map[target.Partition]*kept // by the original
}

type kept struct {
	at  target.Partition
	end int64
}

func (w *writer) all() (list []*kept, at []target.Partition) {
	for _, k := range w.into {
		list, at = append(list, k), append(at, k.at)
	}
	return list, at
}

// open creates the kept topics of the ranges, and reads how far an earlier attempt has filled them.
func (w *writer) open(ctx context.Context, ranges []journal.Range) (err error) {
	counts := map[string]int32{}
	for _, r := range ranges {
		if r.KeptIn != "" {
			counts[r.KeptIn] = max(counts[r.KeptIn], r.Partition+1)
			at := target.Partition{Topic: r.KeptIn, Partition: r.Partition}
			w.into[target.Partition{Topic: r.Topic, Partition: r.Partition}] = &kept{at: at}
		}
	}

	var topics []target.NewTopic
	for name, count := range counts {
		topics = append(topics, target.NewTopic{Name: name, Partitions: count})
	}
	for i, failed := range w.w.Create(ctx, topics) {
		if failed != nil && !errors.Is(failed, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %s: %w", topics[i].Name, failed)
		}
	}

	list, at := w.all()
	for i, got := range w.w.Ends(ctx, at) {
		list[i].end = got.End
		err = cmp.Or(err, standby.About(at[i], got.Err))
	}
	return err
}

// write appends the batches that are not there yet, with fillers for the offsets between them.
func (w *writer) write(ctx context.Context, originals []target.Append) error {
	var appends []target.Append
	for _, o := range originals {
		k := w.into[o.Partition]
		a := target.Append{Partition: k.at, End: k.end}
		for v, rest, err := batch.Next(o.Batches); err == nil; v, rest, err = batch.Next(rest) {
			if v.BaseOffset() >= k.end {
				a.Batches = append(target.AppendFiller(a.Batches, k.end, v.BaseOffset()), v...)
				k.end = v.LastOffset() + 1
			}
		}
		if len(a.Batches) > 0 {
			appends = append(appends, a)
		}
	}
	return w.append(ctx, appends)
}

// close aborts the transactions whose outcome is not known, so that they hide nothing from readers.
func (w *writer) close(ctx context.Context) error {
	list, at := w.all()
	open, errs := w.c.OpenTransactions(ctx, at)

	var appends []target.Append
	for i, k := range list {
		if errs[i] != nil {
			return standby.About(k.at, errs[i])
		}
		a := target.Append{Partition: k.at, End: k.end}
		for n, t := range open[i] {
			a.Batches = target.AppendEnd(a.Batches, k.end+int64(n), t, false, time.Now().UnixMilli())
		}
		if len(a.Batches) > 0 {
			appends = append(appends, a)
		}
	}
	return w.append(ctx, appends)
}

func (w *writer) append(ctx context.Context, appends []target.Append) (err error) {
	for i, got := range w.w.Append(ctx, appends) {
		if errors.Is(got.Err, target.ErrMoved) {
			got.Err = errors.New("an earlier attempt to write it arrived late")
		}
		err = cmp.Or(err, standby.About(appends[i].Partition, got.Err))
	}
	return err
}
