//go:build !race

package sekali

func lend(l *Lent, fn func(*Lent) error) error { return fn(l) }
