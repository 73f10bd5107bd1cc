package hold

import (
	"fmt"
	"time"

	"sekali/internal/cluster/status"
	"sekali/internal/share"
)

const (
	findingsMax = 100

	// silenceMax is how long a coordinator may not answer before an operator is told. A failover takes less.
	silenceMax = 30 * time.Second
)

// Findings names the queues that keep expired records from being deleted. It waits for nothing.
func (k *Keeper) Findings() []status.Finding { return *k.findings.Load() }

// look returns the findings of one partition. They begin with the first segment that outlives its retention.
func (k *Keeper) look(node Leader, h held) (found []status.Finding) {
	// The settings are read first, because the store asks for permits, which need mu.
	getsLetters := map[string]bool{}
	for _, queue := range h.queues {
		getsLetters[queue] = node.LetterTopic(queue) == h.Led.Topic
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	p, now := k.partitions[h.Key], k.clk.Mono()
	if len(p.expired) == 0 {
		return nil
	}

	for _, queue := range h.queues {
		f := status.Finding{Kind: status.KindQueueHolds, Partition: fmt.Sprintf("%s-%d", h.Led.Topic, h.Partition)}
		s := p.queues[queue]
		holds := s.current(now) && s.start < p.expired[0]

		switch {
		case holds && getsLetters[queue]:
			f.Text = fmt.Sprintf("queue %.300q has open letters, so retention keeps the expired records of its "+
				"dead-letter topic and the partition grows", queue)
			f.Help = "sekali queue redrive lists the letters; redrive or dismiss all of them"
		case holds:
			f.Text = fmt.Sprintf("queue %.300q has not finished offset %d, so retention keeps expired records and the "+
				"partition grows", queue, max(s.start, s.logStart))
			f.Help = "sekali queue describe shows why: run its workers, wait for a delay, or redrive or dismiss " +
				"what it has given up; a letter that holds no key lets its original go if it has a whole copy in a " +
				"dead-letter topic with retention.ms=-1 and retention.bytes=-1; " +
				share.HoldSetting + "=false on the queue lets retention drop the records"
		case now-s.at > silenceMax:
			f.Text = fmt.Sprintf("the coordinator of queue %.300q does not say what is finished, so retention keeps "+
				"expired records and the partition grows", queue)
			f.Help = "make the queue's partition of __consumer_offsets available; sekali cluster status shows what it lacks"
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
