//go:build !sekali_nopeers

package embedded_test

import "errors"

func init() {
	sides = append(sides,
		side{"pebble", openPebble}, side{"wal", openWAL}, side{"badger", openBadger}, side{"nats", openNATS})
}

// unflushedMax is the default queue of sekali's Appender. No side may have more that is not durable.
const unflushedMax = 16 << 20

// gathered makes unwaited appends of a store's batches, which are faster than its single writes. sync must make all
// batches so far durable.
func gathered(write func([][]byte) error, sync func() error) (add func([]byte) error, flush func() error) {
	batch, unflushed := make([][]byte, 0, 1000), 0 // the most that NATS takes
	send := func() error {
		values := batch
		if batch = batch[:0]; len(values) == 0 {
			return nil
		}
		return write(values)
	}
	flush = func() error {
		unflushed = 0
		return errors.Join(send(), sync())
	}
	add = func(value []byte) error {
		batch = append(batch, value)
		unflushed += len(value)
		switch {
		case len(batch) < cap(batch):
			return nil
		case unflushed >= unflushedMax:
			return flush()
		}
		return send()
	}
	return add, flush
}

// handed returns a lent value as the reader asked for it.
func handed(value []byte, owned bool) []byte {
	if !owned {
		return value
	}
	own := make([]byte, len(value)) // faster than bytes.Clone
	copy(own, value)
	return own
}
