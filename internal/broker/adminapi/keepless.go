package adminapi

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/retention"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
)

// acceptSettings serves `sekali config accept`, whose settings all have settings.AcceptPrefix.
func (s *Handlers) acceptSettings(ops []kmsg.IncrementalAlterConfigsRequestResourceConfig,
	validateOnly bool) *api.Refused {
	values := retention.Policy{}
	for _, op := range ops {
		name, ok := strings.CutPrefix(op.Name, settings.AcceptPrefix)
		if !ok || op.Op != kmsg.IncrementalAlterConfigOpSet {
			return api.Refuse(kerr.InvalidRequest, "A request that accepts settings can make no other change.")
		}
		values[name] = *op.Value
	}

	if err := s.settings.Accept(context.Background(), values, validateOnly); err != nil {
		return api.RefuseErr(err)
	}
	return nil
}

// logShortened logs each setting by which a topic keeps less under its new own settings than under the old ones.
func logShortened(log *slog.Logger, topic string, old, set map[string]string, defaults store.TopicConfig) {
	if protect.On(old) { // a change that keeps less was rejected
		return
	}

	before, _ := store.ParseTopic(old, defaults) // both were stored, so they parse
	after, _ := store.ParseTopic(set, defaults)
	window := retention.Setting{Topic: store.IDSettingPrefix + "window.ms", Goes: "message ids are forgotten sooner"}
	for _, s := range append(slices.Clone(retention.Settings), window) {
		if was, value := before.Value(s.Topic), after.Value(s.Topic); s.Topic != "" && s.KeepsLess(value, was) {
			_, named := set[s.Topic]
			log.Warn("a topic keeps less from now on", "topic", topic, "setting", s.Topic, "was", was, "value", value,
				"is_default", !named, "effect", s.Goes)
		}
	}
}
