package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/broker/api"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
)

// validate checks a client's batch, and takes its message ids in the same walk if the topic has a window.
func validate(v batch.View, l *batch.Limits, c *idmap.Config) (*idmap.Batch, batch.Checked, error) {
	if c.On() {
		return idmap.Validate(v, *l, c.Header)
	}
	checked, err := v.Validate(*l)
	return nil, checked, err
}

// repeatsHeader reports whether a batch is acceptable but for records that give the same id twice. ids may be nil.
func repeatsHeader(ids *idmap.Batch) bool {
	return ids != nil && ids.Repeated && ids.Malformed == idmap.None
}

// validateWithoutRepeats is validate for such a batch. It returns the copy that is stored in its place.
func validateWithoutRepeats(
	v batch.View, l *batch.Limits, c *idmap.Config,
) (batch.View, *idmap.Batch, batch.Checked, error) {
	single, err := idmap.WithoutRepeats(v, c.Header)
	if err != nil {
		return v, nil, batch.Checked{}, err
	}

	ids, checked, err := validate(single, l, c)
	return single, ids, checked, err
}

// explainIDs puts into the response why a batch was rejected by its message ids, if it was.
func (q *part) explainIDs(err error) {
	r, named := errors.AsType[*batch.RecordError](err)
	if !named && api.IdCode(err) == 0 {
		return
	}

	why := err.Error()
	q.answer.ErrorMessage = &why
	if named {
		q.answer.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{
			{RelativeOffset: r.Index, ErrorMessage: &why}}
	}
}

// keptRecords is how many records of a batch were stored.
func keptRecords(v batch.View, out *plog.AppendOut) int {
	if out.Drops == nil {
		return int(v.Count())
	}
	return int(v.Count()) - len(out.Drops.List)
}
