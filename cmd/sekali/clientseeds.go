package main

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// seedGrace is how long the other bootstrap addresses may take once one has responded.
const seedGrace = 500 * time.Millisecond

// dropSilentSeeds takes the addresses that stay silent away from cl and from the command's later clients. A client
// tries them one after the other, so a frozen node would use up the whole timeout.
func (f *clientFlags) dropSilentSeeds(ctx context.Context, cl *kgo.Client) error {
	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	if len(seeds) < 2 {
		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	probe, err := f.client(kgo.SeedBrokers(seeds...), kgo.WithContext(ctx))
	if err != nil {
		return err
	}
	defer probe.Close()

	// Ask all addresses at once. One that fails quickly costs no time later, so only the silent ones are dropped.
	var wg sync.WaitGroup
	kept := make([]string, len(seeds))
	for i, seed := range probe.SeedBrokers() {
		wg.Go(func() {
			_, err := seed.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
			failed, ok := errors.AsType[net.Error](err)
			timedOut := ok && failed.Timeout()
			if ctx.Err() != nil || timedOut {
				return
			}

			kept[i] = seeds[i]
			if err == nil || loginRejected(err) {
				clock.Real().AfterFunc(seedGrace, cancel)
			}
		})
	}
	wg.Wait()

	kept = slices.DeleteFunc(kept, func(addr string) bool { return addr == "" })
	if len(kept) == len(seeds) {
		return nil
	}
	f.responsive = kept
	return cl.UpdateSeedBrokers(kept...)
}
