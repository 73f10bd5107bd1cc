package broker

import (
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// direct lets the process that runs a single node append and read on its own goroutine, which saves the four hand-overs
// of a request. No ACL applies to that caller, and once a quota is set it has to send requests like everybody.
type direct struct {
	s     *Server
	meter func() *telemetry.Meter
}

// directClient is that process, as the console and the log name it.
var directClient = telemetry.Client{Principal: api.OwnerPrincipal, ID: front.ClientID, Host: api.OwnerHost}

func newDirect(s *Server) *direct {
	return &direct{s, sync.OnceValue(func() *telemetry.Meter {
		return s.clients.Open(directClient)
	})}
}

// topic is front.Local.Direct.
func (d *direct) topic(name string) front.DirectTopic {
	t := d.s.store.Catalog().ByName[name]
	if t == nil || t.Internal || d.s.clustered || d.s.limiter.Version() != 0 {
		return nil
	}
	return &directTopic{d, t}
}

// enter reports whether the node still serves. If so, a stop waits for leave as it does for a connection.
func (d *direct) enter() bool {
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	if !d.s.stopping {
		d.s.goroutines.Add(1)
	}
	return !d.s.stopping
}

func (d *direct) leave() { d.s.goroutines.Done() }

// directTopic implements front.DirectTopic.
type directTopic struct {
	*direct
	t *store.Topic
}

func (d *directTopic) ID() [16]byte { return d.t.ID }

func (d *directTopic) Append(writes []*front.DirectWrite) {
	if !d.enter() {
		return
	}
	defer d.leave()

	// The appends of one call share a commit round.
	if len(writes) > 1 {
		d.s.store.Expect()
		defer d.s.store.Arrived()
	}
	limits := d.s.limitsOf(fromZeroVersion, &d.t.Config)
	for _, w := range writes {
		d.append(w, &limits)
	}
}

// append appends one batch. If it returns without setting w.Flushed, the batch is left to be sent as a request;
// Uncertain then says that the log may have it all the same.
func (d *directTopic) append(w *front.DirectWrite, limits *batch.Limits) {
	s, began := d.s, d.s.clk.Mono()
	log, code := api.LogOf(d.t, w.Partition, false)
	if code != 0 || !hasIDHeader(d.t, w.IDHeader) {
		return
	}

	ids, checked, err := validate(w.Batch, limits, &d.t.Config.IDs)
	if err != nil {
		return
	}
	if repeatsHeader(ids) {
		ids.Release()
		return
	}
	s.waiveKeys(ids)

	// The log stamps the header, and the batch may yet be sent as a request.
	header := [batch.HeaderLen]byte(w.Batch)
	out, err := log.Append(plog.AppendIn{Batch: w.Batch, Checked: checked, Origin: plog.Client,
		Version: fromZeroVersion, IDs: ids, Lazy: w.Patient})
	copy(w.Batch, header[:])
	ids.Release()
	if err != nil {
		w.Uncertain = api.CodeOf(err) == kerr.KafkaStorageError.Code && !errors.Is(err, plog.ErrFull)
		return
	}

	countAppended(d.meter(), w.Batch, &out, true)
	if !out.Duplicate {
		s.metrics.Appended(len(w.Batch), keptRecords(w.Batch, &out))
		a := arrival{directClient, d.t.Name, w.Batch, began, acksAll}
		a.stored(s, out.Drops)
	}

	w.Base = out.Base
	if out.Drops != nil {
		w.Base, w.Drops = out.Drops.Base, dropsOf(out.Drops)
	}
	wait := &directWait{s: s, began: began, flushed: make(chan error, 1)}
	wait.To, w.Flushed = wait, wait.flushed
	log.AfterCommitted(out.Epoch, out.Until, &wait.Waiter)
	if w.Patient {
		store.FlushLazy(s.store, d.t, w.Partition)
	}
}

// directWait is a direct append that waits for its flush.
type directWait struct {
	plog.Waiter
	s       *Server
	began   time.Duration
	flushed chan error
}

func (w *directWait) Reached(err error) {
	w.s.metrics.ProduceLatency(w.s.clk.Mono() - w.began)
	w.flushed <- err
}

func (d *directTopic) Bounds(partition int32) (start, end int64, ok bool) {
	log, code := api.LogOf(d.t, partition, false)
	if code != 0 || log.Err() != nil {
		return 0, 0, false
	}

	at := plog.Tiered(log).Offsets()
	return at.Start, at.High, at.Stable == at.High
}

func (d *directTopic) Read(in front.DirectRead, buffer *[]byte) (p kmsg.FetchResponseTopicPartition, ok bool) {
	log, code := api.LogOf(d.t, in.Partition, false)
	if code != 0 || in.From < plog.Tiered(log).LogStart() || !d.enter() {
		return p, false
	}
	defer d.leave()

	var found plog.Fetch
	defer found.Release()
	err := log.Read(plog.ReadIn{From: in.From, BytesMax: in.BytesMax, Committed: in.Committed, AtLeast1: true}, &found)
	if err != nil || found.Size == 0 {
		return p, false
	}

	if cap(*buffer) < found.Size {
		*buffer = make([]byte, max(found.Size+found.Size/8, min(2*found.Size, in.BytesMax))) // the next may be larger
	}
	p.RecordBatches = (*buffer)[:found.Size]
	if !copyMapped(p.RecordBatches, found.Parts) {
		return p, false
	}

	p.HighWatermark, p.LastStableOffset = found.High, found.Stable
	for _, t := range found.Aborted {
		p.AbortedTransactions = append(p.AbortedTransactions,
			kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: t.PID, FirstOffset: t.First})
	}
	d.s.metrics.Fetched(found.Size)
	return p, true
}

// copyMapped joins slices of mappings. It returns false after an error of the disk, which here is a memory fault.
func copyMapped(to []byte, parts [][]byte) (ok bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // nothing but a fault can panic in a copy

	for _, part := range parts {
		to = to[copy(to, part):]
	}
	return true
}
