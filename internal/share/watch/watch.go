// Package watch reads the timestamps of records that queues have not finished, which their coordinator does not know.
// They tell the age of a queue, and whether retention will delete a delayed record before it is due. For an ordered
// queue it has their keys read too. It runs on the coordinator's node, as a client.
package watch

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

const (
	lookEvery   = 5 * time.Second  // for findings
	remembered  = 10 * time.Minute // a timestamp that nobody asks for
	findingsMax = 100
)

// Config is what a Watcher needs.
type Config struct {
	All   func(done func([]share.Queue)) // lists the queues that this node coordinates
	Node  front.Caller                   // with the node's own rights
	Clock clock.Clock
	// Retention returns a topic's retention.ms and retention.bytes, each negative if it deletes nothing.
	Retention func(topic [16]byte) (ms, bytes int64)
	Settings  func(group string) share.Settings

	Surveys func(done func([]queues.Survey)) // queues.Service.Surveys
}

// Watcher serves the queues of one node. Any goroutine may call it.
type Watcher struct {
	c        Config
	findings atomic.Pointer[[]status.Finding]
	dates    *dates.Reader
}

// New returns a Watcher that has no findings before Run.
func New(c Config) *Watcher {
	w := &Watcher{c: c, dates: dates.New(c.Node, c.Clock)}
	w.findings.Store(new([]status.Finding))
	return w
}

// Date fills in the OldestMs of each partition, as far as the reads end within dates.Wait (queues.Hooks.Date).
func (w *Watcher) Date(ctx context.Context, all []share.Queue) {
	var asks []dates.Ask
	for _, q := range all {
		for i := range q.Partitions {
			asks = append(asks, askAt(q.Partitions[i].TP, q.Partitions[i].Start))
		}
	}
	w.answer(ctx, asks)

	for _, q := range all {
		for i := range q.Partitions {
			q.Partitions[i].OldestMs = asks[0].Ms
			if asks[0].Ms == 0 && asks[0].SeenMs != 0 {
				q.Partitions[i].OldestMs = -1
			}
			asks = asks[1:]
		}
	}
}

func askAt(tp share.TP, offset int64) dates.Ask {
	at := dates.Place{TopicID: tp.ID, Partition: tp.Partition, Offset: offset}
	return dates.Ask{Place: at, Topic: tp.Topic, End: math.MaxInt64}
}

// answer dates the asks. One below the start of its log gets the time of the first record that is left.
func (w *Watcher) answer(ctx context.Context, asks []dates.Ask) {
	ctx, cancel := clock.WithTimeout(ctx, w.c.Clock, dates.Wait)
	defer cancel()
	w.dates.Date(ctx, asks, len(asks))

	var moved []dates.Ask
	for _, a := range asks {
		if a.Start > a.Offset {
			moved = append(moved, askAt(share.TP{Topic: a.Topic, ID: a.TopicID, Partition: a.Partition}, a.Start))
		}
	}
	w.dates.Date(ctx, moved, len(moved))

	for i := range asks {
		if asks[i].Start > asks[i].Offset {
			asks[i].Ms, asks[i].SeenMs, moved = moved[0].Ms, moved[0].SeenMs, moved[1:]
		}
	}
}

// timeOf returns the timestamp of the first committed record from an offset on, or 0.
func (w *Watcher) timeOf(ctx context.Context, tp share.TP, offset int64) int64 {
	asks := []dates.Ask{askAt(tp, offset)}
	w.answer(ctx, asks)
	return asks[0].Ms
}

// Findings names parked records, and delayed ones that retention threatens. It waits for nothing.
func (w *Watcher) Findings() []status.Finding { return *w.findings.Load() }

// Run renews the findings, and has keys read, until stop is closed.
func (w *Watcher) Run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	var keys sync.WaitGroup
	keys.Go(func() { w.keepSurveying(ctx) })
	defer keys.Wait()
	defer cancel()

	for clock.SleepUnless(w.c.Clock, lookEvery, stop) {
		listed := make(chan []share.Queue, 1)
		w.c.All(func(all []share.Queue) { listed <- all })
		select {
		case all := <-listed:
			w.findings.Store(new(w.look(all, stop)))
			w.dates.Forget(remembered)
		case <-stop:
		}
	}
}

