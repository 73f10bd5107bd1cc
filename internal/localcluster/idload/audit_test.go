package idload

import (
	"errors"
	"testing"
)

func TestTheTallyWantsEachIDOnce(t *testing.T) {
	even, odd := Span{Count: 100, Gap: 1}, Span{First: 1, Count: 100, Gap: 1}
	for name, c := range map[string]struct {
		stored []Span
		want   error
	}{
		"whole":     {[]Span{even, odd}, nil},
		"doubled":   {[]Span{even, odd, {First: 199, Count: 1}}, ErrDoubled},
		"missing":   {[]Span{{Count: 199}}, ErrMissing},
		"beyond":    {[]Span{{Count: 201}}, ErrForeign},
		"anonymous": {[]Span{even, odd, {Count: 1, Anonymous: true}}, ErrForeign},
	} {
		seen := newTally(200)
		var err error
		for _, s := range c.stored {
			err = errors.Join(err, seen.add(s.Build(0, -1, -1, -1)))
		}

		if err = errors.Join(err, seen.complete()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
