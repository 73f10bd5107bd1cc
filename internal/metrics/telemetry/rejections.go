package telemetry

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	rejectionsMax = 16   // of one client
	listedMax     = 1000 // by Rejections

	// A rejection lasts once it has come in so many steps, and a single throttle once it is as long as they are.
	lastingSteps = 3

	// throttleLeast is the shortest wait that can hold a program up.
	throttleLeast = 100 * time.Millisecond
)

// Rejection is an error that a node has given a client, or a wait for a quota, with its repeats. Names that do not
// apply are empty. It travels between nodes.
type Rejection struct {
	Client Client // without a Principal before the login

	Request kmsg.Key
	Code    int16
	Quota   string // if it is set, Request and Code are not

	Topic, Group, TxnID string

	// These are of the latest repeat.
	Detail string
	Wait   time.Duration // for the quota
	Age    time.Duration // Rejections sets it

	// These begin anew after a pause of one Window.
	Records int64 // of Produce
	Steps   int   // in how many it has come; Note counts on from those of one request
}

// rejection is one that a row keeps.
type rejection struct {
	Rejection
	last time.Duration
}

// JavaAdminPrefix begins the default client ids of Java's admin client, which Kafka's tools use.
const JavaAdminPrefix = "adminclient-"

// IsTool reports whether the client id is that of sekali's commands or of Kafka's tools.
func (c Client) IsTool() bool { return c.ID == "sekali" || strings.HasPrefix(c.ID, JavaAdminPrefix) }

// Routine reports whether a code is a step of the protocol, which every sound client meets.
func Routine(code int16) bool {
	return slices.Contains([]int16{kerr.MemberIDRequired.Code, kerr.RebalanceInProgress.Code,
		kerr.OperationNotAttempted.Code}, code)
}

// consequences tell a client that it was overtaken, or must wait its turn. The cause of one is an earlier event, such
// as a timeout, a rebalance, a deletion or another client's transaction.
var consequences = []*kerr.Error{
	kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.UnknownProducerID,
	kerr.InvalidTxnState, kerr.TransactionAbortable, kerr.OutOfOrderSequenceNumber,
	kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit, kerr.OffsetOutOfRange,
	kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.FencedMemberEpoch, kerr.StaleMemberEpoch,
	kerr.InvalidRecordState, kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch,
}

// IsConsequence reports whether the rejection follows from something else, which is the better explanation.
func (r *Rejection) IsConsequence() bool {
	return slices.Contains(consequences, kerr.TypedErrorForCode(r.Code))
}

// IsFinal reports whether a client gives up at the first such rejection.
func (r *Rejection) IsFinal() bool {
	return r.Quota == "" && !r.IsConsequence() && !kerr.IsRetriable(kerr.ErrorForCode(r.Code))
}

// IsMissingTopic reports whether the client has asked about a topic that does not exist. It may do without that one.
func (r *Rejection) IsMissingTopic() bool {
	return r.Request == kmsg.Metadata && r.Code == kerr.UnknownTopicOrPartition.Code
}

// Lasts reports whether the rejection is more than a single event.
func (r *Rejection) Lasts() bool { return r.Steps >= lastingSteps || r.Wait >= lastingSteps*Step }

// HoldsUp reports whether the rejection can keep a program from its work. One that clients retry has to last for that.
func (r *Rejection) HoldsUp() bool {
	if r.Quota != "" && r.Wait < throttleLeast {
		return false
	}
	return r.IsFinal() || r.Lasts()
}

// CodeName is Kafka's name for an error code.
func CodeName(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil && e.Code == code {
		return e.Message
	}
	return "error " + strconv.Itoa(int(code))
}

// Note remembers a rejection.
func (t *Table) Note(r Rejection) {
	key := r.Client.Key()
	r.Topic, r.Group, r.TxnID, r.Detail = shorten(r.Topic), shorten(r.Group), shorten(r.TxnID), shorten(r.Detail)

	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.clk.Mono()
	of := t.touch(key, r.Client, now)
	r.Client, r.Steps = of.client, max(r.Steps, 1)

	slot := of.slotFor(&r, now)
	if slot == nil {
		return
	}
	if slot.repeats(&r) && now-slot.last < Window+slot.Wait {
		r.Records += slot.Records
		r.Steps = max(r.Steps, slot.Steps+int(min(stepOf(now)-stepOf(slot.last), 1)))
	}
	*slot = rejection{r, now}
}

func (x *rejection) repeats(r *Rejection) bool {
	return x.Request == r.Request && x.Code == r.Code && x.Quota == r.Quota &&
		x.Topic == r.Topic && x.Group == r.Group && x.TxnID == r.TxnID
}

// slotFor returns the place of a rejection, or nil. A full row gives up a recent one only for a final one: if many took
// turns in its slots, none would ever be seen to last.
func (of *row) slotFor(r *Rejection, now time.Duration) *rejection {
	var oldest *rejection
	for i := range of.rejections {
		x := &of.rejections[i]
		if x.repeats(r) {
			return x
		}
		if oldest == nil || x.last < oldest.last {
			oldest = x
		}
	}

	if len(of.rejections) < rejectionsMax {
		of.rejections = append(of.rejections, rejection{})
		return &of.rejections[len(of.rejections)-1]
	}
	if r.IsFinal() || now-oldest.last > Step {
		return oldest
	}
	return nil
}

// Rejections lists those that hold their clients up and have last come within a time, the latest first.
func (t *Table) Rejections(within time.Duration) (all []Rejection) {
	t.mu.Lock()
	now := t.clk.Mono()
	for e := t.idle.Back(); e != nil && now-e.Value.(*row).last <= within; e = e.Prev() {
		for _, x := range e.Value.(*row).rejections {
			x.Age = now - x.last
			if x.Age <= within && x.HoldsUp() {
				all = append(all, x.Rejection)
			}
		}
	}
	t.mu.Unlock()

	slices.SortFunc(all, func(a, b Rejection) int { return cmp.Compare(a.Age, b.Age) })
	return all[:min(len(all), listedMax)]
}

// Rejection returns the error that holds a producer up, for a node of 0.8.0, which reports only its summaries.
func (s *Summary) Rejection() (_ Rejection, found bool) {
	verdict, code := s.Verdict()
	r := Rejection{Client: s.Client, Request: kmsg.Produce, Code: code, Age: s.Idle, Steps: lastingSteps}
	return r, verdict == Errors && code != 0
}
