package queueadmin

import (
	"context"
	"errors"
	"slices"

	"sekali/internal/front"
	"sekali/internal/share/deadletter"
)

// blockOffsets is how many offsets of a dead-letter topic are read together.
const blockOffsets = 512

// search finds the records of letters in a queue's dead-letter topics, which keep every letter that there ever was.
//
// The queue does not store where a letter lies. But letters are written in about the order of their originals, and
// those of redriven records later. So the search bisects by the original's offset, and then reads outwards from there
// and backwards from the end. That order only saves time: no block is read twice, and if need be all are read.
//
// It stops at a record with the queue's present incarnation, of which a letter has only one. Of other records for the
// same letter the latest counts, so a letter of 0.5.0, or one from before a mirror's takeover, needs the whole topics.
type search struct {
	c       front.Caller
	queue   string
	sources sources

	// wants returns the incarnation of a letter that is looked for, which may be 0, and false for any other.
	wants func(Letter) (incarnation int64, _ bool)
	// passes, if set, gives each found record its verdict.
	passes func(Letter, *front.Stored) verdict
	// other, if set, gets the queue's other records that the search comes by.
	other func(Letter, *front.Stored)

	logs       []*letterLog
	found      map[Letter]finding // by identity
	unreadable map[string]error   // by topic: ErrDenied or ErrNotFound
}

// finding is the latest record of a letter so far.
type finding struct {
	Copy
	verdict
	final bool
}

// verdict says which parts of a Filter a record passes.
type verdict struct{ reason, key bool }

// letterLog is a partition of a dead-letter topic. Its blocks are numbered from the newest on.
type letterLog struct {
	topicPartition
	front.Bounds
	partitions int32 // of its topic

	// blocks has for each that was read the offset of the original of its first letter, by that original's partition.
	blocks []map[topicPartition]int64
	unread int
}

func newLetterLog(tp topicPartition, bounds front.Bounds, partitions int32) *letterLog {
	blocks := int(max(bounds.Stable-bounds.Start+blockOffsets-1, 0) / blockOffsets)
	return &letterLog{topicPartition: tp, Bounds: bounds, partitions: partitions,
		blocks: make([]map[topicPartition]int64, blocks), unread: blocks}
}

// open looks at the dead-letter topics of a queue with these settings, and reads their newest blocks.
func (s *search) open(ctx context.Context, settings map[string]string) error {
	s.found, s.unreadable = map[Letter]finding{}, map[string]error{}

	for _, topic := range letterTopics(settings) {
		switch err := s.openTopic(ctx, topic); {
		case errors.Is(err, front.ErrDenied), errors.Is(err, front.ErrNotFound):
			s.unreadable[topic] = err
		case err != nil:
			return err
		}
	}

	slices.Reverse(s.logs) // the present topic first
	return nil
}

func (s *search) openTopic(ctx context.Context, topic string) error {
	all, err := s.c.Bounds(ctx, topic)
	for n, bounds := range all {
		log := newLetterLog(topicPartition{topic, int32(n)}, bounds, int32(len(all)))
		if err := s.read(ctx, log, 0); err != nil {
			return err
		}
		s.logs = append(s.logs, log)
	}
	return err
}

// find returns the record of a letter that s.wants, or the zero value if it has none that the caller may read.
func (s *search) find(ctx context.Context, l Letter) (finding, error) {
	l = identity(l)

	// A letter is in its original's partition modulo their number, unless that number has changed since.
	for _, usual := range []bool{true, false} {
		for _, log := range s.logs {
			if (l.Partition%log.partitions == log.partition) != usual {
				continue
			}
			if err := s.findIn(ctx, log, l); err != nil {
				return finding{}, err
			}
		}
	}

	_, found := s.found[l]
	held := slices.IndexFunc(s.logs, func(log *letterLog) bool { return log.Stable < log.End })
	if found || held < 0 {
		return s.found[l], nil
	}

	if err := s.addHeldBack(ctx, held); err != nil {
		return finding{}, err
	}
	return s.find(ctx, l)
}

