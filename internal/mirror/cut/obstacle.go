package cut

import (
	"fmt"
	"slices"
)

// Kind is a class of obstacles, fit for the label of a metric.
type Kind string

// The kinds of obstacles. Obstacle.String explains each.
const (
	Behind     Kind = "behind"
	Unpaired   Kind = "unpaired"
	Unordered  Kind = "unordered"
	Unbalanced Kind = "unbalanced"
	Unknown    Kind = "unknown"
	Failed     Kind = "failed"
	Compacted  Kind = "compacted"
	Overtaken  Kind = "overtaken"
	Stale      Kind = "stale"
	Overflow   Kind = "overflow"
	Unreadable Kind = "unreadable"
)

// Obstacle is what prevents a cut.
type Obstacle struct {
	Kind            Kind
	Partition       Partition
	TransactionalID string // if it is known
	ProducerID      int64  // for Unpaired and Unbalanced
}

// Again reports whether another round is likely to help at once.
func (o *Obstacle) Again() bool {
	return slices.Contains([]Kind{Unpaired, Unordered, Overtaken, Compacted, Unknown}, o.Kind)
}

// String explains the obstacle to an operator.
func (o *Obstacle) String() string {
	producer := fmt.Sprintf("producer %d", o.ProducerID)
	if o.TransactionalID != "" {
		producer = fmt.Sprintf("transactional id %q", o.TransactionalID)
	}

	switch o.Kind {
	case Behind:
		return fmt.Sprintf("%s has not been read up to its end yet", o.Partition)
	case Unpaired:
		return fmt.Sprintf("a commit of %s is not paired with its marker in %s yet; a producer of transaction "+
			"version 1 must rest for three round trips between two commits", producer, o.Partition)
	case Unordered:
		return "the source decided commits throughout the round, so their order is unknown; a later round asks it to " +
			"hold them back, or finds a pause"
	case Unbalanced:
		return fmt.Sprintf("the commit markers of %s in %s cannot be matched with the transaction log; "+
			"one may have been repeated, so cuts wait for the end of its open transaction", producer, o.Partition)
	case Unknown:
		if o.TransactionalID != "" {
			return fmt.Sprintf("%s wrote to %s, which is new, deleted, or hidden for lack of the right to read it",
				producer, o.Partition)
		}
		return fmt.Sprintf("%s is not being read yet", o.Partition)
	case Failed:
		return fmt.Sprintf("%s wrote to the failed topic %s, and a cut would have only the rest of that transaction; "+
			"no topic gets a cut until the failed one is copied anew or left out", producer, o.Partition.Topic)
	case Compacted:
		return fmt.Sprintf("%s was compacted before it was read", o.Partition)
	case Stale:
		return fmt.Sprintf("the end of %s has moved backwards", o.Partition)
	case Overflow:
		return "too many transactions have ended since the last cut to pair them; the count starts again"
	case Unreadable:
		return fmt.Sprintf("%s has a record that cannot be decoded", o.Partition)
	}
	return fmt.Sprintf("%s changed during the round", o.Partition)
}
