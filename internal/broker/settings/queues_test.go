package settings

import (
	"testing"
	"time"

	"sekali/internal/feature"
	"sekali/internal/share"
)

func TestParseQueue(t *testing.T) {
	c := Defaults()
	if got := parseQueue(nil, c.Get); got != share.Defaults() {
		t.Errorf("defaults: %+v", got)
	}
	got := parseQueue(map[string]string{
		feature.LockSetting: "1", feature.LimitSetting: "3", feature.WindowSetting: "100",
		feature.StartSetting: "by_duration:P2DT3H4M5.5S", feature.RenewSetting: "false",
		feature.IsolationSetting: "read_uncommitted", share.DeadTopicSetting: "dlq.A", feature.DeadCopySetting: "true",
		share.BackoffSetting: "1000", share.BackoffMaxSetting: "3600000000", share.ParkSetting: "false",
	}, c.Get)
	want := share.Defaults()
	want.Committed, want.Parks = false, false
	want.Lock, want.DeliveryLimit, want.Window, want.Renew = 15*time.Second, 3, 100, false
	want.Start, want.StartAge = share.ByDuration, 51*time.Hour+4*time.Minute+5500*time.Millisecond
	want.DeadTopic, want.DeadCopy, want.LimitChosen = "dlq.A", true, true
	want.Backoff, want.BackoffMax = time.Second, 1000*time.Hour
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if age := isoDuration("p99999999999999d"); age < 50*365*24*time.Hour {
		t.Errorf("an age that overflows is %v", age)
	}
}
