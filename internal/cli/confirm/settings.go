package confirm

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/protect"
	"sekali/internal/storage/store"
)

// Change sets or unsets settings at one of the places that a topic's values come from.
type Change struct {
	Source kmsg.ConfigSource
	Values map[string]*string // by the names that they have there; nil unsets
}

// deleting are the topic settings that let records go.
var deleting = []string{
	"retention.ms", "retention.bytes", "cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms",
	"remote.storage.enable",
}

// Deleting returns those of the topic settings in the change that can let records go.
func (c Change) Deleting() (settings []string) {
	for _, setting := range deleting {
		for name := range c.Values {
			if gives(name, setting, c.Source) {
				settings = append(settings, setting)
			}
		}
	}
	return settings
}

// after returns the value that a described setting has after the change. Of its sources the lowest number wins.
func (c Change) after(described kadm.Config) string {
	sources := slices.DeleteFunc(slices.Clone(described.Synonyms), func(s kadm.ConfigSynonym) bool {
		_, changed := c.Values[s.Key]
		return changed && s.Source == c.Source
	})
	touched := len(sources) < len(described.Synonyms)

	for name, value := range c.Values {
		if value != nil && gives(name, described.Key, c.Source) {
			sources = slices.Insert(sources, 0, kadm.ConfigSynonym{Key: name, Value: value, Source: c.Source})
			touched = true
		}
	}
	if !touched || len(sources) == 0 {
		return described.MaybeValue()
	}

	first := slices.MinFunc(sources, func(a, b kadm.ConfigSynonym) int { return cmp.Compare(a.Source, b.Source) })
	if first.Value == nil {
		return ""
	}

	// The store turns the winning value into that of the topic setting, since a broker's name for it may have another
	// unit.
	set := map[string]string{first.Key: *first.Value}
	parsed, err := store.ParseServer(set)
	if first.Key == described.Key {
		parsed, err = store.ParseTopic(set, store.TopicConfig{})
	}
	if err != nil {
		return described.MaybeValue() // the broker will reject it
	}
	return parsed.Value(described.Key)
}

// gives reports whether a name at a source gives the value of a topic setting.
func gives(name, setting string, source kmsg.ConfigSource) bool {
	if source == kmsg.ConfigSourceDynamicTopicConfig {
		return name == setting
	}
	return slices.ContainsFunc(store.Settings(), func(s store.Setting) bool {
		return s.Name == setting && slices.Contains(s.Synonyms, name)
	})
}

// Protected reports whether a described topic is protected.
func Protected(topic kadm.ResourceConfig) bool {
	values := map[string]string{}
	for _, c := range topic.Configs {
		values[c.Key] = c.MaybeValue()
	}
	return protect.On(values)
}

// shortens returns the changes of a described topic's settings that let records go.
func (c Change) shortens(topic kadm.ResourceConfig) []protect.Change {
	if Protected(topic) {
		return nil
	}

	before, after := map[string]string{}, map[string]string{}
	for _, described := range topic.Configs {
		before[described.Key] = strings.ToLower(strings.TrimSpace(described.MaybeValue()))
		after[described.Key] = strings.ToLower(strings.TrimSpace(c.after(described)))
	}

	changes := protect.KeepsLess(func(name string) string { return before[name] },
		func(name string) string { return after[name] })

	// A setting does not count if the topic's cleanup policy after the change makes no use of it.
	return slices.DeleteFunc(changes, func(change protect.Change) bool {
		switch change.Setting {
		case "retention.ms", "retention.bytes":
			return !strings.Contains(after["cleanup.policy"], "delete")
		case "delete.retention.ms", "min.compaction.lag.ms":
			return !strings.Contains(after["cleanup.policy"], "compact")
		}
		return !slices.Contains(deleting, change.Setting)
	})
}

// Exposed adds to going the records of a topic that the change lets go at once. Where that cannot be told from
// outside, as with compaction, it is all of them. sizes returns the bytes of the partitions, as far as they are known.
func (c Change) Exposed(ctx context.Context, adm *kadm.Client, described kadm.ResourceConfig,
	sizes func() map[int32]int64, now time.Time, going map[Partition]Going) error {
	topic, changes := described.Name, c.shortens(described)
	if len(changes) == 0 {
		return nil
	}

	starts, startErr := adm.ListStartOffsets(ctx, topic)
	ends, endErr := adm.ListEndOffsets(ctx, topic)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return err
	}

	for _, change := range changes {
		limit, _ := strconv.ParseInt(change.Value, 10, 64)
		var bytes map[int32]int64
		if change.Setting == "retention.bytes" {
			bytes = sizes()
		}

		kept := ends
		if change.Setting == "retention.ms" {
			var err error
			kept, err = adm.ListOffsetsAfterMilli(ctx, max(now.UnixMilli()-limit, 0), topic)
			if err = cmp.Or(err, kept.Error()); err != nil {
				return err
			}
		}

		for n, start := range starts[topic] {
			end, first := ends[topic][n].Offset, kept[topic][n]
			before := first.Offset
			size, sized := bytes[n]
			switch {
			case first.Timestamp > now.UnixMilli():
				before = end // a record from the future ages by its arrival, and hides how old those behind it are
			case sized:
				// Estimate how many offsets hold the excess, taking all records to be of one size.
				before = start.Offset + int64(float64(end-start.Offset)*float64(size-limit)/float64(max(size, 1)))
			}

			p := Partition{topic, n}
			going[p] = going[p].with(change, start.Offset, before)
		}
	}
	return nil
}

// with adds the offsets that one more change lets go.
func (g Going) with(change protect.Change, from, before int64) Going {
	// Up to this offset records go whatever their age, and so also if a queue holds retention back.
	regardless := g.Before - g.ByAge
	if change.Setting != "retention.ms" {
		regardless = max(regardless, before)
	}

	if before > g.Before {
		g.From, g.Before = from, before
		g.Cause = fmt.Sprintf("%s from %s to %s", change.Setting, cmp.Or(change.Was, "none"), change.Value)
	}
	g.ByAge = g.Before - regardless
	return g
}
