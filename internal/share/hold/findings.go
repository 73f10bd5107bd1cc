package hold

import (
	"fmt"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cluster/status"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

const (
	findingsMax = 100

	// silenceMax is how long a coordinator may not answer before an operator is told. A failover takes less.
	silenceMax = 30 * time.Second
)

// Cause is why a reader holds a topic. Each has its own remedy.
type Cause int

// The causes.
const (
	Begun        Cause = iota // the queue reads the topic
	ForLetters                // it is one of share.LetterTopics
	BySetting                 // the queue has not begun it, but share.TopicSetting names it
	CreatedAgain              // the queue has read a deleted topic of this name
	OfGroup                   // the reader is a consumer group, and lists the topic
)

// Findings names the readers that keep expired records from being deleted. It waits for nothing.
func (k *Keeper) Findings() []status.Finding {
	found := *k.findings.Load()
	if f := k.lists.finding.Load(); f != nil {
		return append([]status.Finding{*f}, found...)
	}
	return found
}

// look returns the findings of one partition. They begin with the first segment that outlives its retention.
func (k *Keeper) look(node Leader, h held) (found []status.Finding) {
	// The settings are read first, because the store asks for permits, which need mu.
	causes := map[string]Cause{}
	for _, reader := range h.readers {
		causes[reader] = node.Cause(reader, h.Led.Topic, h.Key.Topic)
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	p, now := k.partitions[h.Key], k.clk.Mono()
	if len(p.expired) == 0 {
		return nil
	}

	for _, reader := range h.readers {
		f := status.Finding{Kind: status.KindQueueHolds, Partition: fmt.Sprintf("%s-%d", h.Led.Topic, h.Partition)}
		s := p.readers[reader]

		// A reader that has only offsets without records before it keeps one segment as a rule, which is no finding.
		keepsMuch := s.next() < p.lastExpired() || len(p.expired) > 1
		holds := s.current(now) && s.start < p.expired[0] && keepsMuch

		kind := "queue"
		if causes[reader] == OfGroup {
			kind = "group"
		}

		switch {
		case holds && causes[reader] == OfGroup:
			f.Text, f.Help = s.ofGroup(reader, h, p.lastExpired())
		case holds && causes[reader] == ForLetters:
			f.Text = fmt.Sprintf("queue %.300q has open letters, so retention keeps the expired records of its "+
				"present or former dead-letter topic and the partition grows", reader)
			f.Help = "sekali queue redrive lists the letters; redrive or dismiss all of them"
		case holds && causes[reader] == BySetting:
			f.Text = fmt.Sprintf("queue %.300q has not begun the topic, but its %s names it, so retention keeps expired "+
				"records from offset %d on and the partition grows", reader, share.TopicSetting, s.logStart)
			f.Help = "run a worker on this topic; if the queue is not meant to read it, unset " + share.TopicSetting +
				" with sekali group alter"
		case holds && causes[reader] == CreatedAgain:
			f.Text = fmt.Sprintf("queue %.300q has read a deleted topic of this name and not begun the new one, so "+
				"retention keeps expired records from offset %d on and the partition grows", reader, s.logStart)
			f.Help = "run a worker on this topic; if the queue is not meant to read it, stop its workers, and use " +
				"sekali group reset-offsets and then delete-offsets for this topic"
		case holds:
			f.Text = fmt.Sprintf("queue %.300q has not finished offset %d, so retention keeps expired records and the "+
				"partition grows", reader, max(s.start, s.logStart))
			f.Help = "sekali queue describe shows why: run its workers, wait for a delay, or redrive or dismiss " +
				"what it has given up; a letter that holds no key lets its original go if it was written from feature " +
				"level 6 on, and has a whole copy in a dead-letter topic with retention.ms=-1 and retention.bytes=-1; " +
				share.HoldSetting + "=false on the queue lets retention drop the records"
		case now-s.at > silenceMax:
			f.Text = fmt.Sprintf("the coordinator of %s %.300q does not say what is finished, so retention keeps "+
				"expired records and the partition grows", kind, reader)
			f.Help = "make the " + kind + "'s partition of __consumer_offsets available; sekali cluster status shows " +
				"what it lacks"
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// ofGroup words the finding for a consumer group that holds an expired segment.
func (s *standing) ofGroup(group string, h held, lastExpired int64) (text, help string) {
	reset := "sekali group reset-offsets with " + shell.Flag("--topic", fmt.Sprintf("%s:%d", h.Led.Topic, h.Partition))

	if s.start < 0 {
		text = fmt.Sprintf("group %.300q has no offset here, but its %s has the topic, so retention keeps expired "+
			"records from offset %d on and the partition grows", group, grouphold.TopicsSetting, s.logStart)
		help = "a worker skips these records unless it has auto.offset.reset=earliest, so before one starts, give the " +
			"group an offset: use " + reset + " --to-earliest; if the " +
			"group is not meant to read the topic, stop its workers, and use sekali group reset-offsets and then " +
			"delete-offsets for this topic, which releases no other; a list of " + grouphold.All + " must be unset " +
			"instead, which releases every topic where the group has no offset or subscription"
		return text, help
	}

	if s.next() >= lastExpired {
		text = fmt.Sprintf("group %.300q stands at offset %d, before transaction markers, aborted records or dropped "+
			"duplicates, so retention keeps their expired segments and the partition grows", group, s.start)
		help = fmt.Sprintf("this ends when its workers commit a later record; if none comes, stop them and, if the "+
			"group still stands there, use %s --to-offset %d, which skips no record", reset, s.next())
		return text, help
	}

	text = fmt.Sprintf("group %.300q has not committed offset %d, so retention keeps expired records and the partition "+
		"grows", group, max(s.next(), s.logStart))
	help = "sekali group describe shows its members and its lag: run its workers; if nobody needs the group, delete " +
		"it or set " + grouphold.EnableSetting + "=false on it; either lets retention delete its expired, unread " +
		"records at once, in all its topics"
	return text, help
}
