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

// checkProven rejects the dismissal of open letters whose records are Unproven, unless they are assumed. It reads the
// dead-letter topics itself, since a caller need not pass on the mark of a plan.
func checkProven(ctx context.Context, c front.Caller, queue string, orders []reset.Redrive,
	assumed map[Letter]bool) error {
	var letters []Letter
	for _, order := range orders {
		open, err := stillOpenOf(ctx, c, order)
		if err != nil {
			return err
		}
		letters = append(letters, lettersOf(open)...)
	}

	letters = slices.DeleteFunc(letters, func(l Letter) bool { return l.Parked || assumed[identity(l)] })
	if len(letters) == 0 {
		return nil
	}

	// What the caller may not read has given it no reason to choose by.
	settings, err := c.GroupSettings(ctx, queue)
	if err != nil && !errors.Is(err, front.ErrDenied) {
		return err
	}
	copies, err := findCopies(ctx, c, queue, settings, letters)
	if err != nil && !errors.Is(err, front.ErrDenied) {
		return err
	}

	var unproven []Letter
	for _, l := range letters {
		l.Copy = copies[identity(l)]
		if l.Copy.Unproven {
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

// UnprovenAdvice is the remedy for one or more letters that are Unproven. option is how the caller vouches for them.
func UnprovenAdvice(letters []Letter, option string) string {
	var topics []string
	for _, l := range letters {
		if name := fmt.Sprintf("%.300q", l.Topic); !slices.Contains(topics, name) {
			topics = append(topics, name)
		}
	}

	first := letters[0].Copy
	where := fmt.Sprintf(" (the first is at offset %d of %s-%d, written at %s)",
		first.At.Offset, first.At.Topic, first.At.Partition, first.Written.UTC().Format(time.RFC3339))

	return "records in a dead-letter topic from below feature level 6 have no topic id" + where + ", so their reasons " +
		"and copies may be those of a deleted topic with the same name; only if nobody has ever deleted and created " +
		"again " + strings.Join(topics, " or ") + ", or you have read those records and know them to be of the present " +
		"topic, try again with " + option
}

// assumedOf returns the identities of the letters that have AssumeSameTopic.
func assumedOf(letters []Letter) map[Letter]bool {
	assumed := map[Letter]bool{}
	for _, l := range letters {
		if l.AssumeSameTopic {
			assumed[identity(l)] = true
		}
	}
	return assumed
}
