package telemetry

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Summary is one producer as a node, or after Merge the cluster, knows it.
type Summary struct {
	Key    Key
	Client Client        // long names are cut
	Known  time.Duration // since it was first seen
	Idle   time.Duration // since it last produced or pushed
	Total  Counts        // since it was first seen

	// Of the last Window.
	Recent          Counts
	Span            time.Duration   // the part of the Window in which it was known
	Codes           map[int16]int64 // rejected records by error code, since each kind of rejection began
	Throttled       string          // the name of a quota that has made it wait
	Retried, Failed bool            // a push had a retry rate, an error rate above 0

	Reports []Report // one for each instance that still pushes
}

// Report is the last push of a client instance.
type Report struct {
	Instance [16]byte
	Age      time.Duration
	Metrics  Metrics
}

func sumOf(reports []Report) (sum Metrics) {
	for i := range reports {
		sum.add(&reports[i].Metrics)
	}
	return sum
}

// Metrics is the sum of what the producer's instances report.
func (s *Summary) Metrics() Metrics { return sumOf(s.Reports) }

// Rate turns one of the Recent counts into records a second.
func (s *Summary) Rate(records int64) float64 {
	return float64(records) / max(s.Span, time.Second).Seconds()
}

// Summaries lists the producers, in no order.
func (t *Table) Summaries() []Summary {
	t.Gather()
	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.clk.Mono()
	out := make([]Summary, 0, len(t.rows))
	for _, r := range t.rows {
		if r.producer {
			out = append(out, t.summary(r, now))
		}
	}
	return out
}

func (t *Table) summary(r *row, now time.Duration) Summary {
	from := windowStart(now)
	s := Summary{
		Key: r.key, Client: r.client, Known: now - r.first, Idle: now - r.last, Total: r.total,
		Span: now - max(r.first, time.Duration(from)*Step), Reports: t.reports(r, now),
	}

	for _, x := range slices.Backward(r.samples) {
		if x.step < from {
			break
		}
		s.Recent.add(Counts{
			Stored: int64(x.stored), Unprotected: int64(x.unprotected), BySequence: int64(x.bySequence),
			ByID: int64(x.byID), Conflicts: int64(x.conflicts), Rejected: int64(x.fails),
		})
		s.Retried = s.Retried || x.retries > 0
		s.Failed = s.Failed || x.errors > 0
	}

	m := s.Metrics() // with a long interval the last push is older than the Window
	s.Retried = s.Retried || m.RetryRate.N > 0
	s.Failed = s.Failed || m.ErrorRate.N > 0

	for i := range r.rejections {
		switch x := &r.rejections[i]; {
		case now-x.last >= Window+x.Wait:
		case x.Quota != "":
			s.Throttled = x.Quota
		case x.Request == kmsg.Produce:
			s.addCode(x.Code, x.Records)
		}
	}
	return s
}

func (s *Summary) addCode(code int16, records int64) {
	if s.Codes == nil {
		s.Codes = map[int16]int64{}
	}
	s.Codes[code] += records
}

// Merge joins the summaries of several nodes into one for each producer, in no order. It takes over its argument.
func Merge(all []Summary) []Summary {
	at := make(map[Key]int, len(all))
	out := all[:0]
	for _, s := range all {
		if i, ok := at[s.Key]; ok {
			out[i].merge(&s)
		} else {
			at[s.Key] = len(out)
			out = append(out, s)
		}
	}
	return out
}

func (s *Summary) merge(o *Summary) {
	s.Known = max(s.Known, o.Known)
	s.Idle = min(s.Idle, o.Idle)
	s.Span = max(s.Span, o.Span)
	s.Total.add(o.Total)
	s.Recent.add(o.Recent)
	s.Retried, s.Failed = s.Retried || o.Retried, s.Failed || o.Failed
	s.Throttled = cmp.Or(s.Throttled, o.Throttled)
	for code, n := range o.Codes {
		s.addCode(code, n)
	}

	for _, r := range o.Reports { // an instance that changed nodes has a fresh push on both
		switch i := slices.IndexFunc(s.Reports, func(x Report) bool { return x.Instance == r.Instance }); {
		case i < 0:
			s.Reports = append(s.Reports, r)
		case r.Age < s.Reports[i].Age:
			s.Reports[i] = r
		}
	}
}

// Verdict is what a producer's last Window comes to. Worse is larger.
type Verdict int

// The verdicts.
const (
	Quiet        Verdict = iota
	Retries              // none of which arrived as a duplicate
	Deduplicated         // retries, and duplicates were dropped
	Throttled            // a quota makes it wait
	Unprotected          // retries without idempotence: duplicates may be stored
	Conflicting          // records were dropped that are no duplicates
	Errors
)

// Verdict judges the producer. code is the commonest error code behind the verdict, 0 if there is none. Rejections
// that a client retries count as errors only while none of its records get through, and no quota explains that.
func (s *Summary) Verdict() (v Verdict, code int16) {
	final := s.commonest(func(code int16) bool { return !retried(code) })
	if final != 0 {
		return Errors, final
	}

	code = s.commonest(retried)
	noneStored := s.Recent.Stored+s.Recent.Dropped()+s.Recent.Conflicts == 0
	switch retries := s.Retried || code != 0; {
	case s.Failed, code != 0 && noneStored && s.Throttled == "":
		return Errors, code
	case s.Recent.Conflicts > 0:
		return Conflicting, code
	case retries && s.Recent.Unprotected > 0:
		return Unprotected, code
	case s.Throttled != "":
		return Throttled, code
	case s.Recent.Dropped() > 0:
		return Deduplicated, code
	case retries:
		return Retries, code
	}
	return Quiet, 0
}

// retried reports whether producers resend a batch after this code. Idempotent ones resend those that were in flight
// behind a rejected batch, which get OUT_OF_ORDER_SEQUENCE_NUMBER.
func retried(code int16) bool {
	return kerr.IsRetriable(kerr.ErrorForCode(code)) || code == kerr.OutOfOrderSequenceNumber.Code ||
		code == kerr.ConcurrentTransactions.Code
}

func (s *Summary) commonest(among func(int16) bool) (code int16) {
	for c, n := range s.Codes {
		winsTie := n == s.Codes[code] && c < code
		if among(c) && (code == 0 || n > s.Codes[code] || winsTie) {
			code = c
		}
	}
	return code
}
