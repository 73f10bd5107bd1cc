//go:build !race

package sekali

// lend passes the record itself. Under the race detector fn gets a copy, which exposes a later use (lend_race.go).
func lend(l *Lent, fn func(*Lent) error) error { return fn(l) }
