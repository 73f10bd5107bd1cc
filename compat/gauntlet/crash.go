package main

import (
	"context"
	"time"
)

// crashUnderLoad names the fault of the row whose session outlasts its transactions.
const crashUnderLoad = "crash under load"

// crash kills one instance while payments keep coming. The rebalance waits for the dead member, and so does the
// survivor's commit. Its transaction times out meanwhile. A survivor that ended for that would be the next dead member.
func (t *trial) crash(ctx context.Context) error {
	const loop = 3 // restarts: of the victim, of the survivor, and of the victim again
	before := t.restarts()
	t.workers[0].process.Load().Kill()

	for end := time.Now().Add(stepLimit / 2); time.Now().Before(end); {
		if t.restarts()-before >= loop {
			return errLoop
		}
		if _, err := t.wave(ctx); err != nil {
			return err
		}
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return t.judge(ctx)
}
