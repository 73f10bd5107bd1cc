package main

import (
	"context"
	"errors"
	"time"
)

// slowJoin names the fault of the row whose client joins in the background.
const slowJoin = "slow join"

// joinDuringBatch starts the second instance while the first waits for the bank. The bank responds after two of the
// first one's heartbeats, so it has joined again by then. Further payments make a repeat end beyond the batch.
func (t *trial) joinDuringBatch(ctx context.Context) error {
	c, err := t.catchAtWork(ctx)
	if err != nil {
		return err
	}
	if err := t.startWorker(1); err != nil {
		return err
	}

	err = await(ctx, func() error {
		if t.hasMembers(ctx, 1) == nil {
			return errors.New("no rebalance has begun")
		}
		return nil
	})
	if err != nil {
		return err
	}

	if _, err := t.wave(ctx); err != nil {
		return err
	}
	if err := sleep(ctx, 6*time.Second); err != nil {
		return err
	}

	c.release()
	return t.judgeBoth(ctx)
}
