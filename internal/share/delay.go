package share

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// NotBeforeHeader is the header with the time before which no queue delivers its record.
const NotBeforeHeader = "sekali-not-before"

// Limits of delays, reasons and redrives.
const (
	DelayMax   = 10 * 365 * 24 * time.Hour
	ReasonMax  = 512  // bytes
	RedriveMax = 8192 // spans of one request or response
)

// The times of records that only a redrive makes available. They are later than any other.
const (
	Parked   int64 = 1 << 48    // it has used up its deliveries in a queue without a dead-letter topic
	Lettered       = Parked + 1 // it has its dead letter, and counts as done
)

// Waiting are records that are not delivered before a time.
type Waiting struct {
	Span
	Due  int64 // milliseconds since 1970, Parked or Lettered
	Base int16 // the deliveries before the last redrive
}

func (w Waiting) valid() bool { return w.Span.valid() && w.Due > 0 && w.Count < CountMax }

// formatWaiting writes RECEIPT@TIME with commas, for print.
func formatWaiting(all []Waiting) string {
	items, names := make([]string, len(all)), map[int64]string{Parked: "parked", Lettered: "lettered"}
	for i, w := range all {
		items[i] = FormatReceipts([]Span{w.Span}) + "@" + cmp.Or(names[w.Due], strconv.FormatInt(w.Due, 10))
	}
	return strings.Join(items, ",")
}

// dueMin is the earliest due time but 0. It lies in 1973, and in the year 5138 if it is read as seconds.
const dueMin = 100_000_000_000

// ParseNotBefore reads the value of a NotBeforeHeader, and returns milliseconds since 1970. A time that was long past
// before any queue existed is an error, because it was meant in another unit and would pass for due. 0 means at once.
func ParseNotBefore(value []byte) (int64, error) {
	ms, ok := parseTime(value)
	switch {
	case !ok:
		return 0, fmt.Errorf("the header %s is %.64q, which is neither milliseconds since 1970 nor a time such as "+
			"2030-01-31T09:00:00Z", NotBeforeHeader, value)
	case 0 < ms && ms < dueMin:
		return 0, fmt.Errorf("the header %s is %q, which lies in %d; it needs milliseconds since 1970, not seconds or "+
			"a delay", NotBeforeHeader, value, time.UnixMilli(ms).UTC().Year())
	}
	return ms, nil
}

func parseTime(value []byte) (ms int64, ok bool) {
	if len(value) > 64 {
		return 0, false
	}
	if n, err := strconv.ParseUint(string(value), 10, 48); err == nil {
		return int64(n), true
	}

	t, err := time.Parse(time.RFC3339, string(value))
	return t.Add(time.Millisecond - 1).UnixMilli(), err == nil && t.Unix() >= 0 // rounded up, so that it is never early
}

// CheckDelay returns why a record may not wait so long in a topic with this retention.ms, which is negative for none.
func CheckDelay(ms, retentionMs int64) error {
	switch {
	case ms < 0:
		return errors.New("the delay is negative")
	case ms > DelayMax.Milliseconds():
		return errors.New("the delay is longer than 10 years")
	case retentionMs >= 0 && ms > retentionMs:
		return fmt.Errorf("the delay of %v is longer than the topic's retention.ms of %v, so the record would be "+
			"deleted first; %s", time.Duration(ms)*time.Millisecond, time.Duration(retentionMs)*time.Millisecond, HoldAdvice)
	}
	return nil
}

// BackoffSpan is the sum of the backoffs of a record that uses all its deliveries, up to DelayMax.
func (s *Settings) BackoffSpan() (sum time.Duration) {
	for failures := int16(1); failures < s.DeliveryLimit; failures++ {
		sum = min(sum+s.backoff(failures), DelayMax)
	}
	return sum
}

// EncodeWaiting returns the bytes of a list that is disjoint and ascending.
func EncodeWaiting(all []Waiting) (b []byte) {
	next := int64(0)
	for _, w := range all {
		b = appendNumbers(appendSpanAfter(b, w.Span, next), w.Due, int64(w.Base))
		next = w.Last + 1
	}
	return b
}

// DecodeWaiting is the inverse of EncodeWaiting; false: the bytes are malformed.
func DecodeWaiting(b []byte) (all []Waiting, ok bool) {
	r := reader{b: b}
	for next := int64(0); r.more(); {
		s := r.span(&next)
		all = append(all, Waiting{s, r.number(Lettered), int16(r.number(int64(s.Count)))})
	}
	return all, r.finished()
}
