package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// PageMemory bounds the letters that are decoded at once.
const PageMemory = 1 << 20

// Filter chooses letters. The zero value chooses all.
type Filter struct {
	Reason string // text that a letter's reason contains
	Limit  int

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
	// feature level 5.
	Expired int `json:"expired"` // their originals are deleted; with Filter.Redrivable also the open ones
	Closed  int `json:"closed"`  // the others
}

type topicPartition struct {
	topic     string
	partition int32
}

// pending is what is open in one partition.
type pending struct {
	logStart int64
	spans    []share.Waiting
	matches  map[int64]match // by offset, if the filter has a reason
}

// match says whether the reason in the latest record of a letter passes the filter.
type match struct {
	latest Copy
	passes bool
}

// planner joins two sources: only the queue knows which records wait, and only its dead-letter topic has the reasons.
type planner struct {
	Plan
	Filter
	c       front.Caller
	queue   string
	pending map[topicPartition]pending
	sources sources

	opened map[topicPartition]*originals
	lookup lookup // shared by the opened originals, so that only one page is held
	failed error  // of a look for an original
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
		pending: map[topicPartition]pending{}, sources: sources{}, opened: map[topicPartition]*originals{}}
	for _, part := range q.Partitions {
		if err := p.ask(ctx, topicPartition{part.Topic, part.Partition}); err != nil {
			return nil, err
		}
		if err := p.sources.add(ctx, c, part.Topic, q.Settings); err != nil {
			return nil, err
		}
	}

	// A letter may have several records, and its reason is known only when all have been read.
	if f.Reason != "" {
		if err := p.read(ctx, q, p.matchReason); err != nil {
			return nil, err
		}
	}

	// Letters that only a copy can redrive come last, so that they do not use up the limit of a program that never does.
	for _, gone := range []bool{false, true} {
		for _, part := range q.Partitions {
			p.chooseIn(ctx, topicPartition{part.Topic, part.Partition}, gone)
		}
	}

	slices.SortFunc(p.Letters, compareLetters)
	if err := p.read(ctx, q, p.note); err != nil {
		return nil, err
	}

	if p.failed != nil {
		return nil, p.failed
	}
	if err := p.findReaders(ctx); err != nil {
		return nil, err
	}
	return &p.Plan, nil
}

// read visits the queue's records in all its dead-letter topics.
func (p *planner) read(ctx context.Context, q *Queue, visit func(Letter, *front.Stored)) error {
	for _, topic := range q.LetterTopics() {
		err := readLetters(ctx, p.c, topic, p.queue, visit)

		// A plan can do without reasons, unless they choose its letters. Its caller may not know of a former topic.
		unreadable := errors.Is(err, front.ErrDenied) || errors.Is(err, front.ErrNotFound)
		isFormer := topic != q.LetterTopic()
		tolerated := unreadable && (isFormer || p.Reason == "")
		if err != nil && !tolerated {
			return err
		}
	}
	return nil
}

