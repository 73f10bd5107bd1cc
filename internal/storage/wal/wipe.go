package wal

import "fmt"

// A round that the tail has passed still holds its records, which their topics may have deleted since. A busy ring
// overwrites it with its next lap. Wiping does that for a ring that is slower.

// wipeStep is how much is wiped at a time. A round may have to wait for one step.
const wipeStep = 256 << 10

// wiping has positions, in bytes since the ring was made: done <= ripe <= ripening <= the tail.
type wiping struct {
	done     int64 // the rounds before it are overwritten
	ripe     int64 // those before it are to be wiped
	ripening int64 // the tail at the last call of Ripen

	sealEnd int64 // of the last seal that was written
}

// Ripen makes the rounds due for Wipe that the tail had passed at the call before. A ring that laps between two calls
// thus never has anything to wipe.
func (r *Ring) Ripen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wiping.ripe, r.wiping.ripening = r.wiping.ripening, r.tail
}

// WipeDue reports whether Wipe has work.
func (r *Ring) WipeDue() bool {
	_, n := r.nextWipe()
	return n > 0
}

// nextWipe returns the position and the length of the next step.
func (r *Ring) nextWipe() (from, n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.f == nil || r.failed {
		return 0, 0
	}

	// What lies more than a lap before the head has given its place to later rounds, or to their seal.
	taken := max(r.head, r.wiping.sealEnd)
	from = max(r.wiping.done, taken-r.c.Size)

	untilWrap := r.c.Size - from%r.c.Size
	return from, max(min(r.wiping.ripe-from, untilWrap, wipeStep), 0)
}

// Wipe overwrites a step of the due rounds with zeros, and flushes them. It is for the goroutine of Append. A crash at
// any point is harmless, since the durable tail has passed these rounds. After an error the ring stays full for good.
func (r *Ring) Wipe() error {
	from, n := r.nextWipe()
	if n == 0 {
		return nil
	}

	err := r.writeZeros(from%r.Usage().Size, n)
	if err == nil {
		err = r.f.Datasync()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed = true
		return fmt.Errorf("wal: %w", err)
	}
	r.wiping.done = from + n
	return nil
}

// wipeSkipped overwrites the end of the file, if the round at a position did not fit there. Lap after lap may leave out
// those blocks, and nextWipe takes them for overwritten. They are fewer than the round's own, which flushes them.
func (r *Ring) wipeSkipped(at Mark, size int64) error {
	from := r.head % size
	if at.pos == r.head || from >= r.filled {
		return nil
	}
	return r.writeZeros(from, r.filled-from)
}
