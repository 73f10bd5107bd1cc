package protect_test

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/protect"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

// site is a broker with a stock client.
type site struct {
	*testing.T
	broker *sekalitest.Broker
	adm    *kadm.Client
}

func start(t *testing.T, o ...sekalitest.Option) site {
	s := site{T: t, broker: sekalitest.Start(t, o...)}
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.broker.Addrs()...))
	s.must(err)
	t.Cleanup(cl.Close)
	s.adm = kadm.NewClient(cl)
	return s
}

// onOneAndThree runs a test on a single node and on a cluster, whose protected topic t has three records.
func onOneAndThree(t *testing.T, test func(site)) {
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			s := start(t, sekalitest.Nodes(nodes))
			s.must(s.ensure("t", "sekali.protected=true retention.ms=30d sekali.dedup.window.ms=1h"))
			_, err := s.broker.DB().Append(t.Context(), "t", make([]sekali.Record, 3)...)
			s.must(err)

			test(s)
		})
	}
}

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s site) ensure(topic, settings string) error {
	set := map[string]string{}
	for _, op := range ops(settings) {
		set[op.Name] = *op.Value
	}
	return s.broker.DB().EnsureTopic(s.Context(), topic, 1, set)
}

// ops parses NAME=VALUE, and NAME alone for an unset.
func ops(settings string) (all []kadm.AlterConfig) {
	for _, word := range strings.Fields(settings) {
		if name, value, set := strings.Cut(word, "="); set {
			all = append(all, kadm.AlterConfig{Name: name, Value: &value})
		} else {
			all = append(all, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
		}
	}
	return all
}

func outcome(responses kadm.AlterConfigsResponses, err error) error {
	if err != nil || responses[0].Err == nil {
		return err
	}
	return errors.Join(responses[0].Err, errors.New(responses[0].ErrMessage))
}

func (s site) alter(topic, settings string) error {
	return outcome(s.adm.AlterTopicConfigs(s.Context(), ops(settings), topic))
}

func (s site) settings(topic string) map[string]string {
	s.Helper()
	described, err := s.adm.DescribeTopicConfigs(s.Context(), topic)
	s.must(err)
	s.must(described[0].Err)

	all := map[string]string{}
	for _, c := range described[0].Configs {
		all[c.Key] = c.MaybeValue()
	}
	return all
}

func (s site) wantRejected(err error, loss string) {
	s.Helper()
	if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), loss) ||
		!strings.HasSuffix(err.Error(), "sekali topic alter t --set sekali.protected=false") {
		s.Errorf("want a rejection with %q, got: %v", loss, err)
	}
}

func TestAProtectedTopicIsNeitherDeletedNorTrimmed(t *testing.T) {
	onOneAndThree(t, func(s site) {
		s.broker.PowerCut()
		s.broker.Restart()
		db, first := s.broker.DB(), sekali.Position{Topic: "t", Offset: 1}

		for loss, err := range map[string]error{
			"all its records":            db.DeleteTopic(s.Context(), "t"),
			"partition 0 below offset 1": db.Trim(s.Context(), first),
			"retention.ms":               s.ensure("t", "retention.ms=1d"),
		} {
			s.wantRejected(err, loss)
			if !errors.Is(err, sekali.ErrProtected) || !errors.Is(err, sekali.ErrRejected) {
				s.Errorf("%v does not match ErrProtected and ErrRejected", err)
			}
		}

		all := kadm.Offsets{}
		all.AddOffset("t", 0, -1, -1)
		trimmed, err := s.adm.DeleteRecords(s.Context(), all)
		if s.must(err); !errors.Is(trimmed["t"][0].Err, kerr.PolicyViolation) {
			s.Errorf("a stock client's trim: %v", trimmed["t"][0].Err)
		}
		if n := len(s.broker.Records("t")); n != 3 {
			s.Errorf("%d of 3 records are left", n)
		}

		s.must(s.alter("t", "sekali.protected=false"))
		s.must(db.Trim(s.Context(), first))
		s.must(db.DeleteTopic(s.Context(), "t"))
	})
}

func TestAProtectedTopicKeepsNoLess(t *testing.T) {
	onOneAndThree(t, func(s site) {
		s.must(outcome(s.adm.AlterBrokerConfigs(s.Context(), ops("log.retention.ms=7d"))))
		s.must(s.alter("t", "min.compaction.lag.ms=1h min.cleanable.dirty.ratio=1"))
		before := s.settings("t")

		for _, change := range []string{
			"retention.ms=29d", "retention.ms", "retention.ms=0", "retention.bytes=1TiB", "cleanup.policy=compact",
			"cleanup.policy=delete,compact", "delete.retention.ms=1h", "min.compaction.lag.ms",
			"unclean.leader.election.enable=TRUE", "sekali.dedup.window.ms=59m", "sekali.dedup.window.ms=0",
			"sekali.dedup.window.ms", "sekali.dedup.max.ids=5", "sekali.dedup.when.full=forget",
			"sekali.dedup.on.conflict=drop", "min.cleanable.dirty.ratio=0.5", "sekali.dedup.header=id",
			"sekali.dedup.scope=partition",
		} {
			for _, lift := range []string{"", " sekali.protected=false", " sekali.protected"} {
				s.wantRejected(s.alter("t", change+lift), "with "+ops(change)[0].Name+" changed")
			}
		}
		s.wantRejected(outcome(s.adm.ValidateAlterTopicConfigs(s.Context(), ops("retention.ms=1"), "t")), "retention.ms")
		if after := s.settings("t"); !maps.Equal(before, after) {
			s.Errorf("the settings went from %v to %v", before, after)
		}

		s.must(s.alter("t", "retention.ms=-1 sekali.dedup.window.ms=2h max.message.bytes=1000 cleanup.policy="))
		s.wantRejected(s.alter("t", "cleanup.policy=delete"), "from none to delete")

		s.must(s.alter("t", "sekali.protected"))
		s.must(s.alter("t", "retention.ms=1d"))
	})
}

