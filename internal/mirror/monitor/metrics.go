package monitor

import "sekali/internal/metrics/series"

var topicLag = series.NewDesc("sekali_mirror_topic_lag_offsets", "Offsets of one topic that are not copied yet.",
	"mirror", "topic")

// Collect implements series.Collector. A value that is not known has no sample.
func (m *Monitor) Collect(out series.Sink) {
	gauge := func(name, help string, v float64) { out.Gauge(series.NewDesc(name, help, "mirror"), v, m.name) }
	counter := func(name, help string, n int64) {
		out.Counter(series.NewDesc(name, help, "mirror"), float64(n), m.name)
	}

	s := m.current()
	gauge("sekali_mirror_problems",
		"Problems that the mirror knows of. `sekali mirror status` names them, and also compares the journal with "+
			"the copies.", float64(len(s.Problems)))
	if s.Phase == "" {
		return
	}

	if !s.CutTime.IsZero() {
		gauge("sekali_mirror_cut_age_seconds",
			"Age of the last consistency point, which is how much a failover would lose. It is absent while there is no "+
				"consistency point. With `--loose`, it is the age of the last complete copy.", s.CutAgeSeconds)
	}
	if s.SecondsLeft >= 0 {
		gauge("sekali_mirror_catch_up_seconds",
			"Estimated time until the lag is copied. It is absent while the lag does not shrink.", s.SecondsLeft)
	}

	var failed float64
	for _, t := range s.Topics {
		out.Gauge(topicLag, float64(t.Lag), m.name, t.Name)
		if t.Failed != "" || t.Deleted {
			failed++
		}
	}
	gauge("sekali_mirror_failed_topics", "Topics that have failed, or were deleted on the source.", failed)

	gauge("sekali_mirror_lag_offsets", "Offsets of the source that are not copied yet.", float64(s.Lag))
	gauge("sekali_mirror_journal_bytes",
		"Size of the journal's live entries, which grows while no consistency point is reached. The journal's files "+
			"are larger.", float64(s.JournalBytes))
	gauge("sekali_mirror_outside_topics",
		"Topics that mirrored transactions write to, but that `--topics` leaves out.",
		float64(len(s.OutsideTopics)))
	gauge("sekali_mirror_busy_groups",
		"Mirrored groups that have members on the target, which prevents a takeover.", float64(len(s.BusyGroups)))

	counter("sekali_mirror_copied_offsets_total", "Offsets that were copied.", s.CopiedOffsets)
	counter("sekali_mirror_copied_bytes_total", "Bytes of batches that were copied.", s.CopiedBytes)
	counter("sekali_mirror_cuts_total", "Consistency points that were written.", s.Cuts)
	counter("sekali_mirror_dropped_rounds_total", "Failed attempts to reach a consistency point.", s.DroppedRounds)
	counter("sekali_mirror_skipped_offsets_total", "Offsets that the source deleted before they were copied.",
		s.SkippedOffsets)
	counter("sekali_mirror_converted_batches_total", "Batches converted from message format 0 or 1.", s.ConvertedBatches)
}
