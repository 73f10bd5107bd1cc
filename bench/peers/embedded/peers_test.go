//go:build !sekali_nopeers

package embedded_test

import "errors"

func init() {
	sides = append(sides,
		side{"pebble", openPebble}, side{"wal", openWAL}, side{"badger", openBadger}, side{"nats", openNATS})
}

// gathered makes unwaited appends of a store's batches, which are faster than its single writes. The last batch is
// followed by sync, which must make all of them durable.
func gathered(write func([][]byte) error, sync func() error) (add func([]byte) error, flush func() error) {
	batch := make([][]byte, 0, 1000) // the most that NATS takes
	send := func() error {
		values := batch
		if batch = batch[:0]; len(values) == 0 {
			return nil
		}
		return write(values)
	}
	add = func(value []byte) error {
		if batch = append(batch, value); len(batch) == cap(batch) {
			return send()
		}
		return nil
	}
	return add, func() error { return errors.Join(send(), sync()) }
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
