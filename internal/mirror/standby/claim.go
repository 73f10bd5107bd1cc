package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/target"
)

// Claim makes one attempt to take all topics of a mirror from its older generations (M2).
func Claim(ctx context.Context, c *target.Client, j *journal.Writer) error {
	topics, err := c.Topics(ctx)
	if err != nil {
		return err
	}

	var claims []target.Claim
	for name, t := range topics {
		switch {
		case name == target.JournalTopic(j.Owner.Name) && t.Owner != j.Owner:
			return target.ErrFenced
		case t.Owner.Name == j.Owner.Name && t.Owner != j.Owner:
			claims = append(claims, target.Claim{Topic: name, From: t.Owner})
		}
	}

	err = cmp.Or(j.Target.Claim(ctx, claims)...)
	if errors.Is(err, target.ErrFenced) {
		// The Kafka client may have sent the request twice. The next attempt sees who the owner is.
		return fmt.Errorf("a topic changed its owner while it was claimed: %s", err.Error())
	}
	return err
}
