package damage

import (
	"fmt"
	"maps"
	"slices"

	"sekali/internal/base/shell"
	"sekali/internal/cluster/status"
)

// Findings names each serving partition that has damaged records. It does no I/O.
func (l *List) Findings() (all []status.Finding) {
	found := l.found()
	ranges := slices.AppendSeq(slices.Clone(*l.ranges.Load()), maps.Keys(found))
	slices.SortFunc(ranges, compare)
	ranges = slices.Compact(ranges)

	for len(ranges) > 0 {
		count := slices.IndexFunc(ranges, func(s span) bool { return comparePartitions(s, ranges[0]) != 0 })
		if count < 0 {
			count = len(ranges)
		}

		if f, ok := l.finding(ranges[:count], found); ok {
			all = append(all, f)
		}
		ranges = ranges[count:]
	}
	return all
}

// finding describes the ranges of one partition by the first that consumers can reach, or else by a deleted one that
// is still on the disk. An offline partition has none, since the status shows it as such.
func (l *List) finding(ranges []span, found map[span]string) (f status.Finding, ok bool) {
	log, _ := l.logOf(ranges[0])
	if log == nil {
		return f, false
	}
	f = status.Finding{Kind: status.KindDamaged, Partition: fmt.Sprintf("%s-%d", ranges[0].Topic, ranges[0].Partition)}

	start := log.Offsets().Start
	live := slices.DeleteFunc(slices.Clone(ranges), func(s span) bool { return s.Next <= start })
	if len(live) > 0 {
		f.Text, f.Help = l.describe(live[0], found[live[0]])
		f.Text += andMore(len(live) - 1)
		return f, true
	}

	for _, s := range ranges {
		if file, stored := found[s]; stored {
			f.Text = s.subject() + " deleted, but " + file + " still has the damaged bytes, and so cannot be backed up"
			f.Help = "wait until retention deletes that segment, or stop the node, copy its directory and run: " + l.repair()
			return f, true
		}
	}
	return f, false
}

// describe words a range that consumers can reach. file is empty if the log has yet to read that range again.
func (l *List) describe(s span, file string) (text, help string) {
	if file == "" {
		return s.subject() + " listed as damaged and not yet verified again",
			"wait a few seconds; if this finding stays as it is, check the disk"
	}

	// An older segment of a compacted topic has records whose tombstones may be gone, and lacks those merged into it.
	return s.subject() + " damaged and not served",
		"stop the node and copy its directory; then, if the topic was never compacted, restore " + file +
			" from a copy that has all its records; otherwise give up the damaged records: " + l.repair()
}

func (l *List) repair() string { return "sekali check --repair " + shell.Word(l.cfg.Dir) }

// subject begins a sentence about the range, with its verb.
func (s span) subject() string {
	if s.Next == s.First+1 {
		return fmt.Sprintf("offset %d is", s.First)
	}
	return fmt.Sprintf("offsets %d to %d are", s.First, s.Next-1)
}

func andMore(ranges int) string {
	switch ranges {
	case 0:
		return ""
	case 1:
		return "; the partition has one more damaged range"
	}
	return fmt.Sprintf("; the partition has %d more damaged ranges", ranges)
}