// addHeldBack waits for the open transaction at which a log ends, and adds what that has held back as a log of its own.
func (s *search) addHeldBack(ctx context.Context, i int) error {
	log := s.logs[i]
	at, end := front.Position{Topic: log.topic, Partition: log.partition, Offset: log.Stable}, log.End
	log.End = log.Stable

	if none, err := s.c.AwaitRecords(ctx, at, end); none || err != nil {
		return err
	}
	now, err := s.c.BoundsOf(ctx, log.topic, log.partition)
	if err != nil {
		return err
	}

	rest := front.Bounds{Start: max(at.Offset, now.Start), Stable: now.Stable, End: min(end, now.End)}
	s.logs = slices.Insert(s.logs, i, newLetterLog(log.topicPartition, rest, log.partitions))
	return nil
}

func (s *search) findIn(ctx context.Context, log *letterLog, l Letter) error {
	goesOn := func() bool { return log.unread > 0 && !s.found[l].final }

	// The newest block that begins at or below the letter lies between these two.
	newer, older := 0, len(log.blocks)-1
	for newer < older && goesOn() {
		middle := (newer + older) / 2
		above, err := s.beginsAbove(ctx, log, middle, older, l)
		if err != nil {
			return err
		}

		if above {
			newer = middle + 1
		} else {
			older = middle
		}
	}

	for distance := 0; goesOn(); distance++ {
		for _, n := range []int{older - distance, older + distance, distance} {
			if err := s.read(ctx, log, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// beginsAbove reports whether a block has only letters behind l. If it has none of l's partition, the older blocks up
// to a limit stand in for it.
func (s *search) beginsAbove(ctx context.Context, log *letterLog, block, limit int, l Letter) (bool, error) {
	for n := block; n <= limit; n++ {
		if err := s.read(ctx, log, n); err != nil {
			return false, err
		}
		if first, has := log.blocks[n][topicPartition{l.Topic, l.Partition}]; has {
			return first > l.Offset, nil
		}
	}
	return false, nil
}

// read takes in a block, unless there is none with that number or it was read before.
func (s *search) read(ctx context.Context, log *letterLog, n int) error {
	if n < 0 || n >= len(log.blocks) || log.blocks[n] != nil {
		return nil
	}
	log.blocks[n] = map[topicPartition]int64{}
	log.unread--

	end := log.Stable - int64(n)*blockOffsets
	at := front.Position{Topic: log.topic, Partition: log.partition, Offset: max(end-blockOffsets, log.Start)}
	for at.Offset < end {
		page, err := s.c.Read(ctx, at, front.ReadOptions{MaxRecords: int(end - at.Offset), MemoryMax: PageMemory})
		if err != nil {
			return err
		}

		for i := range page.Records {
			stored := &page.Records[i]
			if l, ok := parseLetter(stored.Headers, s.queue); ok && stored.At.Offset < end {
				s.note(log.blocks[n], l, stored)
			}
		}

		at, end = page.Next, min(end, page.End)
	}
	return nil
}

// note takes in a record of a block that names l.
func (s *search) note(block map[topicPartition]int64, l Letter, stored *front.Stored) {
	found, mayBeOwn := s.sources.copyIn(stored, l)
	tp := topicPartition{l.Topic, l.Partition}
	if _, has := block[tp]; !has && mayBeOwn {
		block[tp] = l.Offset
	}

	incarnation, wanted := s.wants(identity(l))
	if !wanted || !mayBeOwn {
		if s.other != nil {
			s.other(l, stored)
		}
		return
	}

	known := s.found[identity(l)]
	now := finding{Copy: found, final: incarnation != 0 && deadletter.Incarnation(&stored.Record) == incarnation}
	if s.passes != nil {
		now.verdict = s.passes(l, stored)
	}
	if now.final || (!known.final && found.replaces(known.Copy)) {
		s.found[identity(l)] = now
	}
}
