package node

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/kept"
)

const (
	straysEvery = 2 * time.Second
	straysMax   = 100 // that are reported
)

// strays reports the directories that were kept for lack of evidence, or for the records or the note in them, for as
// long as they are in the data directory.
type strays struct {
	listing  sync.Mutex
	findings atomic.Pointer[[]status.Finding]
	stale    atomic.Bool // the directory is to be listed again
}

// listStrays reads the data directory. A single node reports only the directories with a note.
func (n *Node) listStrays(s *strays) {
	c := n.cfg.Store
	s.listing.Lock()
	defer s.listing.Unlock()

	names, err := c.FS.ReadDir(c.Dir)
	var all []status.Finding
	for _, name := range names {
		dot := strings.LastIndexByte(name, '.')
		if dot <= 0 || !strings.HasSuffix(name, "-stray") || len(all) == straysMax {
			continue
		}
		if r, err := kept.Read(c.FS, path.Join(c.Dir, name)); err == nil {
			all = append(all, keptFinding(r))
		} else if n.member != nil {
			all = append(all, status.Finding{Kind: status.KindStray, Partition: name[:dot],
				Text: path.Join(c.Dir, name) + " holds records that the cluster does not know of",
				Help: "they may be the only copy: read them with `sekali dump`, then move the directory elsewhere"})
		}
	}

	// Nothing tells the node when an operator removes a directory, so the listing is repeated while it finds any.
	if err != nil || len(all) > 0 {
		s.stale.Store(true)
	}
	if err == nil {
		s.findings.Store(&all)
	}
}

var plainPath = regexp.MustCompile(`^[\w./][\w./-]*$`)

func keptFinding(r kept.Records) status.Finding {
	switch r.Kind {
	case kept.Lost:
		return lossFinding(r, "once that is done, move "+r.Dir+" elsewhere")
	case kept.Unverified:
		// It puts nothing at risk: the tier's own checks report an object that is missing or damaged.
		return status.Finding{Kind: status.KindTierUnverified, Partition: r.Partition, Resolved: true,
			Text: fmt.Sprintf("offsets %d to %d (%d bytes) left this copy before the bucket's were verified, and are kept in %s",
				r.First, r.Last, r.Bytes, r.Dir),
			Help: "do not send them again; remove that directory once a consumer has read these offsets from the partition"}
	default:
		return overridden(r)
	}
}

func overridden(r kept.Records) status.Finding {
	acknowledged := "they may have been acknowledged"
	if r.Committed > r.Last {
		acknowledged = "they were committed"
	} else if r.Committed > r.First {
		acknowledged = fmt.Sprintf("those below %d were committed, and the others may have been", r.Committed)
	}

	file := r.FirstFile()
	if !plainPath.MatchString(file) {
		file = "-- '" + strings.ReplaceAll(file, "'", `'\''`) + "'"
	}

	text := fmt.Sprintf("%s has overridden offsets %d to %d (%d bytes); %s, and are kept in %s",
		r.Cause, r.First, r.Last, r.Bytes, acknowledged, r.Dir)
	help := "send again what you need from its .log files"
	if r.Undecided {
		text = fmt.Sprintf("it is undecided whether %s has overridden any of offsets %d to %d (%d bytes); they are "+
			"kept in %s", r.Cause, r.First, r.Last, r.Bytes, r.Dir)
		help = "the leader may have these records, or have delivered them already: compare its .log files with the " +
			"same offsets of the partition before you send any record a second time"
	}

	return status.Finding{Kind: status.KindOverridden, Partition: r.Partition, Text: text,
		Help: help + ", and then move that directory elsewhere; to read the first on that node, run: " +
			"sekali dump --records " + file}
}

// watchStrays keeps the findings about kept directories current until Drain.
func (n *Node) watchStrays() {
	s := new(strays)
	if n.member != nil {
		s = &n.member.strays
	}
	n.Watchers.Add(func() []status.Finding {
		if all := s.findings.Load(); all != nil {
			return *all
		}
		return nil
	})

	n.listStrays(s)
	if n.member == nil && !s.stale.Load() {
		return
	}

	n.tickers.Go(func() {
		for clock.SleepUnless(n.clk, straysEvery, n.draining) {
			if s.stale.Swap(false) {
				n.listStrays(s)
			}
		}
	})
}
