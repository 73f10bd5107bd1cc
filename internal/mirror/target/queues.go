package target

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	queue "sekali/internal/share"
	"sekali/internal/share/reset"
)

// ResetQueue sets the progress of a share group that is not in use. After an error some of it may be set.
func (w *Writer) ResetQueue(ctx context.Context, q queue.Queue) error {
	for _, req := range reset.Requests(q) {
		resp, err := w.send(ctx, w.c.kafka, req)
		if err == nil {
			err = reset.Err(resp)
		}
		switch {
		case errors.Is(err, kerr.NonEmptyGroup):
			return ErrGroupBusy
		case errors.Is(err, kerr.GroupIDNotFound):
			return fmt.Errorf("a consumer group has its name; delete that, and repeat the command: %w", err)
		case err != nil:
			return needs("Read on the group and its topics", err)
		}
	}
	return nil
}
