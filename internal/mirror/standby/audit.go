package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/target"
)

// Partitions are scanned so many at a time, in pages of this size.
const (
	scanPartitions = 128
	scanBytes      = 256 << 10
)

// Audit is the journal's state, compared with the topics on the target.
type Audit struct {
	State  *journal.State
	Owned  []string // the mirror's topics, without the journal
	Copies []*Copy  // their partitions, with their true ends
	Risks  []string // why a promotion would not give a consistent state of the source

	NoJournal bool

	overtaken bool // a span to be scanned had been deleted
}

// Owns reports whether a topic is one of the mirror's copies.
func (a *Audit) Owns(topic string) bool {
	_, found := slices.BinarySearch(a.Owned, topic)
	return found
}

// IsDamage reports whether a risk comes from damage to the journal.
func IsDamage(risk string) bool { return strings.HasPrefix(risk, journal.Damaged) }

// SameRisk ignores the advised commands, since a repeat may name the target by another address.
func SameRisk(a, b string) bool {
	a, _, _ = strings.Cut(owner.WithoutDiscard(a), ", run: ")
	b, _, _ = strings.Cut(owner.WithoutDiscard(b), ", run: ")
	return a == b
}

// Unkept describes a promotion that is complete, except that it has not kept what it has overridden.
func Unkept(name, flags string) string {
	return "the records beyond the cut are not kept yet, so do not delete the journal; to see the plan, run: " +
		"sekali mirror promote " + name + flags
}

// Risks returns those risks of a promotion that the state alone shows. flags name the target in their advice.
func Risks(s *journal.State, flags string) (risks []string) {
	switch {
	case s.Cut == nil:
		risks = append(risks, "the mirror has no cut")
	case s.Scope.Loose && !s.Promotion.Switch:
		risks = append(risks, "the mirror runs with --loose, so transactions and group offsets may be torn")
	case s.Cut.Doubt != "":
		risks = append(risks, s.Cut.Doubt)
	}

	for _, damage := range []string{s.Damage, s.Unkept} {
		if damage != "" {
			risks = append(risks, damage)
		}
	}
	for _, name := range s.Uncovered {
		risks = append(risks, fmt.Sprintf("topic %s came into view after the last cut, or is copied anew, so it may "+
			"lack older records and group offsets", name))
	}
	return slices.Concat(risks, s.Rejections, TopicRisks(s, flags))
}

// TopicRisks names the topics whose copies are out of date for good, or begin too late for a group, and the queues
// without a position or without their settings.
func TopicRisks(s *journal.State, flags string) (risks []string) {
	parts := map[string][]journal.Partition{}
	for _, t := range s.Topics {
		parts[t.Name] = t.Partitions
		if t.Failed != "" {
			risks = append(risks, fmt.Sprintf("topic %s has failed: %s", t.Name, t.Failed))
		} else if t.Deleted {
			risks = append(risks, "topic "+t.Name+" was deleted on the source"+owner.AdviseAside+
				owner.DiscardCommand(t.Name, flags))
		}
	}

	risks = append(risks, s.QueueRisks...)
	offsets := slices.Clip(s.Offsets)
	for _, q := range s.Queues {
		offsets = append(offsets, journal.Offset{Group: q.Group, Topic: q.Topic, Partition: q.Partition, Offset: q.Start})
		if q.Start == journal.Unplaced {
			risks = append(risks, fmt.Sprintf("queue %q has no stored position in %s-%d, and would begin at the earliest "+
				"record; on the source, let it accept a record there or reset its offsets", q.Group, q.Topic, q.Partition))
		}
	}

	// A position below the start of an adopted partition needs records that only the source has.
	for _, o := range offsets {
		if o.Offset < 0 || o.Partition < 0 || int(o.Partition) >= len(parts[o.Topic]) {
			continue
		}
		if p := parts[o.Topic][o.Partition]; max(o.Offset, p.Start) < p.Floor {
			risks = append(risks, fmt.Sprintf("group %q needs records of %s-%d that the target had deleted before the "+
				"topic was adopted; let the group read on", o.Group, o.Topic, o.Partition))
		}
	}
	return risks
}

