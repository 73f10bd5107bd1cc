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

// pageMemory bounds the letters that are decoded at once.
const pageMemory = 1 << 20

// Filter chooses letters. The zero value chooses all.
type Filter struct {
	Reason string // occurs in the letter's
	Limit  int
}

// Plan is what a redrive can deliver.
type Plan struct {
	Letters []Letter `json:"letters"`
	More    bool     `json:"more"` // the limit has left some out

	// The queue's other records in its dead-letter topic.
	Expired int `json:"expired"` // retention has deleted the original
	Closed  int `json:"closed"`  // redriven already, or from before a reset or feature level 5
}

type topicPartition struct {
	topic     string
	partition int32
}

// pending is what a queue can redrive in one partition.
type pending struct {
	logStart int64
	spans    []share.Waiting
}

// planner joins two sources: only the queue knows which records wait, and only its dead-letter topic has the reasons.
type planner struct {
	Plan
	Filter
	c       front.Caller
	queue   string
	pending map[topicPartition]pending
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
	if f.Limit = cmp.Or(f.Limit, math.MaxInt); f.Reason != "" && q.LetterTopic() == "" {
		return nil, invalid("reasons are in the dead-letter topic, and queue %.300q has none that the caller may see", queue)
	}
	p := &planner{Plan{Letters: []Letter{}}, f, c, queue, map[topicPartition]pending{}}
	for _, part := range q.Partitions {
		if err := p.ask(ctx, topicPartition{part.Topic, part.Partition}); err != nil {
			return nil, err
		}
	}
	if slices.SortFunc(p.Letters, compareLetters); q.LetterTopic() != "" {
		err := p.read(ctx, q.LetterTopic())
		if err != nil && (f.Reason != "" || !errors.Is(err, front.ErrDenied) && !errors.Is(err, front.ErrNotFound)) {
			return nil, err
		}
	}
	slices.SortFunc(p.Letters, compareLetters)
	p.Letters = slices.CompactFunc(p.Letters, func(a, b Letter) bool { return compareLetters(a, b) == 0 })
	return &p.Plan, nil
}

func (p *planner) choose(l Letter) {
	if p.More = len(p.Letters) == p.Limit; !p.More {
		p.Letters = append(p.Letters, l)
	}
}

// ask learns which records of a partition wait. Unless their reasons decide, it chooses them.
func (p *planner) ask(ctx context.Context, tp topicPartition) error {
	bounds, err := p.c.BoundsOf(ctx, tp.topic, tp.partition)
	if err != nil {
		return err
	}
	var spans []share.Waiting
	for from := bounds.Start; ; from = spans[len(spans)-1].Last + 1 {
		found, err := send(ctx, p.c, reset.Redrive{Group: p.queue, Topic: tp.topic, Partition: tp.partition, Dry: true,
			Spans: []share.Span{{First: from, Last: share.OffsetMax - 1}}})
		if err != nil {
			return err
		}
		if spans = append(spans, found...); len(found) < share.RedriveMax {
			break
		}
	}
	p.pending[tp] = pending{bounds.Start, spans}
	for _, w := range spans {
		for offset := w.First; offset <= w.Last && p.Reason == "" && !p.More; offset++ {
			p.choose(Letter{tp.topic, tp.partition, offset, int(w.Count), w.Due == share.Parked, ""})
		}
	}
	return nil
}

// read passes through the dead-letter topic, up to the end that it has now.
func (p *planner) read(ctx context.Context, topic string) error {
	all, err := p.c.Bounds(ctx, topic)
	for n, bounds := range all {
		for at := (front.Position{Topic: topic, Partition: int32(n), Offset: front.Earliest}); at.Offset < bounds.Stable; {
			page, err := p.c.Read(ctx, at, front.ReadOptions{MemoryMax: pageMemory})
			if err != nil {
				return err
			}
			for i := range page.Records {
				if l, ok := parseLetter(page.Records[i].Headers, p.queue); ok {
					p.note(l)
				}
			}
			if at = page.Next; at.Offset >= page.End {
				break
			}
		}
	}
	return err
}

func (p *planner) note(l Letter) {
	in := p.pending[topicPartition{l.Topic, l.Partition}]
	i, _ := slices.BinarySearchFunc(in.spans, l.Offset, func(w share.Waiting, offset int64) int {
		return cmp.Compare(w.Last, offset)
	})
	switch {
	case !strings.Contains(l.Reason, p.Reason):
	case l.Offset < in.logStart:
		p.Expired++
	case i == len(in.spans) || in.spans[i].First > l.Offset || int(in.spans[i].Count) != l.Count:
		p.Closed++
	case p.Reason != "":
		p.choose(l)
	default:
		if i, found := slices.BinarySearchFunc(p.Letters, l, compareLetters); found {
			p.Letters[i].Reason = l.Reason
		}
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
	return Letter{h["topic"], int32(partition), int64(offset), int(count), false, reason},
		h["group"] == queue && cmp.Or(errPartition, errOffset, errCount) == nil
}
