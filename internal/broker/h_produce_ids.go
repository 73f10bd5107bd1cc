package broker

import (
	"errors"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/idmap"
	"sekali/plog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// validate checks a client's batch, and takes its message ids in the same walk if the topic has a window.
func validate(v batch.View, l *batch.Limits, c *idmap.Config) (*idmap.Batch, batch.Checked, error) {
	if c.On() {
		return idmap.Validate(v, *l, c.Header)
	}
	checked, err := v.Validate(*l)
	return nil, checked, err
}

// idCode is the code of an error about message ids that names no record; 0 for any other.
func idCode(err error) int16 {
	switch {
	case errors.Is(err, plog.ErrIDPending), errors.Is(err, plog.ErrIDsUnavailable), errors.Is(err, plog.ErrIDsFull):
		return kerr.NotEnoughReplicas.Code // the one that every producer retries without refreshing or resetting anything
	case errors.Is(err, plog.ErrIDsTooMany):
		return kerr.MessageTooLarge.Code
	case errors.Is(err, cluster.ErrIDs):
		return kerr.InvalidConfig.Code
	}
	return 0
}

// explainIDs puts into the response why a batch was rejected by its message ids, if it was.
func (q *part) explainIDs(err error) {
	r, named := errors.AsType[*batch.RecordError](err)
	if !named && idCode(err) == 0 {
		return
	}
	why := err.Error()
	q.answer.ErrorMessage = &why
	if named {
		q.answer.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{
			{RelativeOffset: r.Index, ErrorMessage: &why}}
	}
	if c := q.p.c; errors.Is(err, plog.ErrIDsFull) {
		c.s.complaints.warn("a table of message ids is full, and new ids are rejected", "remote", c.remote, "err", err)
	}
}

// keptRecords is how many records of a batch were stored.
func keptRecords(v batch.View, out *plog.AppendOut) int {
	if out.Drops == nil {
		return int(v.Count())
	}
	return int(v.Count()) - len(out.Drops.List)
}
