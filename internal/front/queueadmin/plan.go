package queueadmin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/deadletter"
	"sekali/internal/share/reset"
)

// PageMemory bounds the letters that are decoded at once.
const PageMemory = 1 << 20

// Filter chooses letters. The zero value chooses all.
type Filter struct {
	Reason string // text that a letter's reason contains
	Key    string // all of a letter's key
	Limit  int

	// Delayed also chooses the records that back off. No Reason matches them, since the queue does not store theirs.
	Delayed bool

	// Place, if set, chooses by topic, partition and offset.
	Place func(Letter) bool

	// Redrivable leaves out the letters that are Gone or have a BadTime, which Redrive would leave open.
	Redrivable bool
}

// Plan is the open letters of a queue, and its parked records.
type Plan struct {
	Letters []Letter `json:"letters"`
	More    bool     `json:"more"` // the limit has left some out

	// Readers are the OtherReaders of the topics in which a letter's original is gone.
	Readers []string `json:"readers,omitempty"`

	// The queue's records in its dead-letter topic that are not open: redriven, dismissed, or from before a reset or
	// feature level 5. Only those count that the search has come by, which are at least the newest blockOffsets.
	Expired int `json:"expired"` // their originals are deleted; with Filter.Redrivable also the open ones
	Closed  int `json:"closed"`  // the others

	// OldClosed says that some of them were written below feature level 6.
	OldClosed bool `json:"-"`
}

type topicPartition struct {
	topic     string
	partition int32
}

// pending is what is open in one partition.
type pending struct {
	logStart, incarnation int64
	spans                 []share.Waiting // that were given up, ascending
	backingOff            []share.Waiting
}

// planner joins two sources: only the queue knows which records wait, and only its dead-letter topic has the reasons.
type planner struct {
	Plan
	Filter
	c       front.Caller
	queue   string
	pending map[topicPartition]pending
	search  search

	opened map[topicPartition]*originals
	lookup lookup // shared by the opened originals, so that only one page is held
}

// List returns a queue's letters in the order of their originals. Without the right to read the dead-letter topic,
// they have no reasons.
func List(ctx context.Context, c front.Caller, queue string, f Filter) (*Plan, error) {
	if f.Limit < 0 {
		return nil, invalid("the limit %d is negative", f.Limit)
	}

	q, err := Describe(ctx, c, queue, 0)
	if err != nil {
		return nil, err
	}

	onlyParked := q.Parked > 0 && q.Letters == 0
	if f.Reason != "" && len(q.LetterTopics()) == 0 && !onlyParked {
		return nil, invalid("reasons are in the dead-letter topic, and queue %.300q has none that the caller may see", queue)
	}

	f.Limit = cmp.Or(f.Limit, math.MaxInt)
	p := &planner{Plan: Plan{Letters: []Letter{}}, Filter: f, c: c, queue: queue, lookup: lookup{c: c},
		pending: map[topicPartition]pending{}, opened: map[topicPartition]*originals{}}
	if err := p.open(ctx, q); err != nil {
		return nil, err
	}

	// Letters that only a copy can redrive come last, so that they do not use up the limit of a program that never does.
	for _, gone := range []bool{false, true} {
		for _, part := range q.Partitions {
			if err := p.chooseIn(ctx, topicPartition{part.Topic, part.Partition}, gone); err != nil {
				return nil, err
			}
		}
	}

	slices.SortFunc(p.Letters, compareLetters)
	if err := p.addDetails(ctx); err != nil {
		return nil, err
	}
	if err := p.findReaders(ctx); err != nil {
		return nil, err
	}
	return &p.Plan, nil
}

// open learns which records wait, and begins the search for their letters.
func (p *planner) open(ctx context.Context, q *Queue) error {
	p.search = search{c: p.c, queue: p.queue, sources: sources{}, wants: p.isOpen, passes: p.judge, other: p.countClosed}
	for _, part := range q.Partitions {
		if err := p.ask(ctx, topicPartition{part.Topic, part.Partition}); err != nil {
			return err
		}
		if err := p.search.sources.add(ctx, p.c, part.Topic, q.Settings); err != nil {
			return err
		}
	}

	// A plan can do without reasons, unless they choose its letters. Its caller may not know of a former topic.
	if err := p.search.open(ctx, q.Settings); err != nil || p.Reason == "" {
		return err
	}
	return p.search.unreadable[q.LetterTopic()]
}

// isGone also knows of an original that is deleted although the queue has not heard of it.
func (p *planner) isGone(ctx context.Context, l Letter) (gone bool, err error) {
	if l.Gone {
		return true, nil
	}

	tp := topicPartition{l.Topic, l.Partition}
	if p.opened[tp] == nil {
		if p.opened[tp], err = openOriginals(ctx, &p.lookup, tp); err != nil {
			return false, err
		}
	}
	return p.opened[tp].gone(ctx, l.Offset)
}

// findReaders names those who would see the copies of the letters whose originals are gone.
func (p *planner) findReaders(ctx context.Context) error {
	var topics []string
	for _, l := range p.Letters {
		if l.Gone && !slices.Contains(topics, l.Topic) {
			topics = append(topics, l.Topic)
		}
	}

	for _, topic := range topics {
		readers, err := OtherReaders(ctx, p.c, p.queue, topic)
		if err != nil {
			return err
		}
		p.Readers = append(p.Readers, readers...)
	}

	slices.Sort(p.Readers)
	p.Readers = slices.Compact(p.Readers)
	return nil
}

