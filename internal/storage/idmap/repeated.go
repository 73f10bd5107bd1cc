package idmap

import "sekali/batch"

// WithoutRepeats returns a copy of a client's valid batch in which each record has only the first of its headers with
// this name. Releases up to 0.6.0 find no id in a record that has the header twice. If it were stored so, a follower or
// a standby of such a release would store its repeat after a failover.
func WithoutRepeats(v batch.View, header string) (batch.View, error) {
	b := batch.Builder{BaseTime: v.BaseTime()}

	var kept []batch.Header
	err := v.Records(func(r batch.Record) error {
		kept = kept[:0]
		seen := false
		for _, h := range r.Headers {
			if h.Key != header || !seen {
				kept = append(kept, h)
			}
			seen = seen || h.Key == header
		}

		r.Headers = kept
		b.Add(r)
		return nil
	})
	if err != nil {
		return nil, err
	}

	pid, epoch := v.Producer()
	sequence, _ := v.Sequence()
	return b.Done(v.Attrs(), pid, epoch, sequence), nil
}
