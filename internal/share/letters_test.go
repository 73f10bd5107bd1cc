package share

import "testing"

func TestRecordThatRestsOnAFullDiskIsNoLetter(t *testing.T) {
	all := []Span{{Last: OffsetMax - 1}}

	for _, deadTopic := range []string{"dlq.a", ""} {
		p, set := fresh(), delayingSettings()
		set.DeadTopic, set.DiskFull = deadTopic, true
		end(t, p, Release, take(p, 1, Budget{Records: 1, Exact: true}, set)[0], set)

		listed, dismissed := p.Redrive(all, true, set), p.Dismiss(all, set)
		if listed != nil || dismissed != nil {
			t.Errorf("with the dead-letter topic %q, a plan lists %v and a dismissal takes %v", deadTopic, listed, dismissed)
		}
	}
}

func TestKeptRecordCanBeDismissed(t *testing.T) {
	p, set := fresh(), delayingSettings()
	set.DeadTopic = ""
	for range set.DeliveryLimit {
		end(t, p, Release, take(p, 1, Budget{Records: 1, Exact: true}, set)[0], set)
	}

	if dismissed := p.Dismiss([]Span{{Last: OffsetMax - 1}}, set); len(dismissed) != 1 {
		t.Errorf("a dismissal takes %v", dismissed)
	}
}
