package target

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	queue "sekali/internal/share"
	"sekali/internal/share/reset"
)

// ResetQueue sets the progress of a share group that is not in use. After an error some of it may be set.
func (w *Writer) ResetQueue(ctx context.Context, q queue.Queue) error {
	for _, req := range reset.Requests(q) {
		if q.Native { // a target of 0.8.0 or earlier parks at a configured limit only with this mark
			fronttag.Mark(&req.UnknownTags)
		}

		resp, err := w.send(ctx, w.c.kafka, req)
		if err == nil {
			err = reset.Err(resp)
		}
		switch {
		case errors.Is(err, kerr.NonEmptyGroup):
			return ErrGroupBusy
		case errors.Is(err, kerr.GroupIDNotFound):
			return fmt.Errorf("a consumer group has the name of this queue: %w", err)
		case err != nil:
			return needs("Read on the group and its topics", err)
		}
	}
	return nil
}

// ForgetQueue removes the progress in some topics from a share group that is not in use.
func (w *Writer) ForgetQueue(ctx context.Context, group string, topics []string) error {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}

	raw, err := w.send(ctx, w.c.kafka, req)
	if err == nil {
		resp := raw.(*kmsg.DeleteShareGroupOffsetsResponse)
		err = errorOf(resp.ErrorCode, nil)
		for _, t := range resp.Topics {
			if err == nil && t.ErrorCode != kerr.UnknownTopicOrPartition.Code { // it has none there
				err = errorOf(t.ErrorCode, nil)
			}
		}
	}

	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return needs("Delete on the group, and Read on its topics", err)
}