// Mirrors returns the names of those that have a journal or a copy among the topics, sorted.
func Mirrors(topics map[string]target.Topic) (names []string) {
	for _, t := range topics {
		if target.CheckName(t.Owner.Name) == nil {
			names = append(names, t.Owner.Name)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// Inspection says what an audit is for.
type Inspection struct {
	Quiet bool // the caller has found the source at rest, which makes even a loose copy consistent
	Held  bool // the batches that were held after the last state count too
}

// Inspect makes one attempt to audit a mirror that may be running, and changes nothing.
func Inspect(ctx context.Context, c *target.Client, name string, how Inspection) (*Audit, error) {
	r := journal.NewReader(c, name)
	topics, err := c.Topics(ctx)
	if err != nil {
		return nil, err
	}

	read := r.Latest
	if how.Held {
		read = r.Complete
	}

	s := &journal.State{Damage: "the journal is missing"}
	missing := r.Exists(topics)
	if missing == nil {
		s, _, err = read(ctx)
		if err == nil && !how.Held && isLegacy(s) {
			s, _, err = r.Complete(ctx) // for doubtLegacy
		}
	} else if !slices.Contains(Mirrors(topics), name) {
		err = missing
	}
	if err != nil {
		return nil, err
	}

	s.Promotion.Switch = s.Promotion.Switch || how.Quiet
	ends := func(ctx context.Context, ps []target.Partition) (out []target.Result) {
		for _, b := range c.Bounds(ctx, ps) {
			out = append(out, target.Result{End: b.End, Err: b.Err})
		}
		return out
	}
	a, found, err := compare(ctx, c, name, s, ends)
	a.NoJournal = missing != nil
	if err != nil || a.NoJournal {
		return a, err
	}

	if err := a.doubtLegacy(ctx, r); err != nil {
		return a, err
	}

	// The mirror may have moved on. Only a state that was read after the ends covers all markers below them.
	later, _, err := r.Latest(ctx)
	if err != nil {
		return a, err
	}

	known := len(a.Risks)
	if err := a.findUncovered(ctx, c, later, found); err != nil || len(a.Risks) == known {
		return a, err
	}

	// A span that was deleted under the scan looks like a commit above the cut. If a new cut explains that, the
	// findings are void, and the caller tries again.
	last, _, err := r.Latest(ctx)
	if err == nil && last.Progress.Cuts != later.Progress.Cuts && a.overtaken {
		a.Risks = a.Risks[:known]
		err = errors.New("a new cut raised a log start during the check")
	}
	return a, err
}

// Verify makes one attempt to audit a mirror whose journal and topics the caller has claimed.
func Verify(ctx context.Context, c *target.Client, j *journal.Writer, s *journal.State) (*Audit, error) {
	a, found, err := compare(ctx, c, j.Owner.Name, s, j.Target.Ends)
	if err == nil {
		err = a.doubtLegacy(ctx, j.Reader)
	}
	if err != nil {
		return nil, err
	}
	return a, a.findUncovered(ctx, c, s, found)
}

// compare finds topics and records that the state counts on and the target lacks. It also returns the target's topics.
func compare(ctx context.Context, c *target.Client, name string, s *journal.State,
	ends func(context.Context, []target.Partition) []target.Result,
) (*Audit, map[string]target.Topic, error) {
	a := &Audit{State: s}
	topics, err := c.Topics(ctx)
	if err != nil {
		return a, nil, err
	}

	all := maps.Clone(topics)
	maps.DeleteFunc(topics, func(topic string, t target.Topic) bool {
		return t.Owner.Name != name || topic == target.JournalTopic(name)
	})
	a.Owned = slices.Sorted(maps.Keys(topics))
	if s.Promotion.Step >= journal.Committed {
		return a, topics, nil
	}

	// A topic that is gone from both sides is no risk.
	present := *s
	present.Topics = slices.DeleteFunc(slices.Clone(s.Topics), func(t journal.Topic) bool {
		return t.Deleted && topics[t.Name].ID != t.TargetID
	})
	for i, t := range present.Topics {
		if t.Failed != "" && t.HasCopy() && all[t.Name].ID != t.TargetID { // a run needs its source to notice
			present.Topics[i].Failed = owner.WithoutDiscard(t.Failed) + "; its copy is gone, and a new one needs the source"
		}
	}

	a.Risks = Risks(&present, c.Flags)
	for _, t := range present.Topics {
		if t.Followed() && topics[t.Name].ID != t.TargetID {
			a.Risks = append(a.Risks, fmt.Sprintf("the copy of topic %s was deleted on the target", t.Name))
		}
	}

	known := states(s, topics)
	for _, topic := range a.Owned {
		for i := range topics[topic].Partitions {
			at := target.Partition{Topic: topic, Partition: i}
			a.Copies = append(a.Copies, &Copy{Partition: known[at], At: at, Topic: topics[topic].ID})
		}
	}

	for i, got := range ends(ctx, Partitions(a.Copies)) {
		p := a.Copies[i]
		if got.Err != nil {
			return a, nil, About(p.At, got.Err)
		}

		// A partition that has lost acknowledged batches no longer ends where its held ones begin.
		if got.End < p.End {
			p.Strand()
			p.Stored = got.End
		}
		p.End, p.Stored = got.End, max(p.Stored, got.End)
		if s.Cut != nil && p.Stored < p.Limit {
			a.Risks = append(a.Risks, Name(p.At)+" lacks records of the cut")
			p.Commit = nil // what is open there may be another transaction
		}
	}
	return a, topics, nil
}

func states(s *journal.State, topics map[string]target.Topic) map[target.Partition]journal.Partition {
	all := map[target.Partition]journal.Partition{}
	for _, t := range s.Topics {
		for i, p := range t.Partitions {
			if topics[t.Name].ID == t.TargetID {
				all[target.Partition{Topic: t.Name, Partition: int32(i)}] = p
			}
		}
	}
	return all
}

// findUncovered finds partitions that are ahead of the journal (M3).
func (a *Audit) findUncovered(
	ctx context.Context, c *target.Client, s *journal.State, topics map[string]target.Topic,
) error {
	if !s.Consistent() || s.Promotion.Step >= journal.Finished {
		return nil
	}

	known := states(s, topics)
	spans := make([]Span, len(a.Copies))
	for i, p := range a.Copies {
		if state, ok := known[p.At]; ok {
			spans[i] = Unvouched(s.Cut, p.At, state, p.End)
		} else if p.End > 0 {
			a.Risks = append(a.Risks, Name(p.At)+" has records that the journal does not know")
		}
	}

	FindCommits(ctx, c, spans)
	for i, span := range spans {
		if span.Err != nil {
			return span.Err
		}
		if span.Found {
			a.Risks = append(a.Risks, Name(span.At)+" is ahead of the journal: it has a commit above the cut")
			a.Copies[i].Commit = nil
			a.overtaken = a.overtaken || span.deleted
		} else if span.Plain {
			a.Risks = append(a.Risks, Name(span.At)+" is ahead of the journal: it has plain records above the cut, "+
				"which may follow commits that the cut lacks")
		}
	}
	return nil
}

// Span is offsets of a partition in which there should be nothing final.
type Span struct {
	At       target.Partition
	From, To int64
	Found    bool // it has a commit marker
	Plain    bool // it has a plain record that should have waited for a cut
	Err      error

	plainFrom int64
	deleted   bool
}

// Unvouched returns what a partition has above both the cut and the end that its mirror last noted. Plain records may
// be there if the source had no transaction at the cut, or if the journal has cleared them.
func Unvouched(c *journal.Cut, at target.Partition, p journal.Partition, end int64) Span {
	s := Span{At: at, From: max(p.End, p.Limit), To: end, plainFrom: NoLimit}
	if c.Logged > 0 {
		s.plainFrom = max(s.From, p.Cleared)
	}
	return s
}

// FindCommits reads the spans, and sets Found, Plain or Err.
func FindCommits(ctx context.Context, c *target.Client, spans []Span) {
	for {
		var open []*Span
		var at []target.Position
		for i := range spans {
			if s := &spans[i]; s.From < s.To && !s.Found && s.Err == nil && len(open) < scanPartitions {
				open = append(open, s)
				at = append(at, target.Position{Partition: s.At, Offset: s.From})
			}
		}
		if len(open) == 0 {
			return
		}

		pages, errs := c.ReadAll(ctx, at, scanBytes)
		for i, s := range open {
			s.scan(pages[i].Batches, errs[i])
		}
	}
}

func (s *Span) scan(batches []byte, err error) {
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		s.Found, s.deleted = true, true // only a later cut can have raised the log start so far
	case err != nil:
		s.Err = About(s.At, err)
	case len(batches) == 0:
		s.Err = About(s.At, kerr.OffsetNotAvailable)
	}

	for v, rest, short := batch.Next(batches); short == nil; v, rest, short = batch.Next(rest) {
		s.From = v.LastOffset() + 1
		inSpan := v.BaseOffset() < s.To
		if inSpan && isCommit(v) {
			s.Found = true
		}
		if inSpan && v.BaseOffset() >= s.plainFrom && isPlain(v) {
			s.Plain = true
		}
	}
}
