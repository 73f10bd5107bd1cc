package group

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestExpiredOffsetsAreLogged(t *testing.T) {
	var log strings.Builder
	cfg := testConfig()
	cfg.RetainMs, cfg.Queues.Logger = day.Milliseconds(), slog.New(slog.NewTextHandler(&log, nil))
	w := newWorld(t, cfg)
	w.topics.set("orders", 1, 4)
	w.m.Commit(forADay("g", 2, 5), commitTo(new(outcomes)))
	if w.advance(day / 2); log.Len() > 0 {
		t.Fatalf("before the expiry: %s", &log)
	}
	w.advance(day)
	if want := `group=g topic=orders partition_offsets=2:5 cause="they have`; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %s:\n%s", want, &log)
	}
}

func TestTheLogNamesASilentMember(t *testing.T) {
	var log strings.Builder
	cfg := testConfig()
	cfg.Queues.Logger = slog.New(slog.NewTextHandler(&log, nil))
	w := newWorld(t, cfg)

	in := asks("")
	in.ClientID, in.Host = "pod-9", "/10.0.0.9"
	in.Member.Member = w.join(in).out.Member
	w.join(in)
	for range 60 {
		w.advance(time.Second)
	}

	if !strings.Contains(log.String(), "client=pod-9 host=/10.0.0.9") {
		t.Errorf("the log has %q", log.String())
	}
}
