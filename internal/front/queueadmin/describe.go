package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Figures count the records of a queue or of one of its partitions. docs/queue-reference.md defines them.
type Figures struct {
	Depth    int64 `json:"depth"` // -1: a leader has not responded, or ACLs hide a topic
	Locked   int64 `json:"locked"`
	Claimed  int64 `json:"claimed"`
	Delayed  int64 `json:"delayed"`
	Held     int64 `json:"held,omitzero"` // of an ordered queue
	Parked   int64 `json:"parked"`
	Dead     int64 `json:"dead"`
	Letters  int64 `json:"letters"`
	Dropped  int64 `json:"dropped"`
	OldestMs int64 `json:"oldest_age_ms"` // 0: there is none, -1: not known
}

func (f *Figures) add(p Figures) {
	if f.Depth < 0 || p.Depth < 0 {
		f.Depth = -1
	} else {
		f.Depth += p.Depth
	}

	f.Locked += p.Locked
	f.Claimed += p.Claimed
	f.Delayed += p.Delayed
	f.Held += p.Held
	f.Parked += p.Parked
	f.Dead += p.Dead
	f.Letters += p.Letters
	f.Dropped += p.Dropped

	// An unknown age takes the place of none, but hides no known one.
	f.OldestMs = cmp.Or(max(f.OldestMs, p.OldestMs, 0), min(f.OldestMs, p.OldestMs))
}

// Partition is a queue's state in one partition.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	Figures
}

// Queue describes a queue.
type Queue struct {
	Name    string `json:"name"`
	Workers int    `json:"workers"`
	Waiting int    `json:"waiting_workers"`
	Figures
	Partitions []Partition       `json:"partitions"`
	Settings   map[string]string `json:"settings,omitzero"` // its own; nil if the caller may not read them
	Problems   []string          `json:"problems"`
	Paused     bool              `json:"paused,omitzero"` // false without Settings

	Ordered     bool         `json:"ordered"`
	WaitingKeys []WaitingKey `json:"waiting_keys,omitzero"` // those that hold up most records first

	// These say why the queue stands still, if it does.
	Cause     string `json:"cause,omitzero"`
	Diagnosis string `json:"diagnosis,omitzero"`
	NextStep  string `json:"-"`
}

// LetterTopic is the name of the dead-letter topic, or empty.
func (q *Queue) LetterTopic() string { return strings.TrimSpace(q.Settings[share.DeadTopicSetting]) }

// LetterTopics are the dead-letter topic and the former ones.
func (q *Queue) LetterTopics() []string { return letterTopics(q.Settings) }

func letterTopics(settings map[string]string) []string {
	return share.LetterTopics(settings[share.FormerDeadTopicsSetting], settings[share.DeadTopicSetting])
}

// Describe returns the figures of a queue, with ages as of nowMs. It creates none.
func Describe(ctx context.Context, c front.Caller, queue string, nowMs int64) (*Queue, error) {
	group, err := c.QueueMembers(ctx, queue)
	if err != nil {
		return nil, err
	}
	progress, err := c.QueueProgress(ctx, queue, true)
	if err != nil {
		return nil, err
	}

	q := &Queue{Name: queue, Workers: len(group.Members), Partitions: []Partition{}, Problems: []string{}}
	q.Waiting, _ = fronttag.IdleOf(&progress.UnknownTags)
	q.Ordered = fronttag.Ordered(&progress.UnknownTags)

	why := fronttag.QueueDiagnosisOf(&progress.UnknownTags)
	q.Cause, q.Diagnosis, q.NextStep = why.Cause, why.Text, why.Next

	for _, t := range progress.Topics {
		for _, p := range t.Partitions {
			if p.StartOffset < 0 { // of a deleted topic
				continue
			}

			backlog, _ := fronttag.BacklogOf(&p.UnknownTags)
			more, _ := fronttag.FiguresOf(&p.UnknownTags)
			f := Figures{Depth: p.Lag, Locked: backlog.Acquired, Claimed: backlog.Staged, Dead: backlog.Dead,
				Delayed: more.Delayed, Parked: more.Parked, Letters: more.Lettered, Dropped: more.Dropped}
			if more.OldestMs > 0 {
				f.OldestMs = max(nowMs-more.OldestMs, 1)
			} else if more.OldestMs < 0 && f.Depth != 0 {
				f.OldestMs = -1
			}

			order := fronttag.OrderOf(&p.UnknownTags)
			f.Held = order.Held
			details := fronttag.DetailsOf(&p.UnknownTags)
			q.addWaitingKeys(t.Topic, p.Partition, order, details.Records)
			if details.Split != nil && len(q.Problems) == 0 { // one example is enough
				q.Problems = append(q.Problems, splitProblem(ctx, c, t.Topic, p.Partition, details.Split))
			}

			q.add(f)
			q.Partitions = append(q.Partitions, Partition{t.Topic, p.Partition, p.StartOffset, f})
		}
	}

	if withheld, _ := fronttag.Withheld(&progress.UnknownTags); withheld {
		q.Depth, q.OldestMs = cmp.Or(q.Depth, -1), cmp.Or(q.OldestMs, -1)
		q.Problems = append(q.Problems, "it reads a topic that you may not describe, which these figures leave out")
	}

	q.Settings, err = c.GroupSettings(ctx, queue)
	if err != nil && !errors.Is(err, front.ErrDenied) {
		return nil, err
	}

	q.readWaitingKeys(ctx, c)
	q.Paused = isPaused(q.Settings)
	q.findProblems(ctx, c)
	return q, nil
}

// heldUnbegun returns the topic that the queue holds by its settings although it has no partition there, if any.
func (q *Queue) heldUnbegun(ctx context.Context, c front.Caller) string {
	topic := strings.TrimSpace(q.Settings[share.TopicSetting])
	holds := q.Settings[share.HoldSetting] == "true" && q.Settings[StartSetting] != "latest"
	begun := slices.ContainsFunc(q.Partitions, func(p Partition) bool { return p.Topic == topic })
	if topic == "" || !holds || begun {
		return ""
	}

	if _, err := c.Topic(ctx, topic); err != nil { // it is deleted, or the caller may not see its partitions
		return ""
	}
	return topic
}

func (q *Queue) findProblems(ctx context.Context, c front.Caller) {
	problem := func(format string, args ...any) { q.Problems = append(q.Problems, fmt.Sprintf(format, args...)) }
	if q.Paused {
		problem("it is paused, and delivers nothing until sekali queue resume")
	}
	if q.Dropped > 0 {
		problem("records dropped without a dead letter: %d; the node's log has their offsets and the cause", q.Dropped)
	}
	if q.Parked > 0 {
		problem("records parked until a redrive: %d; they were given up without a dead letter, and stay in the queue",
			q.Parked)
	}
	if topic := q.heldUnbegun(ctx, c); topic != "" {
		problem("it has not begun topic %.300q, but holds its retention back because %s names it; if the queue is not "+
			"meant to read it, unset that setting with sekali group alter", topic, share.TopicSetting)
	}

	if q.Dead == 0 {
		return
	}

	why := errors.New("if they stay, sekali cluster status has the cause")
	if topic := q.LetterTopic(); topic != "" {
		if err := CheckLetterTopic(ctx, c, topic); err != nil {
			why = fmt.Errorf("%.300q: %w", topic, err)
		}
	}
	problem("records that wait for their dead letters: %d; %v", q.Dead, why)
}