func (w *Watcher) look(all []share.Queue, stop <-chan struct{}) (found []status.Finding) {
	for _, q := range all {
		splitShown := false // one is enough, since such producers split the keys of every partition
		for _, p := range q.Partitions {
			select {
			case <-stop:
				return nil
			default:
			}

			add := func(f status.Finding) {
				f.Partition = fmt.Sprintf("%s-%d", p.Topic, p.Partition)
				f.Text = fmt.Sprintf("queue %.300q %s", q.Group, f.Text)
				found = append(found, f)
			}

			if p.Stalled && len(p.WaitingKeys) > 0 {
				add(stalled(p.WaitingKeys[0]))
			}
			if p.Split != nil && !splitShown {
				splitShown = true
				add(status.Finding{Kind: status.KindQueueKeySplit, Help: share.PartitionerAdvice,
					Text: fmt.Sprintf("keeps no order between offset %d and offset %d of partition %d, which have the same key",
						p.Split.Offset, p.Split.OtherOffset, p.Split.OtherPartition)})
			}
			if p.Parked > 0 {
				add(status.Finding{Kind: status.KindQueueParked,
					Text: fmt.Sprintf("has parked %d records that have used up their deliveries or have a "+
						"malformed %s header", p.Parked, share.NotBeforeHeader),
					Help: "sekali queue redrive lists them; for a malformed header, produce the record again with the " +
						"right time, then use sekali queue dismiss; for the others, remove the cause and redrive them"})
			}
			if text, help := w.threat(&q, &p); text != "" {
				add(status.Finding{Kind: status.KindQueueRetention, Text: text, Help: help})
			}
		}
	}
	return found[:min(len(found), findingsMax)]
}

// threat says how retention may delete a delayed record. It looks at only two, but retention deletes the oldest first,
// and each becomes the oldest before it is deleted.
func (w *Watcher) threat(q *share.Queue, p *share.Progress) (text, help string) {
	if p.Delayed == 0 {
		return "", ""
	}

	ctx, cancel := clock.WithTimeout(context.Background(), w.c.Clock, dates.Wait)
	defer cancel()

	ms, bytes := w.c.Retention(p.ID)
	if w.c.Settings(q.Group).Holds {
		ms = -1
	}

	date := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	for i := 0; ms >= 0 && i < len(p.Exposed); i++ {
		e := p.Exposed[i]
		if written := w.timeOf(ctx, p.TP, e.Offset); written > 0 && e.Due-written > ms {
			return fmt.Sprintf("delays offset %d until %s, but retention may delete it from %s on", e.Offset, date(e.Due),
				date(written+ms)), share.HoldAdvice
		}
	}

	// The backoff that outlasts a record may begin just before its deletion, too late for a warning.
	set := w.c.Settings(q.Group)
	if span := set.BackoffSpan(); ms >= 0 && span.Milliseconds() > ms {
		return fmt.Sprintf("has delayed records, and the backoffs add up to %v, but the topic's retention.ms is %v, so a "+
			"record that keeps failing would be deleted before its last delivery", span, clock.Millis(ms)), share.HoldAdvice
	}

	// When a size is reached cannot be foreseen. A short delay is no more at risk than any backlog.
	if last := p.Exposed[1]; bytes >= 0 && last.Due-w.c.Clock.Wall() > time.Hour.Milliseconds() {
		return fmt.Sprintf("delays offset %d until %s, but retention deletes it once %d bytes follow it", last.Offset,
			date(last.Due), bytes), "set the topic's retention.bytes to -1"
	}
	return "", ""
}

// stalled is the finding of a partition whose look-ahead is used up. It leaves the key itself to queue describe, which
// needs the right to read it.
func stalled(k share.WaitingKey) status.Finding {
	return status.Finding{Kind: status.KindQueueStalled,
		Text: fmt.Sprintf("delivers no later records because its look-ahead is used up; %d wait for offset %d (%s)",
			k.Behind, k.Offset, k.State),
		Help: "sekali queue describe names the key; let its records be finished, and redrive or dismiss its letter"}
}
