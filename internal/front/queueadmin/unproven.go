package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/internal/front"
	"sekali/internal/share/reset"
)

// consentInAPIs names the ways to set Letter.AssumeSameTopic. The command line asks before it calls this package.
const consentInAPIs = "Letter.AssumeSameTopic in Go, or assume_same_topic over HTTP"

// checkProven rejects the dismissal of open letters that are unproven, unless they have AssumeSameTopic. A mark in
// chosen counts, since the record behind it may be deleted by now. So does the record, since a caller need not pass
// the mark on.
func checkProven(ctx context.Context, c front.Caller, queue string, orders []reset.Redrive, chosen []Letter) error {
	letters, err := openAmong(ctx, c, orders)
	if err != nil {
		return err
	}

	assumed := identities(chosen, func(l Letter) bool { return l.AssumeSameTopic })
	letters = slices.DeleteFunc(letters, func(l Letter) bool { return l.Parked || assumed[identity(l)] })
	if len(letters) == 0 {
		return nil
	}

	copies, err := readableCopies(ctx, c, queue, letters)
	if err != nil {
		return fmt.Errorf("no letter was dismissed, because the dead-letter topics cannot be read: %w; if you did not "+
			"choose them by their reasons, try again with %s", err, consentInAPIs)
	}

	marked := identities(chosen, func(l Letter) bool { return l.Unproven })
	var unproven []Letter
	for _, l := range letters {
		l.Copy = copies[identity(l)]
		if l.Copy.Unproven || marked[identity(l)] {
			unproven = append(unproven, l)
		}
	}
	if len(unproven) == 0 {
		return nil
	}

	// Below level 6 every letter is unproven, and no consent would help.
	rejection := &front.Error{Kind: front.ErrRejected,
		Message: "no letter was dismissed; " + UnprovenAdvice(unproven, consentInAPIs)}
	topic, err := c.Topic(ctx, unproven[0].Topic)
	return cmp.Or(err, explainLevel6(rejection, &topic))
}

// openAmong returns the open letters of some orders. It passes over an order that the caller may not give, which is
// then sent and denied, so that the audit log shows what was asked.
func openAmong(ctx context.Context, c front.Caller, orders []reset.Redrive) (letters []Letter, _ error) {
	for _, order := range orders {
		open, err := stillOpenOf(ctx, c, order)
		if err != nil && !errors.Is(err, front.ErrDenied) {
			return nil, err
		}
		letters = append(letters, open...)
	}
	return letters, nil
}

// readableCopies is findCopies without what the caller may not read, which has given it no reason to choose by.
func readableCopies(ctx context.Context, c front.Caller, queue string, letters []Letter) (map[Letter]Copy, error) {
	settings, err := c.GroupSettings(ctx, queue)
	if err != nil && !errors.Is(err, front.ErrDenied) {
		return nil, err
	}

	copies, err := findCopies(ctx, c, queue, settings, letters)
	if errors.Is(err, front.ErrDenied) {
		return copies, nil
	}
	return copies, err
}

// UnprovenAdvice is the remedy for one or more letters that are Unproven. option is how the caller vouches for them.
func UnprovenAdvice(letters []Letter, option string) string {
	var topics []string
	for _, l := range letters {
		if name := fmt.Sprintf("%.300q", l.Topic); !slices.Contains(topics, name) {
			topics = append(topics, name)
		}
	}

	where := ""
	if first := letters[0].Copy; first.Unproven {
		where = fmt.Sprintf(" (the first is at offset %d of %s-%d, written at %s)",
			first.At.Offset, first.At.Topic, first.At.Partition, first.Written.UTC().Format(time.RFC3339))
	}

	return "records in a dead-letter topic from below feature level 6 have no topic id" + where + ", so their reasons " +
		"and copies may be those of a deleted topic with the same name; only if nobody has ever deleted and created " +
		"again " + strings.Join(topics, " or ") + ", or you have read those records and know them to be of the present " +
		"topic, try again with " + option
}

// identities returns those of the letters that pass a test.
func identities(letters []Letter, passes func(Letter) bool) map[Letter]bool {
	all := map[Letter]bool{}
	for _, l := range letters {
		if passes(l) {
			all[identity(l)] = true
		}
	}
	return all
}