// ask learns which records of a partition wait.
func (p *planner) ask(ctx context.Context, tp topicPartition) error {
	bounds, err := p.c.BoundsOf(ctx, tp.topic, tp.partition)
	if err != nil {
		return err
	}

	// Letters come last, so that a record which becomes one meanwhile is not missed.
	var delayed reset.Found
	if p.Delayed {
		if delayed, err = p.lookUp(ctx, tp, true); err != nil {
			return err
		}
	}
	letters, err := p.lookUp(ctx, tp, false)

	// A coordinator of 0.5.0 has responded with the letters both times.
	delayed.Waiting = slices.DeleteFunc(delayed.Waiting, func(w share.Waiting) bool { return w.Due >= share.Parked })
	p.pending[tp] = pending{bounds.Start, letters.Incarnation, letters.Waiting, delayed.Waiting}
	return err
}

// lookUp returns all records of a partition that were given up, or all that back off.
func (p *planner) lookUp(ctx context.Context, tp topicPartition, backingOff bool) (all reset.Found, _ error) {
	order := reset.Redrive{Group: p.queue, Topic: tp.topic, Partition: tp.partition, Dry: true, BackingOff: backingOff}
	for from := int64(0); ; from = all.Waiting[len(all.Waiting)-1].Last + 1 {
		order.Spans = []share.Span{{First: from, Last: share.OffsetMax - 1}}
		found, err := send(ctx, p.c, order)

		all.Waiting, all.Incarnation = append(all.Waiting, found.Waiting...), found.Incarnation
		if len(found.Waiting) < share.RedriveMax {
			return all, err
		}
	}
}

// chooseIn chooses the letters of a partition whose originals are gone, or the others.
func (p *planner) chooseIn(ctx context.Context, tp topicPartition, gone bool) error {
	for _, w := range slices.Concat(p.pending[tp].spans, p.pending[tp].backingOff) {
		for offset := w.First; offset <= w.Last && w.Gone() == gone && !p.More; offset++ {
			if err := p.choose(ctx, letterOf(tp, w, offset)); err != nil {
				return err
			}
		}
	}
	return nil
}

// choose adds a letter to the plan if it passes the filter.
func (p *planner) choose(ctx context.Context, l Letter) (err error) {
	if p.Place != nil && !p.Place(l) {
		return nil
	}

	var found finding
	if !l.Parked && l.DueMs == 0 {
		if found, err = p.search.find(ctx, l); err != nil {
			return err
		}
	}
	l.Copy = found.Copy
	// Below level 6 no consent is asked for, and a node of 0.4.0 would reject a letter with that field.
	l.Unproven = found.Unproven && p.search.sources[l.Topic].level6

	in := originals{topicPartition: topicPartition{l.Topic, l.Partition}, lookup: &p.lookup}
	in.checkTime(ctx, &l)
	ownPasses := strings.Contains(l.Reason, p.Reason) && (p.Reason == "" || l.Reason != unknownDueTime)
	if !ownPasses && !found.reason {
		return nil
	}

	l.Gone, err = p.isGone(ctx, l)
	if err != nil {
		return err
	}

	if p.Key != "" {
		if has, err := p.hasKey(ctx, l, found.key); !has {
			return err
		}
		l.Key = letterKey([]byte(p.Key))
	}

	switch {
	case l.Gone && l.DueMs != 0: // the queue drops it as soon as it notices
	case p.Redrivable && (l.Gone || l.BadTime):
	case len(p.Letters) == p.Limit:
		p.More = true
	default:
		p.Letters = append(p.Letters, l)
	}
	return nil
}

// isOpen is search.wants.
func (p *planner) isOpen(l Letter) (incarnation int64, _ bool) {
	in := p.pending[topicPartition{l.Topic, l.Partition}]
	i, _ := slices.BinarySearchFunc(in.spans, l.Offset, func(w share.Waiting, offset int64) int {
		return cmp.Compare(w.Last, offset)
	})

	waits := i < len(in.spans) && in.spans[i].First <= l.Offset && int(in.spans[i].Count) == l.Count
	return in.incarnation, waits && in.spans[i].Due == share.Lettered
}

// judge is search.passes. It also counts an expired letter that Redrivable leaves out although it is open.
func (p *planner) judge(l Letter, stored *front.Stored) verdict {
	passes := verdict{reason: strings.Contains(l.Reason, p.Reason), key: string(stored.Key) == p.Key}
	if passes.reason && p.Redrivable && p.hasExpired(l) {
		p.Expired++
	}
	return passes
}

// countClosed is search.other.
func (p *planner) countClosed(l Letter, stored *front.Stored) {
	otherKey := p.Key != "" && string(stored.Key) != p.Key
	switch {
	case otherKey || !strings.Contains(l.Reason, p.Reason):
		return
	case p.hasExpired(l):
		p.Expired++
	default:
		p.Closed++
	}
	p.OldClosed = p.OldClosed || deadletter.TopicID(&stored.Record) == ""
}

func (p *planner) hasExpired(l Letter) bool {
	return l.Offset < p.pending[topicPartition{l.Topic, l.Partition}].logStart
}

// parseLetter reports false for a record that is no dead letter of the queue.
func parseLetter(headers []front.Header, queue string) (Letter, bool) {
	h := map[string]string{}
	for _, header := range headers {
		if name, ok := strings.CutPrefix(header.Name, "__dlq.errors."); ok {
			h[name] = string(header.Value)
		}
	}

	partition, errPartition := strconv.ParseUint(h["partition"], 10, 31)
	offset, errOffset := strconv.ParseUint(h["offset"], 10, 62)
	count, errCount := strconv.ParseUint(h["delivery.count"], 10, 15)
	reason := cmp.Or(h["reason"], h["message"])
	reason = strings.Clone(reason[:min(len(reason), share.ReasonMax)])

	l := Letter{Topic: h["topic"], Partition: int32(partition), Offset: int64(offset), Count: int(count), Reason: reason}
	return l, h["group"] == queue && cmp.Or(errPartition, errOffset, errCount) == nil
}
