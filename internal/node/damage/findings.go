package damage

import (
	"fmt"
	"maps"
	"slices"

	"sekali/internal/cluster/status"
)

// Findings names each serving partition that has damaged records. It does no I/O.
func (l *List) Findings() (all []status.Finding) {
	found := l.found()
	ranges := slices.AppendSeq(slices.Clone(*l.ranges.Load()), maps.Keys(found))
	ranges = slices.DeleteFunc(ranges, l.unserved)
	slices.SortFunc(ranges, compare)
	ranges = slices.Compact(ranges)

	for len(ranges) > 0 {
		first := ranges[0]
		count := slices.IndexFunc(ranges, func(s span) bool { return comparePartitions(s, first) != 0 })
		if count < 0 {
			count = len(ranges)
		}

		all = append(all, l.finding(first, found[first], count-1))
		ranges = ranges[count:]
	}
	return all
}

// unserved reports whether a range is deleted, or lies in a partition that the status shows as offline.
func (l *List) unserved(s span) bool {
	log, _ := l.logOf(s)
	return log == nil
}

// finding describes a partition's first range. file is empty if the log has yet to read that range again.
func (l *List) finding(s span, file string, more int) status.Finding {
	f := status.Finding{Kind: status.KindDamaged, Partition: fmt.Sprintf("%s-%d", s.Topic, s.Partition)}

	subject := fmt.Sprintf("offsets %d to %d are", s.First, s.Next-1)
	if s.Next == s.First+1 {
		subject = fmt.Sprintf("offset %d is", s.First)
	}

	if file == "" {
		f.Text = subject + " listed as damaged and not yet verified again"
		f.Help = "wait a few seconds; if this finding stays as it is, check the disk"
	} else {
		f.Text = subject + " damaged and not served"
		f.Help = "stop the node and copy its directory; then restore " + file + " from a copy that has all its records, " +
			"or give up the damaged records: sekali check --repair " + l.cfg.Dir
	}

	switch {
	case more == 1:
		f.Text += "; the partition has one more damaged range"
	case more > 1:
		f.Text += fmt.Sprintf("; the partition has %d more damaged ranges", more)
	}
	return f
}
