package ids

import (
	"context"
	"errors"
	"fmt"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster/idload"
)

// measureSmall pairs this tree with the release on topics that the release can hold in its default memory.
func (b *bench) measureSmall(ctx context.Context) error {
	// No loss is the target. The 5 % are what bench-compare allows for noise.
	noLoss := goal.AtLeast(0.95)

	// The release's default memory holds 64 tables only with a lower limit.
	lowLimit := idload.ForADay()
	lowLimit[maxIDs] = "100000"

	for _, c := range []struct {
		what       string
		partitions int32
		records    int64
		settings   map[string]string
	}{
		{"480,000 ids in one partition", 1, 480_000, idload.ForADay()},
		{"2,880,000 ids in six partitions", 6, 2_880_000, idload.ForADay()},
		{"640,000 ids in 64 partitions", 64, 640_000, lowLimit},
		{"5 million records without ids in one partition", 1, 5e6, nil},
		{"5 million records without ids in six partitions", 6, 5e6, nil},
	} {
		daemons := map[string]*daemon{thisTree: b.fresh, theRelease: b.release}
		for round := range b.pairs {
			for _, side := range suite.InTurn(round, thisTree, theRelease) {
				rate, err := daemons[side].onNewTopic(ctx, c.partitions, c.settings, func(t *topic) (float64, error) {
					return t.floodTo(ctx, c.records)
				})
				if err != nil {
					return fmt.Errorf("%s, %s: %w", c.what, side, err)
				}
				b.figures.Add(c.what, perSecond, side, rate)
			}
		}

		if err := b.judge(noLoss, "small", c.what+", rate against the release", b.ratios(c.what)...); err != nil {
			return err
		}
	}
	return nil
}

// startWithFullTables times a slow start: that of six partitions just before the first of them writes a run, when all
// their ids must be read into memory. It has a daemon of its own, since a kill breaks the connections of later rows.
func (b *bench) startWithFullTables(ctx context.Context) (err error) {
	d, err := b.startDaemon(ctx, b.Sekali)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()

	_, err = d.onNewTopic(ctx, 6, idload.ForADay(), func(t *topic) (float64, error) {
		if _, err := t.floodTo(ctx, 2_880_000); err != nil {
			return 0, err
		}

		l := &large{bench: b, row: &row{start: goal.AtMost(startMax)}, topic: t, area: "six, 2.88 million"}
		return 0, l.timeStarts(ctx, 0)
	})
	return err
}

const perSecond = "records/s"

// ratios are this tree's rates over the other side's, round by round.
func (b *bench) ratios(what string) []float64 {
	return suite.Ratios(b.figures.Of(what, perSecond, thisTree), b.figures.Of(what, perSecond, b.otherSide()))
}
