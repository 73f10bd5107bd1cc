package confirm

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/share"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/store"
)

// quickFill is the size of a topic whose ids are read long before a producer gives up.
const quickFill = 256 << 20

// delayed are the topic settings that remove nothing within a window of message ids.
var delayed = []string{
	"retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes", "cleanup.policy",
	"max.compaction.lag.ms",
}

// MeetsWindow reports whether a change of a topic's own settings can affect a window of message ids, or be affected.
func (c Change) MeetsWindow() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.Values)), func(name string) bool {
		return strings.HasPrefix(name, store.IDSettingPrefix) || slices.Contains(delayed, name)
	})
}

// Window is what a change of a topic's own settings means for its message ids. The zero value means nothing.
type Window struct {
	change    Change
	was, is   idmap.Config
	after     store.TopicConfig
	described []kadm.Config // before the change
}

// Window applies the change to the described settings of a topic. One that the daemon will reject means nothing.
func (c Change) Window(described []kadm.Config) Window {
	set := map[string]string{}
	for _, d := range described {
		if d.Value != nil && (strings.HasPrefix(d.Key, store.IDSettingPrefix) || d.Key == "remote.storage.enable") {
			set[d.Key] = *d.Value
		}
	}
	before, errBefore := store.ParseTopic(set, store.TopicConfig{})

	for name, value := range c.Values {
		delete(set, name)
		if value != nil {
			set[name] = *value
		}
	}
	after, err := store.ParseTopic(set, store.TopicConfig{})

	if cmp.Or(errBefore, err) != nil || !after.IDs.On() {
		return Window{}
	}
	return Window{c, before.IDs, after.IDs, after, described}
}

// Lengthens reports whether the window is new or longer.
func (w Window) Lengthens() bool { return w.is.WindowMs > w.was.WindowMs }

func (w Window) widens() bool { return w.Lengthens() || w.is.Header != w.was.Header }

// Reloads reports whether the nodes load the topic's ids anew after the change.
func (w Window) Reloads() bool {
	return w.rebuilds() || w.is.PerPartition != w.was.PerPartition
}

// rebuilds reports whether they read them from the log.
func (w Window) rebuilds() bool {
	lifted := w.was.Limit() > 0 && w.is.Limit() == 0
	return w.widens() || lifted
}

// Undo returns the arguments of `topic alter` that restore the settings of message ids.
func (w Window) Undo() (args []string) {
	for _, d := range w.described {
		_, changed := w.change.Values[d.Key]
		switch {
		case !changed || !strings.HasPrefix(d.Key, store.IDSettingPrefix):
		case d.Source == w.change.Source:
			args = append(args, "--set", d.Key+"="+d.MaybeValue())
		default:
			args = append(args, "--unset", d.Key)
		}
	}
	return args
}

// Delays names the settings in the change whose effect the window puts off.
func (w Window) Delays() (warnings []string) {
	for _, name := range delayed {
		if w.change.Values[name] == nil {
			continue
		}

		value := w.after.Value(name)
		n, err := strconv.ParseInt(value, 10, 64)
		limits := err == nil && n >= 0
		sooner := limits && (strings.HasSuffix(name, ".bytes") || n < w.is.WindowMs)
		if sooner || strings.Contains(value, "compact") {
			warnings = append(warnings, fmt.Sprintf("%s=%s removes no record within the window of message ids "+
				"(sekali.dedup.window.ms=%d), so plan disk space for a whole window", name, value, w.is.WindowMs))
		}
	}
	return warnings
}

// Misses warns of a new or longer window on a topic with these log starts and ends, if it may have deleted a record.
func (w Window) Misses(starts, ends kadm.ListedOffsets) (warnings []string) {
	if !w.widens() {
		return nil
	}

	if anyAboveZero(starts) {
		warnings = append(warnings, "the window does not cover the records that retention or a trim has already "+
			"deleted, so a repeat of one is stored again")
	}

	// Compaction leaves the log start where it is, so any compacted topic with records may have lost some.
	if w.compacted() && anyAboveZero(ends) {
		warnings = append(warnings, "the window does not cover the records that compaction has already removed, so a "+
			"duplicate of one is stored again, and gives its key the old value")
	}
	return warnings
}

// MissesBucket warns of a window that is read from the disks, if some records have left them. starts are the topic's
// log starts.
func (w Window) MissesBucket(ctx context.Context, adm *kadm.Client, topic string, starts kadm.ListedOffsets) []string {
	if !w.rebuilds() || !w.after.Tier.On {
		return nil
	}

	onDisk, err := adm.ListLocalLogStartOffsets(ctx, topic)
	allOnDisk := err == nil && onDisk.Error() == nil
	for n, local := range onDisk[topic] {
		allOnDisk = allOnDisk && local.Offset <= starts[topic][n].Offset
	}
	if allOnDisk {
		return nil
	}
	return []string{"the window does not cover the records that only the bucket has by now"}
}

func anyAboveZero(offsets kadm.ListedOffsets) (found bool) {
	offsets.Each(func(o kadm.ListedOffset) { found = found || o.Offset > 0 })
	return found
}

// compacted reports whether the topic was compacted before the change.
func (w Window) compacted() bool {
	return slices.ContainsFunc(w.described, func(d kadm.Config) bool {
		return d.Key == "cleanup.policy" && strings.Contains(d.MaybeValue(), "compact")
	})
}

// Risks says which repeats are stored again after the change, and whether producers have to wait. sizes has the bytes
// of the topic's partitions; without any, they are not known.
func (w Window) Risks(sizes map[int32]int64) (warnings []string) {
	var bytes int64
	for _, n := range sizes {
		bytes += n
	}
	if !w.Reloads() || (len(sizes) > 0 && bytes == 0) {
		return nil
	}

	if w.was.On() && w.is.Header != w.was.Header {
		warnings = append(warnings, fmt.Sprintf("a repeat is stored again unless it and its original have the header %q",
			w.is.Header))
	}
	warnings = append(warnings, w.ScopeRisks(len(sizes))...)
	if !w.rebuilds() {
		return warnings
	}

	if limit := w.is.Limit(); limit > 0 {
		warnings = append(warnings, fmt.Sprintf("of the records that are already there, the window covers at most the "+
			"newest %d in a partition, which is the limit of sekali.dedup.max.ids", limit))
	}
	if bytes > quickFill || len(sizes) == 0 {
		warnings = append(warnings, "the topic takes no record with a message id until the nodes have read the window "+
			"from its log"+upTo(bytes)+", which takes 20 minutes or more for a billion ids; producers retry meanwhile, "+
			"and may time out")
	}
	return warnings
}

// ScopeRisks warns of a new or longer window with the scope 'partition', on a topic with so many partitions.
func (w Window) ScopeRisks(partitions int) []string {
	isNew := w.widens() || !w.was.PerPartition
	if !w.is.PerPartition || !isNew || partitions == 1 {
		return nil
	}
	return []string{"with the scope 'partition', a repeat is stored again if it goes to another partition than its " +
		"original, as it may with another partitioner or number of partitions; " + share.PartitionerAdvice}
}

// upTo gives the size of a topic, if it is known.
func upTo(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return " (up to " + humanize.IBytes(uint64(bytes)) + ")"
}
