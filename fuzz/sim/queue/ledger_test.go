package queue

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
)

// The kinds of inputs, with which their values begin.
const (
	payment  = "pay"     // it gets an output
	poison   = "poison"  // its work always fails
	outage   = "outage"  // its work fails until it is redriven
	invalid  = "invalid" // it is rejected
	noOutput = "skip"    // it is accepted without a transaction
	aborted  = "aborted" // its own transaction aborts
)

// Events that a campaign must meet, or it has proven little.
const (
	redeliveries  = "redeliveries"
	refusedClaims = "refused claims"
	letters       = "dead letters"
	redrives      = "redrives"
	scheduled     = "scheduled deliveries"
	restores      = "restored backups"
	commitsBy     = "commits by "
)

// job is a delivery of a record.
type job struct {
	value     string
	partition int32
	offset    int64
	count     int
	receipt   string        // none in a session
	delay     time.Duration // that its worker names if it releases it
	postpones bool          // its worker does so, whatever the record

	load   share.Load // that its worker has told
	last   bool       // the queue has announced it as a last delivery
	others int        // how many jobs came with it
}

func (j job) String() string {
	return fmt.Sprintf("%s@%d/%d:%d", j.value, j.partition, j.offset, j.count)
}

func kindOf(value string) string {
	kind, _, _ := strings.Cut(value, "-")
	return kind
}

// history is what the clients have seen of one input.
type history struct {
	produced   bool
	delivered  map[int]time.Time // by delivery count
	asked      map[int]time.Time // when the request for a delivery was sent
	ending     map[int]time.Time // when a worker first tried to finish a delivery
	earliest   map[int]time.Time // when a delivery may be, by its count
	rejected   int               // the last delivery that a worker has rejected
	rejectedAt time.Time
	doneAt     time.Time       // when a worker learned that it is finished
	committed  string          // the output whose commit was acknowledged
	refused    map[string]bool // outputs whose claim failed

	jobs      map[int]job // by delivery count
	postponed []int       // the counts of the deliveries that were certainly postponed
}

// ledger is the oracle.
type ledger struct {
	run     *run
	limit   int
	backoff time.Duration
	partial bool // it has not seen the deliveries before a backup

	ordered, passLetters bool

	pausedSince atomic.Pointer[time.Time] // nil unless a pause is certainly in force

	mu     sync.Mutex
	inputs map[string]*history
}

func newLedger(r *run, s settings) *ledger {
	return &ledger{run: r, limit: s.limit, backoff: s.backoff, inputs: map[string]*history{},
		ordered: s.ordered, passLetters: s.passLetters}
}

func (l *ledger) with(value string, fn func(*history)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inputs[value] == nil {
		l.inputs[value] = &history{delivered: map[int]time.Time{}, earliest: map[int]time.Time{},
			asked: map[int]time.Time{}, ending: map[int]time.Time{}, refused: map[string]bool{}, jobs: map[int]job{}}
	}
	fn(l.inputs[value])
}

func (l *ledger) produced(records []front.Record) {
	for _, r := range records {
		l.with(string(r.Value), func(h *history) { h.produced = true })
	}
}

// delivered notes the response to a request that was sent at a given time.
func (l *ledger) delivered(j job, asked time.Time) {
	if j.count > 1 {
		l.run.count(redeliveries)
	}
	if kindOf(j.value) == aborted {
		l.run.failf("%v is delivered, and was never committed", j)
	}
	l.with(j.value, func(h *history) {
		l.checkTime(j, h, asked)
		h.asked[j.count] = asked
		h.jobs[j.count] = j
		if h.rejected > 0 && h.rejectedAt.Before(asked) && !l.run.orders.redrives(letter{j.partition, j.offset, h.rejected}) {
			l.run.failf("%v is delivered after its rejection, without a redrive", j)
		}
		for count, at := range h.delivered {
			if count == j.count || count > j.count && at.Before(asked) {
				l.run.failf("%v is delivered after delivery %d", j, count)
			}
		}
		if h.delivered[j.count] = time.Now(); !h.doneAt.IsZero() && h.doneAt.Before(asked) {
			l.run.failf("%v is delivered after it was finished", j)
		}
	})
}

