package coordapi

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/pidmap"
)

// WriteTxnMarkers writes markers into partitions without asking the coordinator: so an administrator ends a
// hanging transaction (KIP-664). The rules of the partition decide (KIP-1228): an older producer epoch is 47, an older
// coordinator epoch 52. Every code is given once the marker is durable.
func (s *Handlers) WriteTxnMarkers(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.WriteTxnMarkersRequest)
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	at := map[int64]int{} // producer id to its place in the answer
	var wait sync.WaitGroup
	var no *kerr.Error
	for i := range req.Markers {
		m := &req.Markers[i]
		if no != kerr.CoordinatorNotAvailable { // that one is not waited for twice
			no = s.engine.CheckNotPrepared(m.ProducerID, m.ProducerEpoch)
		}
		n, ok := at[m.ProducerID]
		if !ok {
			n = len(resp.Markers)
			at[m.ProducerID] = n
			resp.Markers = append(resp.Markers, kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID})
		}
		for _, t := range m.Topics {
			out := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic,
				Partitions: make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))}
			for j, p := range t.Partitions {
				out.Partitions[j].Partition = p
				if no != nil {
					out.Partitions[j].ErrorCode = no.Code
					continue
				}
				wait.Add(1)
				s.writeMarker(m, t.Topic, p, func(code int16) {
					out.Partitions[j].ErrorCode = code
					if code == 0 {
						s.noteMarker(r, m, t.Topic, p)
					}
					wait.Done()
				})
			}
			resp.Markers[n].Topics = append(resp.Markers[n].Topics, out)
		}
	}
	wait.Wait()
	return resp
}

// writeMarker writes one marker and calls done with its code, perhaps later and on another goroutine.
func (s *Handlers) writeMarker(m *kmsg.WriteTxnMarkersRequestMarker, topic string, partition int32, done func(int16)) {
	if m.ProducerID < 0 || m.ProducerEpoch < 0 {
		done(kerr.InvalidRequest.Code)
		return
	}
	if topic == engine.OffsetsTopic && !s.engine.Loaded() {
		done(kerr.NotLeaderForPartition.Code)
		return
	}
	tp := coord.TP{Topic: topic, Partition: partition}
	marker := batch.Marker{PID: m.ProducerID, Epoch: m.ProducerEpoch, CoordEpoch: m.CoordinatorEpoch,
		Version: m.TransactionVersion, Commit: m.Committed, Time: s.clk.Wall()}
	s.engine.WriteMarker(tp, marker, false, func(err error) {
		switch {
		case errors.Is(err, pidmap.ErrFenced) && !errors.Is(err, plog.ErrMirrored):
			done(kerr.InvalidProducerEpoch.Code)
		case errors.Is(err, pidmap.ErrCoordFenced):
			done(kerr.TransactionCoordinatorFenced.Code)
		default:
			done(api.CodeOf(err))
		}
	})
}

// DescribeTransactions tells the state of transactional ids (KIP-664). Before there are internal topics there is
// none.
func (s *Handlers) DescribeTransactions(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	if fronttag.Marked(&req.UnknownTags) { // the client asks whether fronttag.AttachStart is known
		fronttag.Mark(&resp.UnknownTags)
	}
	for id, answer := range api.AskEachID(req.TransactionalIDs, s.describeTxn) {
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
		if no := answer.Again; no != nil {
			out.ErrorCode = no.Code
			resp.TransactionStates = append(resp.TransactionStates, out)
			continue
		}
		info, code := answer.Value, answer.Code
		if code != nil {
			out.ErrorCode = code.Code
			resp.TransactionStates = append(resp.TransactionStates, out)
			continue
		}
		out.State, out.TimeoutMillis, out.StartTimestamp = info.State.String(), info.TimeoutMs, info.StartedMs
		out.ProducerID, out.ProducerEpoch = info.PID, info.Epoch
		info.Prepared.Attach(&out.UnknownTags)
		for _, tp := range info.TPs {
			if s.clustered && s.deleted(tp) {
				continue
			}
			n := len(out.Topics)
			if n == 0 || out.Topics[n-1].Topic != tp.Topic {
				out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: tp.Topic})
				n++
			}
			out.Topics[n-1].Partitions = append(out.Topics[n-1].Partitions, tp.Partition)
		}
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}

func (s *Handlers) describeTxn(id string) (coord.Info, *kerr.Error) {
	switch {
	case id == "":
		return coord.Info{}, kerr.InvalidRequest
	case s.engine.Idle():
		return coord.Info{}, kerr.TransactionalIDNotFound
	}
	return api.Await(func(done func(coord.Info, *kerr.Error)) { s.engine.Txns().Describe(id, done) })
}

// ListTransactions lists transactional ids (KIP-664, filters of KIP-994 and KIP-1152). Names of states nobody
// knows match nothing and are told.
func (s *Handlers) ListTransactions(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ListTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	fronttag.AnswerWithheld(&req.UnknownTags, &resp.UnknownTags, false) // the guard corrects that
	f := coord.Filter{PIDs: req.ProducerIDFilters, LongerMs: -1}
	for _, name := range req.StateFilters {
		if state, ok := coord.ParseState(name); ok {
			f.States = append(f.States, state)
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	if req.Version >= 1 {
		f.LongerMs = req.DurationFilterMillis
	}
	if req.Version >= 2 && req.TransactionalIDPattern != nil {
		f.Pattern = *req.TransactionalIDPattern
	}
	if s.engine.Idle() || len(req.StateFilters) > 0 && len(f.States) == 0 {
		return resp
	}
	if s.topology.AdoptsTxns() {
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp
	}
	all, code := api.Await(func(done func([]coord.Info, *kerr.Error)) { s.engine.Txns().List(f, done) })
	if code != nil {
		resp.ErrorCode = code.Code
		return resp
	}
	for _, info := range all {
		resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: info.TxnID, ProducerID: info.PID, TransactionState: info.State.String()})
	}
	return resp
}

// deleted reports whether the topic of a participant is gone. On a cluster it stays in its transaction until the end.
func (s *Handlers) deleted(tp coord.TP) bool {
	return tp.ID != [16]byte{} && s.store.Catalog().ByID[tp.ID] == nil
}
