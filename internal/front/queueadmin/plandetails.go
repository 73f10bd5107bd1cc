package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"sekali/internal/front"
)

// KeyShownMax is how many bytes of its key a Letter has.
const KeyShownMax = 512

// LetterKey is a Key that can be compared. It is empty if the record has none, or cannot be read.
type LetterKey string

func letterKey(key []byte) LetterKey { return LetterKey(key[:min(len(key), KeyShownMax)]) }

// MarshalJSON implements json.Marshaler.
func (k LetterKey) MarshalJSON() ([]byte, error) { return Key(k).MarshalJSON() }

// UnmarshalJSON implements json.Unmarshaler.
func (k *LetterKey) UnmarshalJSON(b []byte) error {
	var key Key
	err := key.UnmarshalJSON(b)
	*k = LetterKey(key)
	return err
}

// keyInCopy reports whether a letter's key is taken from its copy. That saves a read of the original, which may be in
// the bucket. A copy that may be of another topic counts only if nothing else is left.
func (l Letter) keyInCopy() bool { return l.Copy.Whole && (l.Gone || !l.Copy.Unproven) }

func (l Letter) original() front.Position {
	return front.Position{Topic: l.Topic, Partition: l.Partition, Offset: l.Offset}
}

// addDetails gives the chosen letters their reasons and keys.
func (p *planner) addDetails(ctx context.Context) error {
	if err := p.readCopies(ctx); err != nil {
		return err
	}

	p.readOriginalKeys(ctx)
	return p.explainBackoffs(ctx)
}

// readCopies reads the records of the letters in their own order, so that neighbours share a page.
func (p *planner) readCopies(ctx context.Context) error {
	var copied []*Letter
	for i := range p.Letters {
		if l := &p.Letters[i]; l.Copy.At.Topic != "" {
			copied = append(copied, l)
		}
	}
	slices.SortFunc(copied, func(a, b *Letter) int {
		x, y := a.Copy.At, b.Copy.At
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset))
	})

	for _, l := range copied {
		stored, err := p.lookup.at(ctx, l.Copy.At)
		if err != nil {
			return err
		}
		if stored == nil {
			continue
		}

		written, _ := parseLetter(stored.Headers, p.queue)
		l.Reason = written.Reason
		if l.keyInCopy() {
			l.Key, l.Keyless = letterKey(stored.Key), len(stored.Key) == 0
		}
	}
	return nil
}

// readOriginalKeys leaves out what it cannot read within keysWait, since a list is of use without keys too.
func (p *planner) readOriginalKeys(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, keysWait)
	defer cancel()

	for i := 0; i < len(p.Letters) && ctx.Err() == nil; i++ {
		l := &p.Letters[i]
		if l.keyInCopy() || l.Key != "" {
			continue
		}
		if stored, _ := p.lookup.at(ctx, l.original()); stored != nil {
			l.Key, l.Keyless = letterKey(stored.Key), len(stored.Key) == 0
		}
	}
}

// hasKey reports whether a letter has the filter's key. inCopy is what its copy says of that.
func (p *planner) hasKey(ctx context.Context, l Letter, inCopy bool) (bool, error) {
	if l.keyInCopy() {
		return inCopy, nil
	}

	stored, err := p.lookup.at(ctx, l.original())
	if errors.Is(err, front.ErrOutOfRange) {
		return false, nil
	}
	return stored != nil && string(stored.Key) == p.Key, err
}

// explainBackoffs asks the coordinator for the reasons of the records that back off.
func (p *planner) explainBackoffs(ctx context.Context) error {
	_, delayed := divideByKind(p.Letters)
	for _, order := range ordersOf(p.queue, delayed) {
		order.Dry, order.Explain = true, true
		found, err := send(ctx, p.c, order)
		if err != nil {
			return err
		}

		for _, s := range found.States {
			l := Letter{Topic: order.Topic, Partition: order.Partition, Offset: s.Offset, Count: int(s.Count)}
			if i, chosen := slices.BinarySearchFunc(p.Letters, l, compareLetters); chosen {
				p.Letters[i].Reason = s.Reason
			}
		}
	}
	return nil
}
