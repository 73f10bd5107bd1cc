package queueadmin

import (
	"context"
	"strconv"

	"sekali/internal/front"
	"sekali/internal/share"
)

// SetPaused pauses or resumes a queue that exists, and reports whether that has changed it.
func SetPaused(ctx context.Context, c front.Caller, queue string, paused bool) (changed bool, _ error) {
	if _, err := c.QueueMembers(ctx, queue); err != nil {
		return false, err
	}

	own, err := c.GroupSettings(ctx, queue)
	if err != nil || isPaused(own) == paused {
		return false, err
	}

	err = c.ConfigureGroup(ctx, queue, map[string]string{share.PausedSetting: strconv.FormatBool(paused)})
	return err == nil, err
}

func isPaused(settings map[string]string) bool { return settings[share.PausedSetting] == "true" }
