//go:build race

package sekali

import "sekali/internal/front"

// lend gives fn a copy, which another goroutine then overwrites. Nothing orders that with a later use by the caller, so
// the race detector reports one.
func lend(l *Lent, fn func(*Lent) error) error {
	s := l.Copy()
	own := &Lent{front.Clone(l.ID), s.Key, s.Value, s.Headers, s.Time, s.At}
	parts := [][]byte{own.ID, own.Key, own.Value}
	for _, h := range own.Headers {
		parts = append(parts, h.Value)
	}
	err := fn(own)
	go func() {
		for _, b := range parts {
			for i := range b {
				b[i] = 0xdb
			}
		}
		own.At.Offset = -1 // only a word: a torn slice or string could crash its reader
	}()
	return err
}
