package group

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// onTrial returns a queue whose only record is in a trial of producer 1.
func onTrial(t *testing.T) *queueWorld {
	w := newQueueWorld(t)
	w.part.High, w.part.Stable = 1, 1
	w.take(1, "0:1")
	w.claim(1, "0:1", func(in *CommitIn) { in.Trial = true }).want(t, "the trial", nil)
	return w
}

func TestAClaimWaitsForTheDecisionOfATrial(t *testing.T) {
	for _, failover := range []bool{false, true} {
		for commit, want := range map[bool]*kerr.Error{false: nil, true: kerr.IllegalGeneration} {
			w := onTrial(t)
			if failover {
				w.failover()
			}
			w.claim(2, "0:1").want(t, "a claim during the trial", kerr.ConcurrentTransactions)

			w.mark(1, commit)()
			w.take(1, "")
			w.claim(2, "0:1").want(t, "a claim after the trial", want)
		}
	}
}

func TestALockThatEndsDuringATrialCountsAtItsAbort(t *testing.T) {
	w := onTrial(t)
	w.advance(2 * w.set.Lock)
	w.take(1, "")

	w.mark(1, false)()
	w.advance(time.Second)
	w.take(1, "0:2")
}

func TestARenewalDuringATrialOutlastsItsAbort(t *testing.T) {
	w := onTrial(t)
	w.advance(w.set.Lock)
	w.ack(share.Renew, "0:1").want(t, "the renewal", nil)

	w.mark(1, false)()
	w.advance(w.set.Lock / 2)
	w.claim(2, "0:1").want(t, "a claim after the trial", nil)
}

// The coordinator of a transaction responds to an abort before the queue has its marker.
func TestAReleaseThatOvertakesTheAbortOfATrialApplies(t *testing.T) {
	for _, how := range []share.AckType{share.Release, share.Return, share.Leave, share.Postpone} {
		for commit, want := range map[bool]string{false: "0:2", true: ""} {
			w := onTrial(t)
			w.ack(how, "0:1").want(t, "the release", nil)
			w.take(1, "")

			w.mark(1, commit)()
			w.take(1, want)
		}
	}
}

func TestTheOrderOfAnAcknowledgementAndTheAbortOfATrialDoesNotMatter(t *testing.T) {
	outcome := func(how share.AckType, overtakes bool) share.Progress {
		w := onTrial(t)
		w.set.DeliveryLimit, w.set.LimitChosen = 1, true

		if !overtakes {
			w.mark(1, false)()
		}
		w.ack(how, "0:1").want(t, "the acknowledgement", nil)
		if overtakes {
			w.mark(1, false)()
		}
		return w.progress()
	}

	for _, how := range []share.AckType{
		share.Release, share.Reject, share.Return, share.Leave, share.Postpone, share.SetAside, share.GiveUp,
	} {
		if got, want := outcome(how, true), outcome(how, false); !reflect.DeepEqual(got, want) {
			t.Errorf("type %d before the marker leads to\n%+v\nand after it to\n%+v", how, got, want)
		}
	}
}
