package engine

import (
	"errors"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/pidmap"
)

// sink writes the coordinator's markers into the partitions of the store (coord.Sink).
type sink struct{ e *Engine }

var _ coord.Sink = sink{}

// Markers implements coord.Sink. Whatever is not the end of the matter comes back as an error that the coordinator
// takes as a reason to send the marker again.
//
// One coordinator writes to this store, and no older one can. An epoch above its own is in a partition because an
// administrator named one with WriteTxnMarkers, or because the directory was Kafka's: given up for that, the marker
// would leave a transaction open for ever whose commit was answered. It is written with the epoch found.
func (k sink) Markers(tps []coord.TP, marker batch.Marker, redo bool, done func(int, error)) {
	sent := make([]sentMarker, len(tps))
	for i, tp := range tps {
		s, m := &sent[i], marker
		s.waiter.To, s.index, s.done = s, i, done
		l, out, err := k.e.appendMarker(tp, m, redo)
		if errors.Is(err, pidmap.ErrCoordFenced) {
			m.CoordEpoch = k.coordEpoch(tp, m)
			l, out, err = k.e.appendMarker(tp, m, redo)
		}
		switch {
		case err != nil:
			s.Reached(err)
		case tp.Topic == OffsetsTopic:
			k.e.awaitMarker(l, &out, tp, m, s.Reached)
		default:
			l.AfterCommitted(out.Epoch, out.Until, &s.waiter)
		}
	}
}

// sentMarker waits for one marker of Markers.
type sentMarker struct {
	waiter plog.Waiter
	index  int
	done   func(int, error)
}

// Reached implements plog.Receiver.
func (s *sentMarker) Reached(err error) {
	if err != nil {
		err = outcome(err)
	}
	s.done(s.index, err)
}

// Expect has the markers that follow, up to Arrived, share a commit round.
func (k sink) Expect() { k.e.st.Expect() }

// Arrived ends an Expect.
func (k sink) Arrived() { k.e.st.Arrived() }

// coordEpoch is the coordinator epoch that the partition asks for.
func (k sink) coordEpoch(tp coord.TP, m batch.Marker) int32 {
	l, err := k.e.st.Partition(store.TP{Topic: tp.Topic, ID: tp.ID, Partition: tp.Partition})
	if err != nil {
		return m.CoordEpoch
	}
	return max(m.CoordEpoch, l.CoordEpoch(m.PID))
}

// outcome is an error of WriteMarker as the coordinator knows it.
func outcome(err error) error {
	switch {
	case errors.Is(err, pidmap.ErrFenced):
		return errors.Join(coord.ErrFenced, err)
	case errors.Is(err, store.ErrUnknownTopicID), errors.Is(err, store.ErrUnknownTopic),
		errors.Is(err, store.ErrUnknownPartition), errors.Is(err, plog.ErrDeleted):
		return errors.Join(coord.ErrGone, err)
	}
	return err
}

// marking is one marker whose flush is waited for.
type marking struct {
	waiter plog.Waiter
	e      *Engine
	tp     coord.TP
	m      batch.Marker
	at     int64
	done   func(error)
}

// WriteMarker appends a marker to a partition and calls done once it is durable, and the groups know of it where the
// partition is one of __consumer_offsets: from here on what it decided is visible (I11, I12). redo: it may have been
// written before; then it is not written twice. done may run before WriteMarker returns and on any goroutine; it must
// not block. Errors are those of store.Partition and plog.AppendMarker: after any but the refusals of the producer map
// (pidmap.ErrFenced, pidmap.ErrCoordFenced) and those of a topic that is gone, the marker may be sent again with redo.
func (e *Engine) WriteMarker(tp coord.TP, m batch.Marker, redo bool, done func(error)) {
	l, out, err := e.appendMarker(tp, m, redo)
	if err != nil {
		done(err)
		return
	}
	e.awaitMarker(l, &out, tp, m, done)
}

// appendMarker is the first half of WriteMarker.
func (e *Engine) appendMarker(tp coord.TP, m batch.Marker, redo bool) (l *plog.Log, out plog.AppendOut, err error) {
	if l, err = e.st.Partition(store.TP{Topic: tp.Topic, ID: tp.ID, Partition: tp.Partition}); err != nil {
		return nil, out, err
	}
	epoch := l.Role().Epoch
	if c := e.cluster; c != nil && tp.Topic == OffsetsTopic {
		if serving, loaded := c.loaded(&c.groups, tp.Partition); !loaded || serving != epoch {
			return nil, out, plog.ErrNotLeader
		}
	}
	err = e.st.Needed(func() (err error) {
		out, err = l.AppendMarker(epoch, m, redo)
		return err
	})
	return l, out, err
}

// awaitMarker is the second half of WriteMarker. Only the groups need more than a waiter.
func (e *Engine) awaitMarker(l *plog.Log, out *plog.AppendOut, tp coord.TP, m batch.Marker, done func(error)) {
	if tp.Topic != OffsetsTopic {
		l.AfterCommitted(out.Epoch, out.Until, &plog.Waiter{Fn: done})
		return
	}
	k := &marking{e: e, tp: tp, m: m, at: out.Until - 1, done: done}
	k.waiter.Fn = k.durable
	l.AfterCommitted(out.Epoch, out.Until, &k.waiter)
}

// durable is the end of the wait.
func (k *marking) durable(err error) {
	if err == nil && k.tp.Topic == OffsetsTopic {
		k.e.groups.OnMarker(k.tp.Partition, k.at, k.m)
	}
	k.done(err)
}
