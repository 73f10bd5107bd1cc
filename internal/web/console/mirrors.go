package console

import (
	"net/http"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/base/shell"
	"sekali/internal/clock"
)

// mirrorsWait is how long the page waits for the journals and their comparison with the topics.
const mirrorsWait = 5 * time.Second

// Mirror is the status of one mirror whose target is this cluster.
type Mirror struct {
	Name, Phase, Source string
	Promoted, HasCut    bool
	Silent              bool          // its last report is old
	CutAge, TimeLeft    time.Duration // TimeLeft is 0 if it is not known
	Lag, Skipped        int64         // in offsets
	Copied, Journal     int64         // in bytes
	Rate                int64         // in bytes a second
	Obstacle            string
	Topics              []MirrorTopic

	Problems, OutsideTopics, BusyGroups []string
}

// MirrorTopic is one topic of a mirror.
type MirrorTopic struct {
	Name       string
	Partitions int
	Lag        int64
	Failed     string // the reason
	Deleted    bool   // on the source
}

type mirrorTopicRow struct {
	MirrorTopic
	Mirror string
}

type mirrorsPage struct {
	Mirrors   []Mirror
	Topics    *list[mirrorTopicRow]
	Bootstrap string
}

func (v *visit) mirrors() (any, *failure) {
	if !v.may(auth.ClusterAction, auth.Cluster, auth.ClusterName) {
		return nil, v.denied(auth.ClusterAction, auth.Cluster, auth.ClusterName)
	}
	if v.cfg.Mirrors == nil {
		return nil, &failure{Status: http.StatusNotImplemented, Title: "Not in this program",
			Text: "Use `sekali mirror status`. Only the daemon and a node from `broker.Open` have this page."}
	}

	ctx, cancel := clock.WithTimeout(v.ctx, v.cfg.Clock, mirrorsWait)
	defer cancel()
	all, err := v.cfg.Mirrors(ctx)
	if err != nil {
		return nil, unavailable("The mirrors could not be listed: " + err.Error())
	}

	var troubled, others []mirrorTopicRow
	for _, m := range all {
		for _, t := range m.Topics {
			switch row := (mirrorTopicRow{t, m.Name}); {
			case m.Promoted:
			case t.Failed != "" || t.Deleted:
				troubled = append(troubled, row)
			default:
				others = append(others, row)
			}
		}
	}

	topics := searched(v, append(troubled, others...), func(r *mirrorTopicRow) []string {
		return []string{r.Name, r.Mirror}
	})
	return mirrorsPage{all, topics, shell.Word(v.cfg.Bootstrap)}, nil
}
