package api

import (
	"bytes"
	"errors"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

// pausePost is the operation that pauses a queue, or resumes it.
func pausePost(paused bool) operation {
	run := func(c *call, queue string) (any, error) {
		if len(bytes.TrimSpace(c.body)) > 0 {
			if err := decode(c.body, func(*decoder, string) bool { return false }); err != nil {
				return nil, err
			}
		}

		_, err := queueadmin.SetPaused(c.ctx, c.as, queue, paused)
		if errors.Is(err, front.ErrUnavailable) || errors.Is(err, front.ErrClosed) {
			err = mayBeDone(err)
		}
		return struct{}{}, err
	}
	return operation{run: ofQueue(run), guard: mayPause}
}

func mayPause(c *call) error {
	return c.authorize([]need{{auth.AlterConfigs, auth.Group, c.r.PathValue("group")}})
}
