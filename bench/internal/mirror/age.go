package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/loadgen"
)

const (
	steady                                   = "steady"
	steadyRate, steadyRecords, steadyClients = 40, 100, 4
	// settling lets the producers start, and the source's JIT compiler meet their requests.
	settling = 5 * time.Second
)

// cutAge measures from outside how old the cut is: a transaction is visible on the target once a cut covers it.
func (b *bench) cutAge(ctx context.Context) error {
	if err := b.source.CreateTopic(ctx, steady, partitions, nil); err != nil {
		return err
	}
	return b.onTarget(ctx, 1, func(target *side) error {
		p, err := b.follow(ctx, target, steady)
		if err != nil {
			return err
		}
		defer p.Kill()
		o, loaded := b.source.writing(steady), make(chan error)
		o.Clients, o.Duration = steadyClients, settling+time.Duration(b.Rounds)*b.Turn
		go func() {
			_, err := loadgen.Run(ctx, loadgen.Txn{Rate: steadyRate, Each: steadyRecords}, o)
			loaded <- err
		}()
		err = b.sampleAges(ctx, target)
		return errors.Join(err, <-loaded, p.Alive())
	})
}

func (b *bench) sampleAges(ctx context.Context, target *side) error {
	reader, err := target.newClient(kgo.ConsumeTopics(steady), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer reader.Close()
	newest := slices.Repeat([]time.Time{time.Now()}, partitions)
	sample := func(span time.Duration) (ages []float64) {
		for began := time.Now(); len(ages) == 0 || time.Since(began) < span && ctx.Err() == nil; {
			tick, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
			for tick.Err() == nil {
				for r := range reader.PollFetches(tick).RecordsAll() {
					newest[r.Partition] = r.Timestamp
				}
			}
			cancel()
			ages = append(ages, time.Since(slices.MinFunc(newest, time.Time.Compare)).Seconds())
		}
		slices.Sort(ages)
		return ages
	}
	sample(settling)
	for range b.Rounds {
		ages := sample(b.Turn)
		b.figures.Add("age of the cut, median", "s", ours, ages[len(ages)/2])
		b.figures.Add(age, "s", ours, ages[len(ages)*99/100])
	}
	return ctx.Err()
}
