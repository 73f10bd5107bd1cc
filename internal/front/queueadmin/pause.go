package queueadmin

import (
	"context"
	"errors"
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
	if err != nil {
		return false, err
	}

	// A node that is cut off describes old settings, so the change is sent even if it seems needless. A queue that was
	// never paused gets no setting, which would need a feature level.
	var value *string
	if _, has := own[share.PausedSetting]; has || paused {
		value = new(strconv.FormatBool(paused))
	}

	err = c.StoreGroupSetting(ctx, queue, share.PausedSetting, value)
	needless := isPaused(own) == paused
	if needless && errors.Is(err, front.ErrDenied) { // only a change takes the right to alter
		return false, nil
	}
	return err == nil && !needless, err
}

func isPaused(settings map[string]string) bool { return settings[share.PausedSetting] == "true" }
