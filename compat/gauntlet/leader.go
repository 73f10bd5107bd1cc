package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"sekali/internal/localcluster"
)

// killLeader is the fault that all rows meet together. The first node, which every client names first, is made the
// leader of all partitions, and so every coordinator. It is killed while each service is at work, and stays down.
func killLeader(ctx context.Context, on *cluster, trials []*trial) error {
	bare := slices.DeleteFunc(slices.Clone(trials), func(t *trial) bool { return t.only != bareFaults })
	trials = slices.DeleteFunc(slices.Clone(trials), func(t *trial) bool { return t.only != "" })
	victim := on.Nodes[0]

	limited, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()

	for {
		if err := on.Prefer(limited, victim); err != nil {
			return fmt.Errorf("no leader was killed: %w", err)
		}

		each(bare, func(t *trial) { t.step(ctx, "leader moves", (*trial).sendAndJudge) })

		releases := make(chan func(), len(trials))
		each(trials, func(t *trial) {
			t.step(ctx, "leader moves", func(t *trial, ctx context.Context) error {
				return cmp.Or(t.submitNew(ctx), t.judge(ctx))
			})
		})
		each(trials, func(t *trial) {
			t.step(ctx, "before the leader's kill", func(t *trial, ctx context.Context) error {
				c, err := t.catchAtWork(ctx)
				releases <- c.release
				return err
			})
		})
		close(releases)

		leads := leadsAll(limited, victim) // on a busy machine it may have been taken for silent meanwhile
		if leads {
			judged, err := killAheadOfFollowers(ctx, on, bare)
			defer func() { <-judged }()
			if err != nil {
				return err
			}
		}
		for release := range releases {
			release()
		}
		if leads {
			break
		}
	}

	each(trials, func(t *trial) {
		t.step(ctx, "leader's kill", func(t *trial, ctx context.Context) error {
			return cmp.Or(t.submitNew(ctx), t.judgeBoth(ctx))
		})
	})
	return nil
}

func leadsAll(ctx context.Context, n *localcluster.Node) bool {
	metadata, err := n.Metadata(ctx)
	if err != nil {
		return false
	}

	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader != n.ID {
				return false
			}
		}
	}
	return true
}
