package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// deletedMarker names the fault of the rows whose consumer resets to the end of a partition, which is the default of
// most clients. A consumer that resets to the start would get past it whatever the node did.
const deletedMarker = "deleted marker"

// resuming returns a row that meets only that fault. Its worker leaves out the setting that omits names.
func (r row) resuming(omits string) row { return r.omitting("resumes", omits, deletedMarker) }

// resume starts a worker whose group has read everything, and stands before a marker that is deleted. The worker must
// book the payments that have come since.
func (t *trial) resume(ctx context.Context) error {
	markers, err := t.commitInEachPartition(ctx)
	if err != nil {
		return err
	}

	// Some clients commit beyond a marker if they have already fetched it, so the worker does not make this commit.
	if err := t.admin.CommitAllOffsets(ctx, t.named("billing"), markers); err != nil {
		return err
	}
	if err := await(ctx, func() error { return t.deleteThrough(ctx, markers) }); err != nil {
		return err
	}

	if _, err := t.wave(ctx); err != nil {
		return err
	}
	if err := t.startWorker(0); err != nil {
		return err
	}
	return t.judge(ctx)
}

// commitInEachPartition writes a transaction of payments that nobody owes, and returns the offsets of its markers.
func (t *trial) commitInEachPartition(ctx context.Context) (markers kadm.Offsets, _ error) {
	client, err := t.connect(kgo.TransactionalID(t.named("checkout")), kgo.TransactionTimeout(stepLimit))
	if err != nil {
		return nil, err
	}
	defer client.Close()

	if err := client.BeginTransaction(); err != nil {
		return nil, err
	}
	for partition := range int32(partitions) {
		stored, err := client.ProduceSync(ctx, recordOf(t.newPayment(), partition)).First()
		if err != nil {
			return nil, err
		}
		markers.AddOffset(stored.Topic, partition, stored.Offset+1, stored.LeaderEpoch)
	}
	return markers, client.EndTransaction(ctx, kgo.TryCommit)
}

// deleteThrough deletes some offsets and all before them. It fails while a log lacks its offset.
func (t *trial) deleteThrough(ctx context.Context, last kadm.Offsets) error {
	var starts kadm.Offsets
	last.Each(func(o kadm.Offset) { starts.AddOffset(o.Topic, o.Partition, o.At+1, -1) })

	deleted, err := t.admin.DeleteRecords(ctx, starts)
	return errors.Join(err, deleted.Error())
}
