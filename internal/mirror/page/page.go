// Package page reads the mirrors of a node's own cluster for the console, as `sekali mirror status` does.
package page

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/mirror/monitor"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/target"
	"sekali/internal/web/console"
)

// Read returns all mirrors of the cluster at addr. One whose journal cannot be read has only a name and that problem.
func Read(ctx context.Context, addr string, dial func(addr string) (net.Conn, error)) ([]console.Mirror, error) {
	c, err := target.New(kgo.SeedBrokers(addr), kgo.ClientID("sekali-console"), kgo.WithContext(ctx),
		kgo.Dialer(func(_ context.Context, _, addr string) (net.Conn, error) { return dial(addr) }))
	if err != nil {
		return nil, err
	}
	defer c.Close()

	names, err := status.Names(ctx, c)
	if errors.Is(err, target.ErrUnsupported) {
		return nil, nil // the feature level allows no mirror yet
	}

	var all []console.Mirror
	for _, name := range names {
		s, err := status.Read(ctx, c, name)
		if err != nil {
			s = status.Status{Name: name, Problems: []string{"its journal could not be read: " + err.Error()}}
		}
		all = append(all, shown(monitor.ForDisplay(s, time.Now())))
	}
	return all, err
}

func shown(s status.Status) console.Mirror {
	m := console.Mirror{
		Name: s.Name, Phase: s.Phase, Source: s.SourceCluster, Promoted: s.Phase == status.Promoted,
		HasCut: !s.CutTime.IsZero() && !s.Loose, CutAge: time.Duration(s.CutAgeSeconds * float64(time.Second)),
		TimeLeft: time.Duration(max(s.SecondsLeft, 0)) * time.Second, Lag: s.Lag, Skipped: s.SkippedOffsets,
		Copied: s.CopiedBytes, Journal: s.JournalBytes, Rate: int64(s.BytesPerSecond), Obstacle: s.Obstacle,
		Problems: s.Problems, OutsideTopics: s.OutsideTopics, BusyGroups: s.BusyGroups, Silent: s.Phase == monitor.Silent,
	}
	for _, t := range s.Topics {
		m.Topics = append(m.Topics, console.MirrorTopic{
			Name: t.Name, Partitions: t.Partitions, Lag: t.Lag, Failed: t.Failed, Deleted: t.Deleted,
		})
	}
	return m
}