// isGone also knows of an original that is deleted although the queue has not heard of it.
func (p *planner) isGone(ctx context.Context, l Letter) (gone bool) {
	if l.Gone || p.failed != nil {
		return l.Gone
	}

	tp := topicPartition{l.Topic, l.Partition}
	if p.opened[tp] == nil {
		p.opened[tp], p.failed = openOriginals(ctx, &p.lookup, tp)
	}
	if p.failed == nil {
		gone, p.failed = p.opened[tp].gone(ctx, l.Offset)
	}
	return gone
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

func (p *planner) choose(ctx context.Context, l Letter) {
	if p.More {
		return
	}

	l.Gone = p.isGone(ctx, l)
	switch {
	case p.Redrivable && (l.Gone || l.BadTime):
	case len(p.Letters) == p.Limit:
		p.More = true
	default:
		p.Letters = append(p.Letters, l)
	}
}

// ask learns which records of a partition wait.
func (p *planner) ask(ctx context.Context, tp topicPartition) error {
	bounds, err := p.c.BoundsOf(ctx, tp.topic, tp.partition)
	if err != nil {
		return err
	}

	var spans []share.Waiting
	for from := int64(0); ; from = spans[len(spans)-1].Last + 1 {
		found, err := send(ctx, p.c, reset.Redrive{Group: p.queue, Topic: tp.topic, Partition: tp.partition, Dry: true,
			Spans: []share.Span{{First: from, Last: share.OffsetMax - 1}}})
		if err != nil {
			return err
		}

		spans = append(spans, found.Waiting...)
		if len(found.Waiting) < share.RedriveMax {
			break
		}
	}

	p.pending[tp] = pending{bounds.Start, spans, map[int64]match{}}
	return nil
}

// chooseIn chooses the letters of a partition whose originals are gone, or the others.
func (p *planner) chooseIn(ctx context.Context, tp topicPartition, gone bool) {
	in := originals{topicPartition: tp, lookup: &p.lookup}
	for _, w := range p.pending[tp].spans {
		for offset := w.First; offset <= w.Last && w.Gone() == gone && !p.More; offset++ {
			l := letterOf(tp, w, offset)
			in.checkTime(ctx, &l)
			ownPasses := strings.Contains(l.Reason, p.Reason) && (p.Reason == "" || l.Reason != unknownDueTime)
			if ownPasses || p.pending[tp].matches[offset].passes {
				p.choose(ctx, l)
			}
		}
	}
}

// readLetters passes through a dead-letter topic, up to the end that it has now, and visits the letters of a queue.
func readLetters(ctx context.Context, c front.Caller, topic, queue string, visit func(Letter, *front.Stored)) error {
	all, err := c.Bounds(ctx, topic)
	for n, bounds := range all {
		for at := (front.Position{Topic: topic, Partition: int32(n), Offset: front.Earliest}); at.Offset < bounds.Stable; {
			page, err := c.Read(ctx, at, front.ReadOptions{MemoryMax: PageMemory})
			if err != nil {
				return err
			}

			for i := range page.Records {
				if l, ok := parseLetter(page.Records[i].Headers, queue); ok {
					visit(l, &page.Records[i])
				}
			}

			at = page.Next
			if at.Offset >= page.End {
				break
			}
		}
	}
	return err
}

// copyIn describes the record of a dead-letter topic that names l, and reports whether l is open.
func (p *planner) copyIn(stored *front.Stored, l Letter) (_ Copy, open bool) {
	spans := p.pending[topicPartition{l.Topic, l.Partition}].spans
	i, _ := slices.BinarySearchFunc(spans, l.Offset, func(w share.Waiting, offset int64) int {
		return cmp.Compare(w.Last, offset)
	})
	waits := i < len(spans) && spans[i].First <= l.Offset && int(spans[i].Count) == l.Count
	if !waits || spans[i].Due == share.Parked {
		return Copy{}, false
	}
	return p.sources.copyIn(stored, l)
}

// matchReason takes in a record of a dead-letter topic before the letters are chosen.
func (p *planner) matchReason(l Letter, stored *front.Stored) {
	found, open := p.copyIn(stored, l)
	matches := p.pending[topicPartition{l.Topic, l.Partition}].matches

	if open && found.replaces(matches[l.Offset].latest) {
		matches[l.Offset] = match{found, strings.Contains(l.Reason, p.Reason)}
	}
}

// note takes in a record of a dead-letter topic. A chosen letter gets its reason from it, and a closed one is counted.
func (p *planner) note(l Letter, stored *front.Stored) {
	found, open := p.copyIn(stored, l)

	i, chosen := slices.BinarySearchFunc(p.Letters, l, compareLetters)
	if open && chosen && found.replaces(p.Letters[i].Copy) {
		p.Letters[i].Reason = l.Reason
		p.Letters[i].Copy = found

		// Below level 6 no consent is asked for, and a node of 0.4.0 would reject a letter with that field.
		p.Letters[i].Unproven = found.Unproven && p.sources[l.Topic].level6
	}

	expired := l.Offset < p.pending[topicPartition{l.Topic, l.Partition}].logStart
	unlisted := !open || p.Redrivable // Redrivable leaves an expired letter out although it is open

	switch {
	case !strings.Contains(l.Reason, p.Reason):
	case expired && unlisted:
		p.Expired++
	case !open:
		p.Closed++
	}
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
