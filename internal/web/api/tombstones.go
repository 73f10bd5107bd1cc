package api

import (
	"errors"
	"strings"

	"sekali/internal/front"
)

// checkValues rejects a write to a compacted topic if a record lacks the field value. Stored as null, a value that
// was merely forgotten would delete its key.
func (c *call) checkValues(w write) error {
	if len(w.valueless) == 0 {
		return nil
	}

	settings, err := c.Front.As(front.Owner).Settings(c.ctx, w.topic) // a writer need not have DescribeConfigs
	switch {
	case errors.Is(err, front.ErrNotFound): // the write itself reports that
		return nil
	case err != nil:
		return err
	case strings.Contains(settings["cleanup.policy"], "compact"):
		return newProblem(front.ErrRejected, `record %d has no "value", and topic %q is compacted; give it a value, or `+
			`"value": null to delete its key`, w.valueless[0], w.topic)
	}
	return nil
}
