package policy

import (
	"errors"
	"maps"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/sekalitest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, options ...sekalitest.Option) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(sekalitest.Start(t, options...).Addrs()...), kgo.DisableClientMetrics())
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// wantCopied copies the settings of topic t, and compares those in force on the target with want.
func wantCopied(t *testing.T, src, tgt *kgo.Client, want Settings) {
	t.Helper()
	read, failed := ReadSettings(t.Context(), src, []string{"t", "absent"})
	if len(read) != 1 || !errors.Is(failed["absent"], kerr.UnknownTopicOrPartition) {
		t.Fatalf("M13: read %v, failed %v", read, failed)
	}
	if diff, err := SettingsDiffer(t.Context(), tgt, read); len(diff) != 1 || err != nil {
		t.Fatalf("differences before the copy: %q, %v", diff, err)
	}
	must(t, SyncSettings(t.Context(), tgt, read)["t"])
	if diff, err := SettingsDiffer(t.Context(), tgt, read); len(diff) != 0 || err != nil {
		t.Fatalf("differences after the copy: %q, %v", diff, err)
	}
	got, _ := describe(t.Context(), tgt, onTarget, []string{"t"})
	for name, value := range want {
		if have := got["t"].effective.value(name); have != value {
			t.Errorf("M13: %s is %q on the target, want %q", name, have, value)
		}
	}
}

func TestEffectiveSettingsAreCopied(t *testing.T) {
	src := start(t, sekalitest.Set("log.retention.ms", "-1"), sekalitest.Topic("t", 1, "cleanup.policy=compact",
		"min.insync.replicas=3", "flush.ms=5", "unclean.leader.election.enable=true", "local.retention.ms=9"))
	tgt := start(t, sekalitest.Set("log.retention.ms", "60000"), sekalitest.Set("log.retention.bytes", "1000"),
		sekalitest.Topic("t", 1, "min.insync.replicas=2", "flush.ms=7"))
	wantCopied(t, src, tgt, Settings{"retention.ms": "-1", "retention.bytes": "-1", "cleanup.policy": "compact",
		"min.insync.replicas": "2", "flush.ms": "7", "unclean.leader.election.enable": "false", "local.retention.ms": "-2"})
	must(t, alter(t.Context(), src, "t", map[string]*string{"cleanup.policy": nil}))
	wantCopied(t, src, tgt, Settings{"cleanup.policy": "delete"})
}

func TestSettingsOfMessageIDsAreCopied(t *testing.T) {
	const header = "sekali.dedup.header"
	src := start(t, sekalitest.Topic("t", 1, idWindow+"=60000", idMax+"=100"))
	tgt := start(t, sekalitest.Topic("t", 1))
	set := func(name string, value *string) {
		must(t, alter(t.Context(), src, "t", map[string]*string{name: value}))
	}
	wantCopied(t, src, tgt, Settings{idWindow: "60000", idMax: "100"})
	set(idMax, new("200"))
	wantCopied(t, src, tgt, Settings{idMax: "200"})
	set(idWindow, nil)
	set(header, new("other"))
	set(idMax, new("10"))
	set(idWindow, new("60000"))
	wantCopied(t, src, tgt, Settings{idWindow: "60000", header: "other", idMax: "10"})
	set(idMax, nil)
	wantCopied(t, src, tgt, Settings{idMax: ""})
	set(idWindow, nil)
	wantCopied(t, src, tgt, Settings{idWindow: "0"})
}

// A cluster at level 6 describes and bounds message ids as 0.5.0 does.
func TestTheDefaultLimitOfAnOldSourceIsNotCopied(t *testing.T) {
	t.Parallel()
	const window = idWindow + "=60000"
	old := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "6"), sekalitest.Topic("t", 1, window))
	sync := func(from, to *kgo.Client) error {
		read, failed := ReadSettings(t.Context(), from, []string{"t"})
		return errors.Join(failed["t"], SyncSettings(t.Context(), to, read)["t"])
	}
	limitOn := func(c *kgo.Client) string {
		got, _ := describe(t.Context(), c, onTarget, []string{"t"})
		return got["t"].own[idMax]
	}

	// The old source's default is not copied, and the value that an earlier mirror has copied is removed.
	tgt := start(t, sekalitest.Topic("t", 1, window, idMax+"=500000"))
	must(t, sync(old, tgt))
	if got := limitOn(tgt); got != "" {
		t.Errorf("the new target has the limit %s", got)
	}
}

func TestSettingsOfOtherBrokers(t *testing.T) {
	unlimited := strconv.FormatInt(math.MaxInt64, 10)
	want := Settings{"retention.ms": "-1", "retention.bytes": "-1", "delete.retention.ms": unlimited}
	kafka := maps.Clone(want)
	if _, err := choose(kafka); err == nil || !strings.Contains(err.Error(), "cleanup.policy") {
		t.Errorf("a source that hides its cleanup policy: %v", err)
	}
	maps.Copy(kafka, Settings{"cleanup.policy": "compact, delete,compact", "segment.bytes": "1000",
		"message.timestamp.difference.max.ms": "5", "message.timestamp.before.max.ms": "7", "sekali.mirror": "a/1",
		"message.format.version": "3.0-IV1", "remote.storage.enable": "true", "vendor.setting": "1"})
	maps.Copy(want, Settings{"cleanup.policy": "compact,delete", "segment.bytes": "1048576",
		"message.timestamp.before.max.ms": "7", "message.timestamp.after.max.ms": "5"})
	got, err := choose(kafka)
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if !got.Compacted() || got.Deduplicated() || got.DeleteRetention() < 100*365*24*time.Hour {
		t.Errorf("compacted %v, ids %v, tombstones for %v", got.Compacted(), got.Deduplicated(), got.DeleteRetention())
	}
}

func TestOnlySettingsThatKeepMoreAreUrgent(t *testing.T) {
	t.Parallel()
	src := start(t, sekalitest.Topic("t", 1))
	for _, c := range []struct {
		name, copied string
		want         error
	}{
		{"retention.ms", "1", ErrChanged}, {"retention.ms", "-1", nil}, {"retention.bytes", "1", ErrChanged},
		{"cleanup.policy", "compact", ErrChanged}, {"min.compaction.lag.ms", "1", nil}, {idMax, "1", ErrChanged},
		{"segment.ms", "1", nil},
	} {
		copied, failed := ReadSettings(t.Context(), src, []string{"t"})
		must(t, failed["t"])
		copied["t"][c.name] = c.copied
		_, failed = CheckSettings(t.Context(), src, copied)
		if err := failed["t"]; !errors.Is(err, c.want) {
			t.Errorf("%s was copied as %s: %v, want %v", c.name, c.copied, err, c.want)
		}
	}
}
