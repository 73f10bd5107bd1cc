package watch

import (
	"context"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/share/queues"
)

const (
	surveyEvery = time.Second
	surveyWait  = 10 * time.Second
	surveysMax  = 8 // at once
)

// keepSurveying lets ordered queues learn their keys where no worker does. Without them a queue cannot tell a due job
// from one that waits behind its key.
func (w *Watcher) keepSurveying(ctx context.Context) {
	for clock.SleepUnless(w.c.Clock, surveyEvery, ctx.Done()) {
		listed := make(chan []queues.Survey, 1)
		w.c.Surveys(func(all []queues.Survey) { listed <- all })
		select {
		case all := <-listed:
			w.survey(ctx, all)
		case <-ctx.Done():
		}
	}
}

func (w *Watcher) survey(ctx context.Context, all []queues.Survey) {
	var reads sync.WaitGroup
	defer reads.Wait()

	running := make(chan struct{}, surveysMax)
	for _, wanted := range all {
		running <- struct{}{}
		reads.Go(func() {
			defer func() { <-running }()
			ctx, cancel := clock.WithTimeout(ctx, w.c.Clock, surveyWait)
			defer cancel()
			_ = w.c.Node.SurveyQueue(ctx, wanted.Group, wanted.Topic, wanted.Partitions) // the next round repeats it
		})
	}
}
