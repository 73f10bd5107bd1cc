package front

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Verdict is an acknowledgement with what the worker adds to it.
type Verdict struct {
	Ack    Ack
	Delay  *time.Duration // of a Release; nil: the queue's backoff
	Reason string         // of a Release or Reject, for the dead letter
}

func (v Verdict) remark() fronttag.Remark {
	r := fronttag.Remark{Reason: fitReason(v.Reason)}
	r.HasDelay = v.Delay != nil
	if r.HasDelay {
		r.DelayMs = v.Delay.Milliseconds()
		if *v.Delay%time.Millisecond > 0 {
			r.DelayMs++ // never early
		}
	}
	return r
}

// fitReason leaves out the middle of a reason that is too long for a queue. Java puts an error before its stack trace,
// and Python after it.
func fitReason(reason string) string {
	const gap = " [...] "
	if len(reason) > share.ReasonMax {
		half := (share.ReasonMax - len(gap)) / 2
		reason = reason[:half] + gap + reason[len(reason)-half:]
	}
	return strings.ToValidUTF8(reason, "")
}

// NotBefore returns the header that keeps queues from delivering a record before t.
func NotBefore(t time.Time) Header {
	return Header{share.NotBeforeHeader, strconv.AppendInt(nil, max(t.Add(time.Millisecond-1).UnixMilli(), 0), 10)}
}

// CheckNotBefore returns why a record may not have this value in that header. Retention counts from the record's
// timestamp. All times are in milliseconds.
func (t *Topic) CheckNotBefore(value []byte, timestamp, now int64) error {
	due, err := share.ParseNotBefore(value)
	if err != nil || due <= now {
		return err
	}

	if !t.Delays {
		return errors.New("queues would deliver it at once, because delays need feature level 5; upgrade every node")
	}
	if t.RetentionMs < 0 || t.Held {
		return share.CheckDelay(due-now, -1)
	}
	return share.CheckDelay(max(due-timestamp, 0), t.RetentionMs)
}

func (a *appending) checkNotBefore(r *Record) error {
	for _, h := range r.Headers {
		if h.Name == share.NotBeforeHeader {
			if err := a.to.CheckNotBefore(h.Value, timestamp(r, a.now), a.now); err != nil {
				return err
			}
		}
	}
	return nil
}
