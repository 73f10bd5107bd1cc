package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
	"sekali/meta"
)

// readFailuresEvery is the least time between two log lines about failed reads.
const readFailuresEvery = 10 * time.Second

// Status asks neither the bucket nor another node.
func (s *Service) Status() tierstatus.Node {
	out := tierstatus.Node{URL: s.bucket.String(), Claim: tierstatus.Unclaimed, Traffic: s.bucket.Traffic(),
		ReadErrors: s.readErrors.Load(), CacheBytes: s.reader.Bytes(), Backup: s.backups.Status(),
		Sweep: s.sweepStatus(), ScrubbedBytes: s.scrubbed.Load(), Reuploads: s.reuploads.Load()}
	if err := s.mend.lastError(); err != nil {
		out.ManifestError = err.Error()
	}

	state, err := s.state()
	if err != nil {
		out.Claim, out.ClaimError = tierstatus.Missing, err.Error()
		return out
	}
	claimed, disowned := tier.Claimed(state)
	switch why := s.notOwner.Load(); {
	case why != nil:
		out.Claim, out.ClaimError = tierstatus.Missing, (*why).Error()
	case disowned:
		out.Claim, out.ClaimError = tierstatus.Missing, "the data directory was restored, detached or repaired"
	case claimed:
		out.Claim = tierstatus.Held
	}
	if s.asking.Load() {
		out.ClaimError = cmp.Or(out.ClaimError, tier.ErrAsking.Error())
	}
	if err := s.probe.lastError(); err != nil && !s.verified.Load() {
		out.ClaimError = cmp.Or(out.ClaimError, err.Error())
	}

	for t, l := range s.led() {
		if tiered(t, l) {
			out.Partitions = append(out.Partitions, s.describe(state, t.Name, l))
		}
	}
	slices.SortFunc(out.Partitions, func(a, b tierstatus.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out
}

func (s *Service) describe(state *meta.State, topic string, l *plog.Log) tierstatus.Partition {
	due, at := s.core.Due(state, s.partition(l)), l.Offsets()
	key, _ := s.meta.Key(idOf(l))
	out := tierstatus.Partition{Topic: topic, Partition: idOf(l).Partition, LogStart: plog.Tiered(l).LogStart(),
		LocalStart: at.Start, TierEnd: key.End, LogEnd: at.End, LocalBytes: l.Size(), RemoteBytes: key.Bytes,
		DueBytes: due.Bytes}

	if due.Held {
		l.OpenTxns(func(pid int64, _ int16, first int64) bool {
			out.Blocked = fmt.Sprintf("producer %d has an open transaction from offset %d", pid, first)
			return false
		})
	}

	if w := (*s.work.Load())[l]; w != nil {
		failed := cmp.Or(w.upload.lastError(), w.release.lastError())
		if plog.Tiered(l).Mark().LostSeq > 0 {
			failed = tierformat.ErrKeyLost
		}
		// The claim and the leadership have reports of their own, which are more recent.
		out.Failed = failed != nil && !errors.Is(failed, tier.ErrNotOwner) && !expected(failed)
		out.BadObjects, out.Bad = w.flawed(l)
		if err := cmp.Or(failed, w.maintain.lastError()); err != nil {
			out.Blocked = err.Error()
		}
	}
	return out
}

// readFailed counts a failed download. The job complaint runs nothing, and only spaces out the log lines.
func (s *Service) readFailed(err error) {
	s.readErrors.Add(1)
	if now := s.c.Clock.Mono(); s.ctx.Err() == nil && s.complaint.begin(now) {
		s.complaint.end(now, readFailuresEvery, nil)
		s.c.Log.Error("a read from the bucket failed", "bucket", s.bucket.String(), "err", err)
	}
}
