package adminapi

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/retention"
	"sekali/internal/broker/api"
	"sekali/internal/broker/changes"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
)

const reasonBytesMax = 400

// creations is what the server keeps about topic creation: a budget for each kind of log line, so that a flood of one
// does not hide another, and the names of topics whose first use differs.
type creations struct {
	rejected, harmless, automatic, floors api.LineBudget

	wantedRetention recentNames // rejected although they asked for a retention of their own, and not created since
	existed         recentNames // in the catalog at some time since the start
}

// logTopic logs a line about a topic if the budget allows it.
func (s *Handlers) logTopic(b *api.LineBudget, level slog.Level, msg, topic string, args ...any) {
	skipped, ok := b.Allow(s.clk)
	if !ok {
		return
	}

	args = append([]any{"topic", clipTo(topic, store.NameBytesMax)}, args...)
	if skipped > 0 {
		args = append(args, "left_out_before", skipped)
	}
	s.log.Log(context.Background(), level, msg, args...)
}

func clipTo(s string, n int) string {
	if len(s) > n {
		return s[:n] + "..."
	}
	return s
}

// logRejected logs each topic that a CreateTopics response rejects. An existing topic and a dry run are routine.
func (s *Handlers) logRejected(resp *kmsg.CreateTopicsResponse, validateOnly bool) {
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 {
			continue
		}

		args := []any{"error", kerr.TypedErrorForCode(t.ErrorCode).Message}
		if t.ErrorMessage != nil {
			args = append(args, "reason", clipTo(*t.ErrorMessage, reasonBytesMax))
		}
		if validateOnly {
			args = append(args, "validate_only", true)
		}

		budget, level := &s.creations.rejected, slog.LevelWarn
		if validateOnly || t.ErrorCode == kerr.TopicAlreadyExists.Code {
			budget, level = &s.creations.harmless, slog.LevelInfo
		}
		s.logTopic(budget, level, "topic creation rejected", t.Topic, args...)
	}
}

// LogAutoRejected logs why a topic was not created on its first use.
func (s *Handlers) LogAutoRejected(name, reason string) {
	s.logTopic(&s.creations.rejected, slog.LevelWarn, "automatic topic creation rejected", name,
		"reason", clipTo(reason, reasonBytesMax))
}

// remember notes the topics of a request that were rejected although they said how long records are to be kept.
func (c *creations) remember(req *kmsg.CreateTopicsRequest, plans []plannedTopic) {
	asked := map[string]bool{}
	for _, t := range req.Topics {
		if slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
			return retention.Concerns(c.Name)
		}) {
			asked[t.Topic] = true
		}
	}

	for _, p := range plans {
		name := p.spec.Name
		rejected := p.no != nil && p.no.Code != kerr.TopicAlreadyExists.Code
		c.wantedRetention.set(name, rejected && asked[name] && topicNameValid(name))
	}
}

// watch keeps existed up to date. It adds a name when the topic is created, since the store reports a deletion only
// after the catalog has lost the topic.
func (c *creations) watch(st *store.Store) {
	st.Watch(func(names []string) {
		for _, name := range names {
			c.existed.set(name, true)
		}
	})
	for name := range st.Catalog().ByName {
		c.existed.set(name, true)
	}
}

// autoCreate creates a topic on first use; it is no error if somebody else was faster. MirrorMaker and others go on
// writing after their CreateTopics was rejected. Such a topic keeps every record, since the default retention would
// delete what its own was meant to keep.
func (s *Handlers) autoCreate(r *api.Request, name string) error {
	fresh := store.NewTopic{Name: name, Partitions: s.settings.Current().NumPartitions}
	if s.clustered {
		fresh.Factor = int16(s.cfg.DefaultFactor())
	}

	level, reason := slog.LevelInfo, "first use with auto.create.topics.enable=true; it has the default settings"
	if s.creations.wantedRetention.has(name) {
		fresh.Config.Set = retention.KeepAll()
		level, reason = slog.LevelWarn, "first use after its CreateTopics was rejected; it has none of the requested "+
			"settings, and keeps every record until you set cleanup.policy, retention.ms and retention.bytes"
	}

	made, err := s.store.CreateTopics(fresh)
	changes.AutoCreated(s.audit, r, fresh, err)
	switch {
	case errors.Is(err, store.ErrTopicExists):
		return nil
	case err != nil:
		s.LogAutoRejected(name, api.ClientText(err))
		return err
	}

	s.creations.wantedRetention.set(name, false)
	s.warnOfFloor(made[0], fresh.Factor)
	s.logTopic(&s.creations.automatic, level, "topic created automatically", name, "partitions", fresh.Partitions,
		"reason", reason)
	return nil
}

// warnOfFloor logs what a new topic risks with its replicas and its min.insync.replicas.
func (s *Handlers) warnOfFloor(t *store.Topic, replicas int16) {
	if risk := status.FloorRisk(int(t.Config.StatedMinISR()), int(replicas)); risk != "" {
		s.logTopic(&s.creations.floors, slog.LevelWarn, "the failure of one node can harm a new topic", t.Name, "why", risk)
	}
}