func TestReplacingAllSettingsKeepsTheProtection(t *testing.T) {
	onOneAndThree(t, func(s site) {
		replace := func(settings string) error {
			return outcome(s.adm.AlterTopicConfigsState(s.Context(), ops(settings), "t"))
		}

		s.must(outcome(s.adm.AlterBrokerConfigs(s.Context(), ops("log.retention.ms=7d"))))
		s.wantRejected(replace("max.message.bytes=1000"), "retention.ms changed from 2592000000 to 604800000")
		s.must(replace("retention.ms=31d"))
		s.wantRejected(s.broker.DB().DeleteTopic(s.Context(), "t"), "all its records")
	})
}

func TestNoDefaultShortensAProtectedTopic(t *testing.T) {
	onOneAndThree(t, func(s site) {
		defaults := func(settings string) { s.must(outcome(s.adm.AlterBrokerConfigs(s.Context(), ops(settings)))) }
		defaults("log.retention.ms=90d")
		s.must(s.ensure("plain", ""))
		s.must(s.ensure("created", "sekali.protected=true"))
		s.must(s.ensure("altered", ""))
		s.must(s.alter("altered", "sekali.protected=true"))
		s.must(s.ensure("unset", "sekali.protected=true"))
		s.must(s.alter("unset", "retention.ms cleanup.policy"))
		want := s.settings("created")
		want["cleanup.policy"] = "" // it was not compacted, and without protection it would not be trimmed

		defaults("log.retention.ms=1h log.retention.bytes=1 log.cleanup.policy=compact " +
			"log.cleaner.delete.retention.ms=1 unclean.leader.election.enable=true")
		testkit.Eventually(s.T, "the new default", func() bool { return s.settings("plain")["retention.ms"] == "3600000" })
		for _, topic := range []string{"created", "altered", "unset"} {
			if got := s.settings(topic); !maps.Equal(got, want) || got["retention.ms"] != "7776000000" {
				s.Errorf("%s has %v, want %v", topic, got, want)
			}
		}
	})
}

// own returns the settings that a tool finds set on a topic.
func (s site) own(topic string) map[string]string {
	s.Helper()
	described, err := s.adm.DescribeTopicConfigs(s.Context(), topic)
	s.must(err)

	all := map[string]string{}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			all[c.Key] = c.MaybeValue()
		}
	}
	return all
}

func TestAProtectedTopicFollowsALongerDefaultForGood(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options []sekalitest.Option
		own     int
	}{
		"one node":    {nil, 1},
		"three nodes": {[]sekalitest.Option{sekalitest.Nodes(3)}, 1},
		"at level 6":  {[]sekalitest.Option{sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "6")}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, c.options...)
			s.must(s.ensure("plain", ""))
			s.must(s.ensure("t", "sekali.protected=true"))
			retains := func(topic, ms string) {
				testkit.Eventually(t, topic+" to keep "+ms, func() bool { return s.settings(topic)["retention.ms"] == ms })
			}

			s.must(outcome(s.adm.AlterBrokerConfigs(t.Context(), ops("log.retention.ms=-1"))))
			retains("t", "-1")
			s.broker.Restart() // a start records the floor, if no tick has yet

			s.must(outcome(s.adm.AlterBrokerConfigs(t.Context(), ops("log.retention.ms=1h"))))
			retains("plain", "3600000")
			retains("t", "-1")
			if own := s.own("t"); len(own) != c.own {
				t.Errorf("a tool finds %v set on the topic", own)
			}

			s.must(s.alter("t", "sekali.protected=false"))
			if own := s.own("t"); own["retention.ms"] != "-1" {
				t.Errorf("once the protection is lifted, the topic has %v", own)
			}
		})
	}
}

// Whichever comes first, the topic is never both protected and gone.
func TestProtectionRacesWithDeletion(t *testing.T) {
	onOneAndThree(t, func(s site) {
		for range 10 {
			s.must(s.ensure("race", "sekali.protected=false"))

			var deletion error
			var racing sync.WaitGroup
			racing.Go(func() { deletion = s.broker.DB().DeleteTopic(s.Context(), "race") })
			protection := s.alter("race", "sekali.protected=true")
			racing.Wait()

			if (protection == nil) != errors.Is(deletion, sekali.ErrProtected) {
				s.Fatalf("the protection: %v; the deletion: %v", protection, deletion)
			}
		}
	})
}

func TestProtectionNeedsLevel6(t *testing.T) {
	t.Parallel()
	s := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5"), sekalitest.Topic("t", 1))

	for _, err := range []error{s.alter("t", "sekali.protected=true"), s.ensure("new", "sekali.protected=true")} {
		if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), "level is 5") {
			t.Errorf("at level 5: %v", err)
		}
	}
}

func TestTieringCannotBeTurnedOff(t *testing.T) {
	values := func(tiered string) protect.Values {
		return func(name string) string { return map[string]string{"remote.storage.enable": tiered}[name] }
	}

	if err := protect.CheckChange("t", values("true"), values("false")); err == nil {
		t.Error("the tiered copy may be deleted")
	}
	if err := protect.CheckChange("t", values("false"), values("true")); err != nil {
		t.Error(err)
	}
}
