package confirm

import (
	"fmt"
	"slices"
)

// Partition names a partition.
type Partition struct {
	Topic  string
	Number int32
}

// String is the usual TOPIC-NUMBER.
func (p Partition) String() string { return fmt.Sprint(p.Topic, "-", p.Number) }

// Position is where a group or a queue stands in a partition. A group counts also without members, since Process has
// none and a consumer may be restarting.
type Position struct {
	Reader string // such as "queue payouts", fit for a terminal
	Partition
	Next int64 // the first offset that is not finished; -1: it reads the partition, but has no position yet
	Lag  int64 // how many records are unfinished; -1: unknown

	Holds bool // retention by time waits for it
}

// Going is the records that a command would delete from a partition: the offsets from From up to, but without, Before.
type Going struct {
	From, Before int64
	Cause        string // unless the command itself deletes them
	ByAge        int64  // so many of the last offsets go only for their age
}

// Records describes the records that would go although a reader has not finished them.
func Records(positions []Position, going map[Partition]Going) (losses []string) {
	for _, p := range positions {
		g := going[p.Partition]
		if p.Holds {
			g.Before -= g.ByAge
		}

		first := max(p.Next, g.From)
		if p.Lag == 0 || first >= g.Before {
			continue
		}

		loss := fmt.Sprintf("%s: offsets %d to %d would go, and %s has not finished them", p.Partition, first, g.Before-1,
			p.Reader)
		if g.Cause != "" {
			loss += " (" + g.Cause + ")"
		}
		losses = append(losses, loss)
	}
	return losses
}

// Unread describes the records that a change of settings would let go from partitions without a reader. Unlike a trim,
// such a change does not name them, and a number without its unit is enough to empty a topic.
func Unread(positions []Position, going map[Partition]Going) (losses []string) {
	read := map[Partition]bool{}
	for _, p := range positions {
		read[p.Partition] = true
	}

	for p, g := range going {
		if !read[p] && g.From < g.Before {
			losses = append(losses, fmt.Sprintf("%s: offsets %d to %d would go, and have no known reader (%s)", p, g.From,
				g.Before-1, g.Cause))
		}
	}
	slices.Sort(losses)
	return losses
}

// Positions describes positions that would go.
func Positions(positions []Position) (losses []string) {
	for _, p := range positions {
		switch {
		case p.Next < 0:
			losses = append(losses, fmt.Sprintf("%s: %s reads it", p.Partition, p.Reader))
		case p.Lag < 0:
			losses = append(losses, fmt.Sprintf("%s: %s would lose its position, offset %d", p.Partition, p.Reader, p.Next))
		default:
			losses = append(losses, fmt.Sprintf("%s: %s would lose its position, offset %d, with %d unfinished",
				p.Partition, p.Reader, p.Next, p.Lag))
		}
	}
	return losses
}