func (l *ledger) finished(j job) { l.with(j.value, func(h *history) { h.doneAt = time.Now() }) }

func (l *ledger) rejected(j job) {
	l.with(j.value, func(h *history) { h.rejected, h.rejectedAt = j.count, time.Now() })
}

// committed notes a transaction that has committed, or that its database has decided to commit.
func (l *ledger) committed(jobs []job, by string) {
	for _, j := range jobs {
		l.with(j.value, func(h *history) {
			if out := outputOf(j, by); h.committed == "" {
				h.committed, h.doneAt = out, time.Now()
			} else if h.committed != out {
				l.run.failf("both %q and %q are committed", h.committed, out)
			}
		})
	}
}

func (l *ledger) refused(jobs []job, by string) {
	l.run.count(refusedClaims)
	for _, j := range jobs {
		l.with(j.value, func(h *history) { h.refused[outputOf(j, by)] = true })
	}
}

func outputOf(j job, by string) string { return fmt.Sprintf("%s %d %s", j.value, j.count, by) }

// balance compares the three topics with each other, and with what the clients were told.
func (l *ledger) balance(in, out, dead []front.Stored) {
	if l.run.failed() {
		return
	}
	l.run.countShared(out)
	if l.ordered {
		l.checkOrder(in, out, dead)
	}
	results, stored := map[string][]string{}, map[string]front.Position{}
	for _, r := range in {
		stored[string(r.Value)] = r.At
	}
	for _, r := range out {
		value, _, _ := strings.Cut(string(r.Value), " ")
		results[value] = append(results[value], string(r.Value))
	}
	seen := map[letter]bool{}
	for _, r := range slices.Backward(dead) {
		value := string(r.Value)
		id := l.checkLetter(r, stored[value])
		// A letter that was redriven is no result. A backup may be from before that redrive.
		if seen[id] || !l.run.orders.redrives(id) || l.partial && len(results[value]) == 0 {
			results[value] = append(results[value], "a dead letter")
		}
		seen[id] = true
	}
	for value, got := range results {
		if _, ok := stored[value]; !ok {
			l.run.failf("%s is no input, and has the results %q", value, got)
		}
	}
	for value, at := range stored {
		l.with(value, func(h *history) {
			switch got := results[value]; {
			case len(got) == 0 && kindOf(value) == noOutput && (l.partial || len(h.delivered) > 0):
			case len(got) != 1:
				l.run.failf("%s at %v has the results %q, want one", value, at, got)
			case h.refused[got[0]]:
				l.run.failf("%q is committed, although its claim was refused", got[0])
			case h.committed != "" && h.committed != got[0]:
				l.run.failf("the commit of %q was acknowledged, but the result is %q", h.committed, got[0])
			}
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for value, h := range l.inputs {
		if _, ok := stored[value]; !ok && (h.produced || len(h.delivered) > 0) {
			l.run.failf("%s was acknowledged or delivered, and is not in its topic", value)
		}
	}
}

func (l *ledger) checkLetter(r front.Stored, source front.Position) letter {
	l.run.count(letters)
	n := map[string]int{}
	for _, h := range r.Headers {
		n[strings.TrimPrefix(h.Name, "__dlq.errors.")], _ = strconv.Atoi(string(h.Value))
	}
	if n["partition"] != int(source.Partition) || n["offset"] != int(source.Offset) {
		l.run.failf("the dead letter of %s at %v has the headers %v", r.Value, source, n)
	}
	if kindOf(string(r.Value)) != invalid {
		l.checkGivenUp(string(r.Value), n["delivery.count"])
	}
	return letter{source.Partition, source.Offset, n["delivery.count"]}
}
