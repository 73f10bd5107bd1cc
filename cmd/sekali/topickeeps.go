package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/base/units"
	"sekali/internal/storage/store"
)

// printRetention says how long a new topic keeps its records, unless the caller may not see the topic's settings.
func printRetention(w io.Writer, t kadm.CreateTopicResponse) {
	set := map[string]string{}
	for _, name := range []string{
		"cleanup.policy", "retention.ms", "retention.bytes",
		"remote.storage.enable", "local.retention.ms", "local.retention.bytes",
	} {
		if value := t.Configs[name].Value; value != nil {
			set[name] = *value
		}
	}

	c, err := store.ParseTopic(set, store.TopicConfig{})
	if err == nil && set["retention.ms"] != "" {
		fmt.Fprintf(w, "%s keeps %s\n", t.Topic, whatIsKept(&c))
	}
}

// whatIsKept completes the sentence "The topic keeps".
func whatIsKept(c *store.TopicConfig) string {
	what := "its records"
	if c.Compact {
		what = "the newest record of each key"
	}

	var limits []string
	if c.Delete && c.RetainMs >= 0 {
		limits = append(limits, "for "+spellMillis(c.RetainMs))
	}
	if c.Delete && c.RetainBytes >= 0 {
		limits = append(limits, "until a partition exceeds "+humanize.IBytes(uint64(c.RetainBytes)))
	}

	switch {
	case len(limits) > 0:
		return what + " " + strings.Join(limits, " or ") + ", read or not"
	case c.Tier.On && c.Tier.LocalMs < 0 && c.Tier.LocalBytes < 0:
		return what + " forever, and also on the disks until you set local.retention.ms"
	}
	return what + " forever"
}

// spellMillis writes milliseconds in the largest unit that divides them, as --set takes them.
func spellMillis(ms int64) string {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", units.Day}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}} {
		if each := unit.length.Milliseconds(); ms >= each && ms%each == 0 {
			return fmt.Sprint(ms/each, unit.name)
		}
	}
	return fmt.Sprint(ms, "ms")
}
